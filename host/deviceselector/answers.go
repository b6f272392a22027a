// SPDX-License-Identifier: Apache-2.0

package deviceselector

// MaxAnswers is how many are kept, each for one selector and one device.
const MaxAnswers = 1 << 17

// key has hashes with a secret seed.
type key struct {
	selector, device uint64
	masked           bool
}

// answers spare the way to the child. [measured: BenchmarkSelector]
type answers struct {
	of    map[string]map[key]answer // by namespace
	count int
}

// add makes room at the cost of the namespace that has the most.
func (a *answers) add(namespace string, k key, known answer) {
	if a.count >= MaxAnswers {
		largest := namespace
		for name, kept := range a.of {
			if len(kept) > len(a.of[largest]) {
				largest = name
			}
		}
		a.count -= len(a.of[largest])
		delete(a.of, largest)
	}
	if a.of == nil {
		a.of = map[string]map[key]answer{}
	}
	if a.of[namespace] == nil {
		a.of[namespace] = map[key]answer{}
	}
	a.of[namespace][k] = known
	a.count++
}

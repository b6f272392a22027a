// SPDX-License-Identifier: Apache-2.0

package deviceselector

import (
	"context"
	"errors"
	"fmt"
	"go/build"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	dracel "k8s.io/dynamic-resource-allocation/cel"

	"github.com/berth-scheduler/berth/host/child"
)

var features = dracel.Features{EnableConsumableCapacity: true, EnableListTypeAttributes: true}

func gpu(index int64) dracel.Device {
	return dracel.Device{
		Driver: "example.com", AllowMultipleAllocations: new(index == 0),
		Attributes: map[resourceapi.QualifiedName]resourceapi.DeviceAttribute{
			"index": {IntValue: &index}, "fast": {BoolValue: new(index > 0)}, "other.io/model": {StringValue: new(fmt.Sprint("A10", index))},
			"driver": {VersionValue: new(fmt.Sprintf("1.%d.0-rc.1+b", index))}, "links": {IntValues: []int64{index, 7}}, "up": {BoolValues: []bool{index > 0}},
			"modes": {StringValues: []string{"", fmt.Sprint(index)}}, "apis": {VersionValues: []string{fmt.Sprintf("%d.0.0", index)}},
		},
		Capacity: map[resourceapi.QualifiedName]resourceapi.DeviceCapacity{"memory": {Value: resource.MustParse(fmt.Sprint(40<<index, "Gi"))}},
	}
}

func newRunner(t testing.TB) *Runner {
	r := NewRunner(features)
	t.Cleanup(r.endProcess)
	return r
}

func (r *Runner) running() *process {
	defer r.state.Unlock()
	return r.state.Lock().process
}

func wantMatch(t *testing.T, s *Search, index int64) {
	t.Helper()
	if matches, _, err := s.Compile(`device.attributes["example.com"].index >= 0`).DeviceMatches(t.Context(), gpu(index)); !matches || err != nil {
		t.Fatalf("want a match, got %t, %v", matches, err)
	}
}

func TestSameAnswers(t *testing.T) {
	if device, attribute := reflect.TypeFor[dracel.Device](), reflect.TypeFor[resourceapi.DeviceAttribute](); device.NumField() != 4 || attribute.NumField() != 8 {
		t.Error("want encodeDevice to know each field of a device")
	}
	const own = `device.attributes["example.com"]`
	plain, apart, inside := dracel.NewCache(1, features), newRunner(t), newRunner(t)
	inside.start = func(dracel.Features) (*process, error) { return nil, errForbidden }
	for _, expression := range []string{
		`device.driver == "example.com"`, `device.allowMultipleAllocations`, own + `.index == 0`, own + `.fast`,
		`device.attributes["other.io"].model.lowerAscii().matches("^a.*1$")`, own + `.driver.isGreaterThan(semver("1.1.0-rc.0"))`,
		own + `.links.includes(1)`, own + `.up.includes(true)`, own + `.modes.includes("0")`, own + `.apis.includes(semver("1.0.0"))`,
		`device.capacity["example.com"].memory.compareTo(quantity("80Gi")) >= 0`, `cel.bind(a, ` + own + `, a.exists(k, k == "up") && a.fast)`,
		`size(device.attributes["none.io"]) == 0`, own + `.missing`, own + `.index`, `1 / ` + own + `.index == 1`,
		// These read values without naming them.
		own + `["ind" + "ex"] == 0`, own + `[?"fa" + "st"].orValue(false)`, own + `.exists(k, ` + own + `[k] == true)`, own + `.exists(k, v, v == true)`,
		`device.capacity["example.com"].all(k, v, v.isGreaterThan(quantity("50Gi")))`, `size(` + own + `) == 7 && "fa" + "st" in ` + own,
		`device.attributes["other.io"] == {"mod" + "el": dyn("A101")}`, `{"mod" + "el": dyn("A101")} == device.attributes["other.io"]`,
		`device.attributes["other.io"] in [{"mod" + "el": dyn("A101")}]`, `"%s".format([dyn(device.attributes["other.io"])]).contains("A101")`,
		`{dyn(optional.of("mem" + "ory")): quantity("40Gi")} == dyn(device.capacity["example.com"])`,
		// These use a map as a key or as the result.
		`dyn(` + own + `) in {dyn(` + own + `): 1}`, `{"a": true}[dyn(` + own + `)]`, `dyn(` + own + `)`,
	} {
		if err := plain.GetOrCompile(expression).Error; err != nil {
			t.Errorf("%s: %v", expression, err)
			continue
		}
		for i := range int64(4) { // the second half is known
			want, _, wantErr := plain.GetOrCompile(expression).DeviceMatches(t.Context(), gpu(i%2))
			for _, r := range []*Runner{apart, inside} {
				got, _, err := r.Search("a").Compile(expression).DeviceMatches(t.Context(), gpu(i%2))
				if got != want || fmt.Sprint(err) != fmt.Sprint(wantErr) {
					t.Errorf("%s, device %d: want %t, %v; got %t, %v", expression, i%2, want, wantErr, got, err)
				}
			}
		}
	}
	if apart.running() == nil || inside.running() != nil {
		t.Error("want a process only where it is allowed")
	}
	for expression, want := range map[string]string{"(": "compilation failed", own + `["` + strings.Repeat("k", 5000) + `"]`: "no such key"} {
		if _, _, err := apart.Search("a").Compile(expression).DeviceMatches(t.Context(), gpu(0)); err == nil || !strings.Contains(err.Error(), want) || len(err.Error()) > 2*errorBytes {
			t.Errorf("want a short error with %q, got %v", want, err)
		}
	}
}

func TestOneQuestionPerModel(t *testing.T) {
	r := newRunner(t)
	selector := r.Search("a").Compile(`device.attributes["example.com"].fast`)
	for i := range int64(10) {
		if matches, _, err := selector.DeviceMatches(t.Context(), gpu(i)); matches != (i > 0) || err != nil {
			t.Errorf("device %d: want a match %t, got %t, %v", i, i > 0, matches, err)
		}
	}
	defer r.state.Unlock()
	if got := r.state.Lock().answers.count; got != 2 {
		t.Errorf("want two questions, got %d", got)
	}
}

func TestMaskedValueLeadsNowhere(t *testing.T) {
	const expression = `device.attributes["example.com"]["ind" + "ex"] == 0 || quantity("1e999999999").isLessThan(quantity("1"))`
	if matches, _, err := newRunner(t).Search("a").Compile(expression).DeviceMatches(t.Context(), gpu(0)); !matches || err != nil {
		t.Errorf("want a match, got %t, %v", matches, err)
	}
}

// Go prefers the system's time zones, so a selector would pass here without the import.
func TestTimeZonesBuiltIn(t *testing.T) {
	if p, err := build.ImportDir(".", 0); err != nil || !slices.Contains(p.Imports, "time/tzdata") {
		t.Errorf("want time/tzdata imported, got %v, %v", p.Imports, err)
	}
}

// doubled has a step done 40 times, each on the result of the last.
func doubled(first, step, last string) string {
	return "cel.bind(a, " + first + ", " + strings.Repeat("cel.bind(a, "+step+", ", 40) + last + strings.Repeat(")", 41)
}

func TestSlowSelectors(t *testing.T) {
	for name, expression := range map[string]string{
		"quantity":           `quantity("1e999999999").isLessThan(quantity("1"))`,
		"regular expression": `size("` + strings.Repeat("a", 3000) + `".findAll("` + strings.Repeat("[a-z]{0,1000}", 8) + `b|a")) > 0`,
		"nested lists":       doubled("dyn([1])", "dyn([a, a])", "a == a"),
		"memory":             `cel.bind(a, "` + strings.Repeat("x", 700) + `", size(a.replace("", a).replace("", a)) > 0)`,
	} {
		t.Run(name, func(t *testing.T) {
			r := newRunner(t)
			search := r.Search("evil")
			if _, _, err := search.Compile(expression).DeviceMatches(t.Context(), gpu(0)); !errors.Is(err, ErrLimit) {
				t.Fatalf("want the limit exceeded, got %.200v", err)
			}
			next := r.running()
			if _, _, err := search.Compile("true").DeviceMatches(t.Context(), gpu(1)); !errors.Is(err, ErrLimit) || next.asked {
				t.Errorf("want the search ended without a further question, got %v", err)
			}
			if wantMatch(t, r.Search("good"), 0); r.running() != next {
				t.Error("want the next process ready for others")
			}
		})
	}
}

func TestMemoryLimited(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has the limit")
	}
	r := newRunner(t)
	wantMatch(t, r.Search("a"), 0)
	read := func(file, after string) (n int) {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", r.running().cmd.Process.Pid, file))
		_, rest, _ := strings.Cut(string(text), after)
		if _, scanErr := fmt.Sscan(rest, &n); scanErr != nil {
			t.Fatalf("want a number after %q, got %s, %v", after, text, err)
		}
		return n
	}
	if left := read("limits", "Max address space") - read("status", "VmSize:")<<10; left > MaxMemory+16<<20 {
		t.Errorf("want at most %d bytes left, got %d", MaxMemory, left)
	}
}

// A busy machine is no fault of a selector.
func TestWaitIsFree(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("other systems go by the clock")
	}
	synctest.Test(t, func(*testing.T) {
		done := make(chan struct{})
		time.AfterFunc(5*MaxTime, func() { close(done) })
		endAt(child.Used()+MaxTime, done) // or it ends the test's process
	})
}

func TestProcessComesAndGoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRunner(t)
		search := r.Search("a")
		wantMatch(t, search, 0)
		r.running().kill()
		synctest.Wait()
		wantMatch(t, search, 1) // it isn't blamed for that
		time.Sleep(idleTime + time.Second)
		if wantMatch(t, search, 1); r.running() != nil {
			t.Error("want no process after a pause, also not for a known answer")
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, _, err := search.Compile("true").DeviceMatches(ctx, gpu(0)); !errors.Is(err, context.Canceled) || r.running() != nil {
			t.Errorf("want no question after the end of a search, got %v", err)
		}
		wantMatch(t, search, 2)
	})
}

func TestAnswersShared(t *testing.T) {
	var a answers
	a.add("small", key{}, answer{Matches: true})
	for i := range uint64(3 * MaxAnswers) {
		a.add("large", key{device: i}, answer{})
	}
	if all := len(a.of["large"]) + len(a.of["small"]); !a.of["small"][key{}].Matches || all != a.count || all > MaxAnswers {
		t.Errorf("want the small namespace's answer among at most %d, got %d of %d, counted as %d", MaxAnswers, len(a.of["small"]), all, a.count)
	}
}

// BenchmarkSelector compares a new and a known answer with kube-scheduler's, in turns.
func BenchmarkSelector(b *testing.B) {
	const expression = `device.capacity["example.com"].memory.compareTo(quantity("40Gi")) >= 0 && device.attributes["example.com"].index > 0`
	plain, apart := dracel.NewCache(1, features).GetOrCompile(expression), newRunner(b).Search("a").Compile(expression)
	took, device := map[string][]time.Duration{}, gpu(0)
	for b.Loop() {
		*device.Attributes["index"].IntValue++
		for i, name := range []string{"stock", "new", "known"} {
			began := time.Now()
			if _, _, err := []dracel.CompilationResult{plain, apart, apart}[i].DeviceMatches(b.Context(), device); err != nil {
				b.Fatal(err)
			}
			took[name] = append(took[name], time.Since(began))
		}
	}
	for name, all := range took {
		slices.Sort(all)
		b.ReportMetric(float64(all[len(all)/2].Nanoseconds()), name+"-ns")
	}
}

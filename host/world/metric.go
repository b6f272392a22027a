// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"
	"math"
	"regexp"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/metrics"
)

var metricName = regexp.MustCompile(`^[a-z][a-z0-9_]{0,62}$`)

func countMetric(a *Asking, v abi.Value) {
	name, _ := v.Get("name")
	if !metrics.MayOwn(a.Client.Name, name.Text(), abi.MaxMetrics) { // no fault: the other names may come from the pods of others
		a.Client.Over(metrics.LimitMetrics)
		a.Client.Log(a.Namespace, abi.LogError, fmt.Sprintf("action metric: want at most %d names, got more; %s is dropped, so use fewer names", abi.MaxMetrics, name.Text()))
		return
	}
	if add, ok := v.Get("add"); ok {
		metrics.AddOwn(a.Client.Name, name.Text(), number(add))
		return
	}
	set, _ := v.Get("set")
	metrics.SetOwn(a.Client.Name, name.Text(), number(set))
}

// number is a float, or an int in a float's place.
func number(v abi.Value) float64 {
	if v.Kind() == abi.Int {
		return float64(v.Int())
	}
	return v.Float()
}

func checkMetric(_ *Asking, v abi.Value) error {
	n, _ := v.Get("name")
	name := n.Text()
	if !metricName.MatchString(name) {
		return fmt.Errorf("name: want snake_case of at most 63 bytes, got %.63q", name)
	}
	add, counts := v.Get("add")
	set, sets := v.Get("set")
	if counts == sets {
		return fmt.Errorf("%s: want either add or set", name)
	}
	x := number(add)
	if sets {
		x = number(set)
	}
	if math.IsNaN(x) || math.IsInf(x, 0) || counts && x < 0 {
		return fmt.Errorf("%s: want a finite number, and none below 0 to add, got %g", name, x)
	}
	return nil
}

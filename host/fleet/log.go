// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"errors"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/world"
)

// Faults of a policy, and lines that it says, are logged so often at once, and so
// many a second in the long run; each is counted for itself.
const (
	LogBurst   = 100
	LogsSecond = 10
)

// LogFault logs what went wrong, unless there is too much of it.
func (m *Manager) LogFault(v *run.Version, f *guest.Fault, pod *v1.Pod) {
	if ok, dropped := m.faultLog.TakeFor(v.Name, world.NamespaceOf(pod)); ok {
		m.Logger.Error(errors.New(f.What()), "Policy fault", "policy", v.Name, "digest", v.Module.Digest, "point", f.Point, "cause", f.Cause, "pod", klog.KObj(pod).String(), "output", f.Output, "notLogged", dropped)
	}
}

// saysTo writes what a guest says to the scheduler's log.
func (m *Manager) saysTo(policy string) func(namespace string, level uint32, line string) {
	logger := m.Logger.WithValues("policy", policy)
	return func(namespace string, level uint32, line string) {
		if level > abi.LogInfo && !logger.V(4).Enabled() {
			return
		}
		ok, dropped := m.guestLog.TakeFor(policy, namespace)
		if !ok {
			return
		}
		if dropped > 0 {
			logger.Info("Policy said more than is logged", "notLogged", dropped)
		}
		switch level {
		case abi.LogError:
			logger.Error(errors.New(line), "Policy says", "namespace", namespace)
		case abi.LogWarning, abi.LogInfo:
			logger.Info("Policy says", "line", line, "namespace", namespace)
		default:
			logger.V(4).Info("Policy says", "line", line, "namespace", namespace)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/cache"
	fwk "k8s.io/kube-scheduler/framework"
)

// withUID has kube-scheduler's patch of a status fail for a new pod of the same name. That pod
// would inherit a nominated node, and with a scheduling gate it would hold the room for ever.
func withUID(r *http.Request, to target) *http.Request {
	patch := to.patch
	if bytes.HasPrefix(patch, []byte(`{"status":`)) {
		patch = fmt.Appendf(nil, `{"metadata":{"uid":%q},%s`, to.pod.UID, patch[1:])
	}
	body := func() io.ReadCloser { return io.NopCloser(bytes.NewReader(patch)) }
	r = r.Clone(r.Context())
	r.Body, r.ContentLength = body(), int64(len(patch))
	r.GetBody = func() (io.ReadCloser, error) { return body(), nil }
	return r
}

// failedPod is the key of a context's value: the UID of the pod whose failure is written.
type failedPod struct{}

// replaced says whether a patch was made for an earlier pod, which was deleted during its attempt.
func (q *requests) replaced(ctx context.Context, to target) bool {
	if uid, ok := ctx.Value(failedPod{}).(types.UID); ok {
		return uid != to.pod.UID
	}
	node, nominates := to.nominates()
	if !nominates || q.assumed == nil {
		return false
	}
	_, queued := q.queued.Get(nomination{to.pod.UID, node})
	return !queued && !q.assumed(to.pod) // as it is in a binding cycle
}

// longestQueued is how long a nomination may wait in the queue of SchedulerAsyncAPICalls. A later one isn't written.
const longestQueued = 10 * time.Minute

// APICacher is nil without that queue.
func (f *wrapped) APICacher() fwk.APICacher {
	if api := f.Framework.APICacher(); api != nil {
		return queuedCalls{api, f.requests.queued}
	}
	return nil
}

// queuedCalls notes which pod a nomination is for. Its request names no UID, and has no context of ours.
type queuedCalls struct {
	fwk.APICacher
	nominations *cache.Expiring
}

type nomination struct {
	pod  types.UID
	node string
}

func (c queuedCalls) PatchPodStatus(pod *v1.Pod, conditions []*v1.PodCondition, to *fwk.NominatingInfo) (<-chan error, error) {
	if to.Mode() == fwk.ModeOverride && to.NominatedNodeName != "" {
		c.nominations.Set(nomination{pod.UID, to.NominatedNodeName}, nil, longestQueued)
	}
	return c.APICacher.PatchPodStatus(pod, conditions, to)
}

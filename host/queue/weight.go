// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/data"
)

// maxWeighed is how many parts of an object are looked at, which may be under the queue's lock. An ordinary pod has some
// hundreds. Any further parts count as unweighed. They can take eight times the 1.5 MiB that etcd stores, so one update
// of such an object fills a hearing.
const (
	maxWeighed = 4096
	unweighed  = MaxHeardBytes / 2
)

// weights are those of recent objects: the queue repeats the events of a pod's attempt after it, for each pod.
type weights map[objectVersion]int

type objectVersion struct {
	uid     types.UID
	version string
}

const maxWeights = 4096

// of is 0 for an object without a namespace, which no tenant writes.
func (w *weights) of(object any) int {
	m := metaOf(object)
	if m == nil || m.GetNamespace() == "" {
		return 0
	}
	if o, ok := object.(*data.Object); ok { // each policy has other fields of it, and hears of it once
		return weigh(o.Value)
	}
	if *w == nil || len(*w) >= maxWeights {
		*w = weights{}
	}
	key := objectVersion{m.GetUID(), m.GetResourceVersion()}
	if (*w)[key] == 0 {
		(*w)[key] = weigh(object)
	}
	return (*w)[key]
}

// weigh is about what the object of an event takes of memory, in bytes.
func weigh(object any) int {
	bytes, all := data.Weigh(object, maxWeighed)
	if !all {
		bytes += unweighed
	}
	return bytes
}

// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"sync"

	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/host/unprintable"
)

// From Reserve until it is bound, a pod has its own copy of each unbound volume claim and its own version of each resource
// claim. Quotas count pods and claims, but the memory grows with their product: 100 pods with four shared claims took 2 GiB.

// maxClaimBytes is the size of ordinary claims of one pod together, as the API server sends them. A claim with the most
// users has about a tenth of it. In memory, they can take eight times as much.
const maxClaimBytes = 512 << 10

// largeClaims admits one pod with larger claims per namespace. It is safe for concurrent use.
type largeClaims struct {
	pods sync.Map // UIDs by namespace
}

// check fails if a pod with so many bytes of claims wouldn't be admitted now.
func (l *largeClaims) check(pod *v1.Pod, bytes int) error {
	if first, taken := l.pods.Load(pod.Namespace); bytes > maxClaimBytes && taken && first != pod.UID {
		return claimsTooLarge(bytes)
	}
	return nil
}

func (l *largeClaims) admit(pod *v1.Pod, bytes int) error {
	if bytes <= maxClaimBytes {
		return nil
	}
	if first, _ := l.pods.LoadOrStore(pod.Namespace, pod.UID); first != pod.UID {
		return claimsTooLarge(bytes)
	}
	return nil
}

func claimsTooLarge(bytes int) error {
	return fmt.Errorf("another pod with large claims waits in this namespace: want at most %d bytes of claims, got at least %d; wait, or make the claims smaller", maxClaimBytes, bytes)
}

// end is for a pod that is bound, or has lost its node.
func (l *largeClaims) end(pod *v1.Pod) { l.pods.CompareAndDelete(pod.Namespace, pod.UID) }

// claimBytes measures the versions that the plugins have, until they are too large. A lister may have smaller ones by now.
func claimBytes(state fwk.CycleState) int {
	return addSizes(addSizes(0, claimsIn(state)), unboundOf(volumeClaimsIn(state)))
}

func addSizes[Claim interface{ Size() int }](bytes int, claims []Claim) int {
	for i := 0; i < len(claims) && bytes <= maxClaimBytes; i++ {
		if unprintable.In(claims[i]) { // Size would take seconds
			return maxClaimBytes + 1
		}
		bytes += claims[i].Size()
	}
	return bytes
}

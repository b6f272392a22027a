// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// Queue sorts pods of one profile as the scheduling queue does. Those that may not enter it come last.
func (s *Simulator) Queue(ctx context.Context, pods []*v1.Pod) error {
	if len(pods) == 0 {
		return nil
	}
	ctx = klog.NewContext(ctx, klog.Logger{})
	f, err := s.profile(pods[0])
	if err != nil {
		return err
	}
	infos, held := make([]fwk.QueuedEntityInfo, 0, len(pods)), []*v1.Pod{}
	for _, p := range pods {
		reasons, err := gates(ctx, f, p)
		if err != nil {
			return err
		}
		if len(reasons) > 0 {
			held = append(held, p)
			continue
		}
		info, err := framework.NewPodInfo(p)
		if err != nil {
			return err
		}
		infos = append(infos, &framework.QueuedPodInfo{PodInfo: info, Timestamp: p.CreationTimestamp.Time})
	}
	less := f.QueueSortFunc()
	slices.SortStableFunc(infos, func(a, b fwk.QueuedEntityInfo) int {
		switch {
		case less(a, b):
			return -1
		case less(b, a):
			return 1
		}
		return 0
	})
	for i, info := range infos {
		pods[i] = info.(*framework.QueuedPodInfo).Pod
	}
	copy(pods[len(infos):], held)
	return nil
}

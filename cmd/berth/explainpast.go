// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/host/record"
	"github.com/berth-scheduler/berth/host/why"
)

// recordTime is how long the scheduler may take to give its record of one pod.
const recordTime = 10 * time.Second

// recall adds the attempts that the scheduler has made for a pod. The error says why they aren't known.
func (l *liveCluster) recall(ctx context.Context, e *why.Explanation, pod *v1.Pod, a schedulerAccess) error {
	ctx, cancel := context.WithTimeout(ctx, recordTime)
	defer cancel()
	body, err := l.record(ctx, a, url.Values{"pod": {pod.Namespace + "/" + pod.Name}})
	if err != nil {
		if errors.Is(err, errNoScheduler) && pod.Spec.SchedulerName == v1.DefaultSchedulerName {
			return nil // it is another scheduler's
		}
		return err
	}
	defer body.Close()
	r, err := record.Read(body, "")
	if err != nil {
		return err
	}
	e.Remember(slices.DeleteFunc(r.Attempts, func(a *record.Attempt) bool { return a.UID != pod.UID }))
	return nil
}

// fromFile explains a pod without its cluster.
func fromFile(ctx context.Context, o explainOptions, namespace string, io streams) (*why.Explanation, error) {
	if isRecord(o.file) {
		return fromRecord(o, namespace)
	}
	d, err := readDump(o.file, io.in)
	if err != nil {
		return nil, err
	}
	pod, err := d.pod(cmp.Or(namespace, metav1.NamespaceDefault), o.pod)
	if err != nil {
		return nil, err
	}
	return decided(ctx, d, pod, o, d.time)
}

// fromRecord explains a pod from a file, as things were when the file was written.
func fromRecord(o explainOptions, namespace string) (*why.Explanation, error) {
	f, err := os.Open(o.file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	name := cmp.Or(namespace, metav1.NamespaceDefault) + "/" + o.pod
	r, err := record.Read(f, name)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", o.file, err)
	case len(r.Attempts) == 0:
		return nil, exitError{exitNotFound, fmt.Errorf("%s: want an attempt for pod %s, got none; give the pod's namespace by -n, and hashes if the file has hashed names", o.file, name)}
	}
	e := why.OfRecord(r.Time, r.Attempts)
	e.About = o.node
	if _, known := e.Decision.About(o.node); o.node != "" && !known && e.Decision.Failure == "" {
		return nil, exitError{exitNotFound, fmt.Errorf("%s: want a node that the last attempt looked at, got %q", o.file, o.node)}
	}
	e.Answer = e.Sentence()
	return e, nil
}

// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/host/hosttest"
)

const (
	policyNamespace = "soak-policies"
	stateNamespace  = "soak-state"
)

// modules are the gzipped policies: the stamper in two builds, which differ in
// their version only, the gang policy, and the one that reads what tenants write.
type modules struct {
	stamper   [2][]byte
	gang      []byte
	neighbour []byte
}

const module = "github.com/berth-scheduler/berth"

// buildAll builds the scheduler into dir, and the modules.
func buildAll(ctx context.Context, dir string) (scheduler string, m modules, err error) {
	scheduler = filepath.Join(dir, "berth-scheduler")
	if text, err := exec.CommandContext(ctx, "go", "build", "-o", scheduler, module+"/cmd/berth-scheduler").CombinedOutput(); err != nil {
		return "", m, fmt.Errorf("build the scheduler: %w\n%s", err, text)
	}
	guest := func(pkg, version string) ([]byte, error) {
		wasm, err := hosttest.BuildGuest(module+pkg, "-X "+module+"/guest-sdk/berth.BuildVersion="+version)
		if err != nil {
			return nil, err
		}
		return gzipped(wasm)
	}
	for i := range m.stamper {
		if m.stamper[i], err = guest("/test/soak/guests/stamper", fmt.Sprint("1.0.", i)); err != nil {
			return "", m, err
		}
	}
	if m.neighbour, err = guest("/test/soak/guests/neighbour", "1.0.0"); err != nil {
		return "", m, err
	}
	m.gang, err = guest("/examples/gang", "1.0.0")
	return scheduler, m, err
}

func gzipped(data []byte) ([]byte, error) {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if _, err := z.Write(data); err != nil {
		return nil, err
	}
	if err := z.Close(); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

const policyHead = "apiVersion: berth.dev/v1alpha1\nkind: SchedulerPolicy\n"

func stamperYAML(tag int64) string {
	return policyHead + fmt.Sprintf("spec:\n  permissions: [{action: patch}]\n  config: {tag: %d, pools: %d, shards: %d}\n", tag, pools, shards)
}

func troubleYAML(failurePolicy, trouble, at string) string {
	return policyHead + fmt.Sprintf("spec:\n  permissions: [{action: patch}]\n  failurePolicy: %s\n  match: {podSelector: {matchLabels: {%s: %s}}}\n  config: {trouble: %q, at: %q}\n",
		failurePolicy, kindLabel, kindTrouble, trouble, at)
}

// leakYAML is a policy for all pods that never reaches its own limit on memory: that of all policies comes first.
const leakYAML = policyHead + "spec:\n  permissions: [{action: patch}]\n  failurePolicy: Ignore\n  limits: {memory: 512Mi}\n  config: {trouble: leak, at: pre_filter}\n"

const gangYAML = policyHead + "spec:\n  match: {podSelector: {matchLabels: {" + kindLabel + ": " + kindGang + "}}}\n" +
	"  permissions: [{action: evict}]\n  config: {timeoutSeconds: 5, pauseSeconds: 1}\n"

// put creates or updates the ConfigMap of a policy.
func (s *soak) put(ctx context.Context, name, yaml string, module []byte) error {
	cm := &corev1.ConfigMap{
		Name: name, Labels: map[string]string{"berth.dev/policy": ""},
		Data:       map[string]string{"policy.yaml": yaml},
		BinaryData: map[string][]byte{"policy.wasm.gz": module},
	}
	api := s.cluster.Client.CoreV1().ConfigMaps(policyNamespace)
	_, err := api.Update(ctx, cm, metav1.UpdateOptions{})
	if apierrors.IsNotFound(err) {
		_, err = api.Create(ctx, cm, metav1.CreateOptions{})
	}
	return err
}

// stamp puts the next version of the stamper.
func (s *soak) stamp(ctx context.Context, dice *rand.Rand) error {
	s.tag++
	s.sent[s.tag] = true // before it is sent: the answer may be lost
	if dice.IntN(6) == 0 {
		s.build = 1 - s.build
	}
	return s.put(ctx, "stamper", stamperYAML(s.tag), s.modules.stamper[s.build])
}

// churnPolicies replaces a policy, well or badly.
func (s *soak) churnPolicies(ctx context.Context, dice *rand.Rand) {
	switch n := dice.IntN(20); {
	case n < 11:
		_ = s.stamp(ctx, dice)
	case n < 13: // bytes that are no module, under a tag that nobody ever sent
		whole := s.modules.stamper[0]
		at := dice.IntN(len(whole))
		module := append(bytes.Clone(whole[:at]), whole[min(len(whole), at+1+dice.IntN(100)):]...)
		s.fault("modules corrupted")
		_ = s.put(ctx, "stamper", stamperYAML(-1), module)
	case n < 14:
		s.fault("policy.yaml corrupted")
		_ = s.put(ctx, "stamper", stamperYAML(-2)+"unknown: field\n", s.modules.stamper[0])
	case n < 18:
		kinds, points := []string{"panic", "loop", "deep", "memory", "error"}, []string{"pre_filter", "filter", "score", "reserve", "permit", "pre_bind"}
		failurePolicy := []string{"Ignore", "Ignore", "Fail"}[dice.IntN(3)]
		s.fault("policies that fail")
		_ = s.put(ctx, "trouble", troubleYAML(failurePolicy, kinds[dice.IntN(len(kinds))], points[dice.IntN(len(points))]), s.modules.stamper[0])
	default:
		name := []string{"gang", "trouble"}[dice.IntN(2)]
		s.fault("ConfigMaps deleted")
		_ = s.cluster.Client.CoreV1().ConfigMaps(policyNamespace).Delete(ctx, name, metav1.DeleteOptions{})
		if dice.IntN(2) == 0 {
			pause(ctx, dice, 0, 1)
		}
		_ = s.good(ctx, name)
	}
}

// good puts a version of a policy that does no harm.
func (s *soak) good(ctx context.Context, name string) error {
	switch name {
	case "gang":
		return s.put(ctx, name, gangYAML, s.modules.gang)
	case "neighbour":
		return s.put(ctx, name, policyHead, s.modules.neighbour)
	}
	return s.put(ctx, name, troubleYAML("Ignore", "none", ""), s.modules.stamper[0])
}

// SPDX-License-Identifier: Apache-2.0

package main

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
)

// labelModule is on the ConfigMaps that hold nothing but a policy's module: the policy's
// name, by which people find those that aren't in use any more.
const labelModule = "berth.dev/module"

// moduleMaps are the ConfigMaps that hold nothing but a module, and what policy.yaml says
// of them. Their names have a digest: whichever policy.yaml the scheduler reads, it finds
// the module that belongs to it, or none. The digest is that of the compressed bytes, because
// those differ between versions of Go, and the ConfigMaps are immutable.
func moduleMaps(namespace, name string, wasm []byte) (maps []*v1.ConfigMap, where *policy.ModuleConfigMap) {
	rest := source.Gzip(wasm)
	where = &policy.ModuleConfigMap{Name: name + "-" + shortDigest(source.Digest(rest))}
	if parts := (len(rest) + maxConfigMap - 1) / maxConfigMap; parts > 1 {
		where.Parts = int64(parts)
	}
	labels := map[string]string{labelModule: name}
	if len(validation.IsValidLabelValue(name)) > 0 {
		labels[labelModule] = "" // the name is too long
	}
	for _, part := range where.Names() {
		n := min(len(rest), maxConfigMap)
		maps = append(maps, &v1.ConfigMap{
			APIVersion: "v1", Kind: "ConfigMap",
			Name: part, Namespace: namespace, Labels: labels, Annotations: argoSync,
			Immutable:  new(true),
			BinaryData: map[string][]byte{source.ModuleFileGz: rest[:n]},
		})
		rest = rest[n:]
	}
	return maps, where
}

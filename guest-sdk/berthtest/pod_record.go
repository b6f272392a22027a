// SPDX-License-Identifier: Apache-2.0

package berthtest

import (
	"maps"
	"slices"

	"github.com/berth-scheduler/berth/abi"
)

// otherRecord is the pod's record in AddPod and RemovePod. It lacks the labels that neither its node shows nor an aggregate counts.
func (p *PodBuilder) otherRecord(reads *abi.Declared, aggregates []string) *record {
	if len(p.labels) <= abi.MaxPodLabels || reads.Node&(1<<abi.NodePods) == 0 {
		return p.record(reads, nil)
	}
	cut := *p
	cut.labels = maps.Clone(p.labels)
	maps.DeleteFunc(cut.labels, func(key, _ string) bool { return !slices.Contains(aggregates, "label/"+key) })
	r := cut.record(reads, nil)
	r.u32(abi.RecordIncomplete, reads.Pod&(1<<abi.PodLabels))
	return r
}

// record writes the pod's view record.
func (p *PodBuilder) record(reads *abi.Declared, around []*NodeBuilder) *record {
	r := newRecord(abi.PodRecord, len(abi.PodSections), reads)
	r.one(abi.PodMeta, abi.PodMetaSize, func(at uint32) {
		r.id(at+abi.PodMetaNamespace, p.namespace)
		r.id(at+abi.PodMetaScheduler, p.scheduler)
		r.u32(at+abi.PodMetaPriority, uint32(p.priority))
		r.id(at+abi.PodMetaPriorityClass, p.class)
		r.u32(at+abi.PodMetaQoS, p.qos())
		r.u32(at+abi.PodMetaFlags, p.flags)
		r.id(at+abi.PodMetaRuntimeClass, p.runtimeClass)
		r.id(at+abi.PodMetaServiceAccount, p.account)
	})
	r.one(abi.PodIdentity, abi.PodIdentitySize, func(at uint32) {
		r.str(at+abi.PodIdentityName, p.name)
		r.str(at+abi.PodIdentityUID, p.uid)
		r.i64(at+abi.PodIdentityCreated, p.created)
		r.i64(at+abi.PodIdentityDeletion, p.deletion)
		r.str(at+abi.PodIdentityNominatedNode, p.nominatedNode)
		r.str(at+abi.PodIdentityNode, p.node)
	})
	r.pairs(abi.PodLabels, p.labels)
	r.annotations(abi.PodAnnotations, p.annotations, reads.PodAnnotations)
	r.list(abi.PodOwners, abi.OwnerSize, p.owners, func(at uint32, o owner) {
		r.id(at+abi.OwnerAPIVersion, o.apiVersion)
		r.id(at+abi.OwnerKind, o.kind)
		r.str(at+abi.OwnerName, o.name)
		r.str(at+abi.OwnerUID, "uid-"+o.name)
		r.u32(at+abi.OwnerController, 1)
	})
	all := map[string]bool{"cpu": true, "memory": true}
	for _, m := range []map[string]int64{p.requests, p.limits} {
		for name := range m {
			all[name] = true
		}
	}
	r.list(abi.PodResources, abi.PodResourceSize, byID(all), func(at uint32, name string) {
		r.id(at+abi.PodResourceName, name)
		r.i64(at+abi.PodResourceRequest, p.requests[name])
		r.i64(at+abi.PodResourceNonZeroRequest, nonZero(p.requests, name))
		r.i64(at+abi.PodResourceLimit, p.limits[name])
	})
	r.list(abi.PodContainers, abi.ContainerStructSize, []string{"main"}, func(at uint32, name string) {
		r.str(at+abi.ContainerName, name)
		r.id(at+abi.ContainerImage, p.image)
		r.quantities(at+abi.ContainerRequests, p.requests)
		r.quantities(at+abi.ContainerLimits, p.limits)
		r.inline(at+abi.ContainerPorts, abi.PortSize, p.ports, r.port)
	})
	r.pairs(abi.PodNodeSelector, p.nodeSelector)
	p.affinity(r)
	r.list(abi.PodTolerations, abi.TolerationSize, p.tolerations, func(at uint32, t toleration) {
		r.id(at+abi.TolerationKey, t.key)
		r.u32(at+abi.TolerationOp, known("toleration operator", operators, t.op))
		r.id(at+abi.TolerationValue, t.value)
		r.u32(at+abi.TolerationEffect, known("toleration effect", effects, t.effect))
		r.i64(at+abi.TolerationSeconds, -1)
	})
	r.list(abi.PodPorts, abi.PortSize, p.ports, r.port)
	r.list(abi.PodImages, abi.ImageSize, []string{p.image}, func(at uint32, name string) {
		r.id(at+abi.ImageName, name)
		r.id(at+abi.ImageFull, fullImageName(name))
	})
	r.list(abi.PodVolumes, abi.VolumeSize, p.volumes, func(at uint32, v volume) {
		r.str(at+abi.VolumeName, v.name)
		r.str(at+abi.VolumeClaim, v.claim)
		r.id(at+abi.VolumeKind, v.kind)
		r.id(at+abi.VolumeImage, v.image)
	})
	r.list(abi.PodGates, abi.GateSize, p.gates, r.id)
	var groups []string
	if p.group != "" {
		groups = append(groups, p.group)
	}
	r.list(abi.PodGroup, abi.GroupSize, groups, r.str)
	r.list(abi.PodCounts, abi.PodCountSize, reads.Counts, func(at uint32, c abi.PodCount) {
		domains, pods := p.count(c, around)
		r.u32(at+abi.PodCountDomains, uint32(domains))
		r.inline(at+abi.PodCountPods, abi.DomainCountSize, byID(pods), func(at uint32, value string) {
			r.id(at+abi.DomainCountValue, value)
			r.u32(at+abi.DomainCountPods, uint32(pods[value]))
		})
	})
	return r
}

// count counts the pods on nodes that are of a kind with this one.
func (p *PodBuilder) count(c abi.PodCount, nodes []*NodeBuilder) (domains int, pods map[string]int) {
	pods = map[string]int{}
	values := map[string]bool{}
	own, counted := p.labels[c.Label]
	for _, n := range nodes {
		value, ok := n.labels[c.By]
		if !ok {
			continue
		}
		values[value] = true
		for _, other := range n.pods {
			if label, ok := other.labels[c.Label]; ok && counted && label == own && other.deletion == 0 && (c.Cluster || other.namespace == p.namespace) {
				pods[value]++
			}
		}
	}
	return len(values), pods
}

// onNode writes the pod as one of a node's.
func (p *PodBuilder) onNode(r *record, at uint32) {
	r.id(at+abi.NodePodNamespace, p.namespace)
	r.str(at+abi.NodePodName, p.name)
	r.str(at+abi.NodePodUID, p.uid)
	r.u32(at+abi.NodePodPriority, uint32(p.priority))
	if len(p.owners) > 0 {
		r.id(at+abi.NodePodOwnerKind, p.owners[0].kind)
		r.str(at+abi.NodePodOwnerName, p.owners[0].name)
		r.str(at+abi.NodePodOwnerUID, "uid-"+p.owners[0].name)
	}
	r.i64(at+abi.NodePodStarted, p.started)
	r.i64(at+abi.NodePodDeletion, p.deletion)
	flags, labels := uint32(0), p.labels
	if p.deletion != 0 {
		flags = abi.NodePodTerminating
	}
	if p.nominatedNode != "" && p.node == "" {
		flags |= abi.NodePodNominated
	}
	if p.qos() == abi.QoSGuaranteed {
		flags |= abi.NodePodGuaranteed
	}
	if len(labels) > abi.MaxPodLabels {
		flags, labels = flags|abi.NodePodIncomplete, nil
	}
	r.u32(at+abi.NodePodFlags, flags)
	r.inline(at+abi.NodePodLabels, abi.PairSize, byID(labels), func(at uint32, k string) { r.pair(at, k, p.labels[k]) })
	r.quantities(at+abi.NodePodRequests, p.requests)
	r.quantities(at+abi.NodePodLimits, p.limits)
	notes := only(p.annotations, r.reads.OnNode)
	r.inline(at+abi.NodePodAnnotations, abi.AnnotationSize, byID(notes), func(at uint32, k string) { r.annotation(at, k, notes[k]) })
}

# SPDX-License-Identifier: Apache-2.0
#
# Made of chart/templates/limit-pods.yaml by: go test ./config -update
#
# Rejects pods with very long lists, huge requests or long grace periods in namespaces with the label berth.dev/limit-pods=true.
# One pod with such lists can stall any kube-scheduler for minutes. Existing pods may keep what they have, unless they are resized.
# The other policies of this file limit deletions, claims and Services in the same namespaces.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: berth-scheduler-limit-pods
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/managed-by: kustomize
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE, UPDATE]
      resources: [pods, pods/resize]
  variables:
  - name: spec
    expression: dyn(object.spec)
  - name: allContainers
    expression: variables.spec.containers + variables.spec.?initContainers.orValue([])
  - name: labels
    expression: size(object.metadata.?labels.orValue({}))
  - name: containers
    expression: size(variables.allContainers)
  - name: requests
    expression: (variables.allContainers + [variables.spec]).map(c, c.?resources.requests.orValue({}))
  - name: resources
    expression: variables.requests.map(r, size(r)).sum()
  - name: ports
    expression: variables.allContainers.map(c, size(c.?ports.orValue([]))).sum()
  - name: hostPorts
    expression: variables.allContainers.map(c, size(c.?ports.orValue([]).filter(p, p.?hostPort.orValue(0) > 0))).sum()
  - name: volumes
    expression: variables.spec.?volumes.orValue([]).map(v, 1 + size(v.?rbd.monitors.orValue([])) + size(v.?projected.sources.orValue([]))).sum()
  - name: claims
    expression: size(variables.spec.?resourceClaims.orValue([]))
  - name: affinities
    expression: >-
      [variables.spec.?affinity.podAffinity, variables.spec.?affinity.podAntiAffinity].map(a,
        a.?requiredDuringSchedulingIgnoredDuringExecution.orValue([]) +
        a.?preferredDuringSchedulingIgnoredDuringExecution.orValue([]).map(p, p.podAffinityTerm))
  - name: podTerms
    expression: variables.spec.?topologySpreadConstraints.orValue([]) + variables.affinities[0] + variables.affinities[1]
  - name: terms
    expression: size(variables.podTerms)
  - name: podSelection
    expression: >-
      variables.podTerms.map(t,
        size(t.?namespaces.orValue([])) + size(t.?matchLabelKeys.orValue([])) + [t.?labelSelector, t.?namespaceSelector].map(s,
          size(s.?matchLabels.orValue({})) + s.?matchExpressions.orValue([]).map(e, 1 + size(e.?values.orValue([]))).sum()).sum()).sum()
  - name: nodeTerms
    expression: >-
      variables.spec.?affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms.orValue([]) +
      variables.spec.?affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution.orValue([]).map(p, p.preference)
  - name: nodeSelection
    expression: >-
      size(variables.spec.?nodeSelector.orValue({})) + variables.nodeTerms.map(t,
        1 + (t.?matchExpressions.orValue([]) + t.?matchFields.orValue([])).map(e, 1 + size(e.?values.orValue([]))).sum()).sum()
  - name: tolerations
    expression: size(variables.spec.?tolerations.orValue([]))
  # The kubelet doesn't end a pod while it waits for a container that has failed its probe.
  - name: gracePeriod
    expression: >-
      ([variables.spec.?terminationGracePeriodSeconds.orValue(0)] + variables.allContainers.map(c,
        [c.?livenessProbe.terminationGracePeriodSeconds.orValue(0), c.?startupProbe.terminationGracePeriodSeconds.orValue(0)].max())).max()
  validations:
  - expression: oldObject != null || variables.claims <= 64
    messageExpression: >-
      "want at most 64 resource claims, got " + string(variables.claims) + "; use fewer, or ask an administrator for a higher limit"
  - expression: oldObject != null || variables.containers <= 64
    messageExpression: >-
      "want at most 64 containers and init containers, got " + string(variables.containers) + "; use fewer, or ask an administrator for a higher limit"
  - expression: oldObject != null || variables.hostPorts <= 8
    messageExpression: >-
      "want at most 8 host ports, got " + string(variables.hostPorts) + "; use fewer, or ask an administrator for a higher limit"
  - expression: oldObject != null && variables.labels <= size(oldObject.metadata.?labels.orValue({})) || variables.labels <= 64
    messageExpression: >-
      "want at most 64 labels, got " + string(variables.labels) + "; use fewer, or ask an administrator for a higher limit"
  - expression: oldObject != null && object.spec.?nodeSelector == oldObject.spec.?nodeSelector && object.spec.?affinity == oldObject.spec.?affinity || variables.nodeSelection <= 1024
    messageExpression: >-
      "want at most 1024 entries in nodeSelector and node affinity, got " + string(variables.nodeSelection) + "; use fewer, or ask an administrator for a higher limit"
  - expression: oldObject != null || variables.podSelection <= 256
    messageExpression: >-
      "want at most 256 entries in the selectors of pod affinity terms and spread constraints, got " + string(variables.podSelection) + "; use fewer, or ask an administrator for a higher limit"
  - expression: oldObject != null || variables.ports <= 256
    messageExpression: >-
      "want at most 256 ports, got " + string(variables.ports) + "; use fewer, or ask an administrator for a higher limit"
  - expression: oldObject != null || variables.resources <= 256
    messageExpression: >-
      "want at most 256 resource requests, got " + string(variables.resources) + "; use fewer, or ask an administrator for a higher limit"
  - expression: oldObject != null || variables.terms <= 32
    messageExpression: >-
      "want at most 32 pod affinity terms and spread constraints, got " + string(variables.terms) + "; use fewer, or ask an administrator for a higher limit"
  - expression: oldObject != null && variables.tolerations <= size(oldObject.spec.?tolerations.orValue([])) || variables.tolerations <= 128
    messageExpression: >-
      "want at most 128 tolerations, got " + string(variables.tolerations) + "; use fewer, or ask an administrator for a higher limit"
  - expression: oldObject != null || variables.volumes <= 128
    messageExpression: >-
      "want at most 128 volumes, projected sources and RBD monitors, got " + string(variables.volumes) + "; use fewer, or ask an administrator for a higher limit"
  - expression: oldObject != null || variables.spec.?volumes.orValue([]).all(v, size(v.?persistentVolumeClaim.claimName.orValue("")) <= 253)
    message: want names of volume claims with at most 253 characters, got a longer one; use the name of a claim
  # Inline cloud disks count for the limit of attached volumes, even if they don't exist. No quota covers them.
  - expression: >-
      oldObject != null || !variables.spec.?volumes.orValue([]).exists(v,
        has(v.awsElasticBlockStore) || has(v.azureDisk) || has(v.cinder) || has(v.gcePersistentDisk) || has(v.portworxVolume))
    message: want no volume of the type awsElasticBlockStore, azureDisk, cinder, gcePersistentDisk or portworxVolume, got one; use a PersistentVolumeClaim
  # Such a pod passes no filter and no policy, but the scheduler counts all that it lists.
  - expression: oldObject != null || variables.spec.?nodeName.orValue("") == ""
    message: want a pod without spec.nodeName, got one with it; use a node selector or node affinity
  # With larger amounts, a few pods overflow a node's sum. The text is checked first, because it takes hours to compare 1e999999999.
  - expression: >-
      oldObject != null && request.?subResource.orValue("") != "resize" || variables.requests.all(r, r.all(name,
        size(r[name]) <= 32 && !r[name].matches("[eE][-+]?[0-9]{3}") && !quantity(r[name]).isGreaterThan(quantity(name == "cpu" ? "1M" : "1P"))))
    message: want requests of at most 1M for cpu and 1P for other resources, got more; request less
  # A pod keeps its room until it has ended, even if a pod of a higher priority needs the room.
  - expression: oldObject != null || variables.gracePeriod <= 600
    messageExpression: >-
      "want a grace period of at most 600 seconds, got " + string(variables.gracePeriod) + "; use a shorter one, or ask an administrator for a higher limit"
---
# A deletion or eviction can set a longer grace period than the pod has.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: berth-scheduler-limit-pod-deletion
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/managed-by: kustomize
spec:
  # With Fail, nobody could delete a pod whose namespace is gone.
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [DELETE]
      resources: [pods]
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE]
      resources: [pods/eviction]
  variables:
  - name: gracePeriod
    expression: >-
      request.operation == "DELETE" ? request.options.?gracePeriodSeconds.orValue(0) : dyn(object).?deleteOptions.gracePeriodSeconds.orValue(0)
  validations:
  # The API server fills in the pod's own period. An older pod with a longer one must remain deletable.
  - expression: variables.gracePeriod <= 600 || oldObject != null && variables.gracePeriod <= dyn(oldObject).spec.terminationGracePeriodSeconds
    messageExpression: >-
      "want a grace period of at most 600 seconds, got " + string(variables.gracePeriod) + "; use a shorter one, or none"
---
# CEL's cost limit allows device selectors that run for hours: with loops, counted repeats in regular expressions, or nested lists.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: berth-scheduler-limit-claims
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/managed-by: kustomize
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [resource.k8s.io]
      apiVersions: [v1]
      operations: [CREATE]
      resources: [resourceclaims, resourceclaimtemplates]
  variables:
  - name: requests
    expression: dyn(object.spec).?spec.orValue(dyn(object.spec)).?devices.requests.orValue(null)
  # By request and alternative. Kubernetes 1.34 doesn't accept flatten() in a policy.
  - name: selectors
    expression: >-
      (variables.requests == null ? [] : variables.requests).map(r, (has(r.exactly) ? [r.exactly] : r.firstAvailable).map(x,
        x.?selectors.orValue([]).map(s, s.cel.expression)))
  - name: count
    expression: variables.selectors.map(r, r.map(x, size(x)).sum()).sum()
  - name: functions
    expression: >-
      ["compareTo", "contains", "endsWith", "has", "hasValue", "in", "includes", "isGreaterThan", "isLessThan", "lowerAscii",
      "major", "matches", "minor", "orValue", "patch", "quantity", "semver", "size", "startsWith", "upperAscii"]
  # Strings are skipped. That is exact only without escapes, comments and other quotes.
  - name: otherCall
    expression: >-
      variables.selectors.map(r, r.map(x, x.map(s,
        s.findAll(r"\x22[^\x22]*\x22|'[^']*'|\w+\s*[(]").filter(c, c.endsWith("(") && !(c.find(r"\w+") in variables.functions)).join()
      ).join()).join()).join().find(r"\w+")
  validations:
  - expression: variables.count <= 8
    messageExpression: >-
      "want at most 8 device selectors, got " + string(variables.count) + "; use fewer, or ask an administrator for a higher limit"
  - expression: variables.selectors.all(r, r.all(x, x.all(s, size(s) <= 1024 && size(s.findAll(r"\[")) <= 24)))
    message: want device selectors with at most 1024 characters and 24 opening brackets, got more; simplify them, or ask an administrator for a DeviceClass
  # Each nested condition can double the time. After these three characters, a question mark is no condition.
  - expression: variables.selectors.all(r, r.all(x, x.all(s, size(s.findAll(r"[^.(\[][?]")) <= 3)))
    message: want device selectors with at most 3 question marks as operators or in strings, got more; simplify them, or ask an administrator for a DeviceClass
  - expression: variables.selectors.all(r, r.all(x, x.all(s, !s.matches(r"[^[:ascii:]]|[{\\`]|//|\x22{3}|'{3}"))))
    message: want device selectors in ASCII without braces, backslashes, backticks, triple quotes or //, got one of these; simplify them, or ask an administrator for a DeviceClass
  # A controller copies a template's annotations to its claims. The policy limit-claim-deletion trusts that controller.
  - expression: '!dyn(object.spec).?metadata.annotations[?"resource.kubernetes.io/extended-resource-claim"].hasValue()'
    message: want a template without the annotation resource.kubernetes.io/extended-resource-claim, got one with it; leave it to the scheduler
  - expression: variables.otherCall == ""
    messageExpression: >-
      "want device selectors that call only " + variables.functions.join(", ") + ", got " + variables.otherCall + "; simplify them, or ask an administrator for a DeviceClass"
---
# Without its finalizer, a claim can be deleted while its pods run. The scheduler then gives their devices to others.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: berth-scheduler-limit-claim-deletion
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/managed-by: kustomize
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [resource.k8s.io]
      apiVersions: [v1]
      operations: [CREATE, UPDATE]
      resources: [resourceclaims, resourceclaims/status]
  variables:
  - name: versions
    expression: '[oldObject == null ? dyn({"metadata": {}}) : dyn(oldObject), dyn(object)]'
  - name: finalized
    expression: variables.versions.map(c, "resource.kubernetes.io/delete-protection" in c.metadata.?finalizers.orValue([]))
  - name: extended
    expression: variables.versions.map(c, c.metadata.?annotations[?"resource.kubernetes.io/extended-resource-claim"].orValue(""))
  - name: owners
    expression: variables.versions.map(c, c.metadata.?ownerReferences.orValue([]).filter(o, o.?controller.orValue(false)).map(o, o.uid))
  - name: users
    expression: variables.versions.map(c, c.?status.reservedFor.orValue([]).map(user, user.uid))
  - name: allocates
    expression: authorizer.requestResource.subresource("status").check("update").allowed()
  validations:
  # A scheduler deletes the claim that it has made for a pod's extended resources, and finds that claim by name. The other
  # two rules make sure that such a claim is really the scheduler's, and that no other pod uses it.
  - expression: variables.finalized != [true, false] || !has(oldObject.status.allocation) || variables.extended[0] != "" && variables.allocates
    message: want an allocated claim to keep the finalizer resource.kubernetes.io/delete-protection, got it removed; delete the pods that use the claim
  - expression: variables.extended == ["", ""] || variables.extended[0] == variables.extended[1] && variables.owners[0] == variables.owners[1] || variables.allocates
    message: want the annotation resource.kubernetes.io/extended-resource-claim and the owner of such a claim unchanged, got a change; leave these to the scheduler
  - expression: variables.extended[1] == "" || variables.users[1].all(uid, uid in variables.owners[1] || uid in variables.users[0])
    message: want a claim for extended resources used only by its owner, got another pod; create a claim that the pods can share
---
# Kubernetes trusts these parts of a PersistentVolumeClaim, although users can write them.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: berth-scheduler-limit-volume-claims
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/managed-by: kustomize
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE, UPDATE]
      resources: [persistentvolumeclaims]
  variables:
  - name: versions
    expression: '[oldObject == null ? dyn({"metadata": {}}) : dyn(oldObject), dyn(object)]'
  - name: finalized
    expression: variables.versions.map(c, "kubernetes.io/pvc-protection" in c.metadata.?finalizers.orValue([]))
  - name: classless
    expression: variables.versions.map(c, c.metadata.?annotations[?"volume.beta.kubernetes.io/storage-class"].orValue("absent") == "")
  - name: completed
    expression: variables.versions.map(c, "pv.kubernetes.io/bind-completed" in c.metadata.?annotations.orValue({}))
  - name: owners
    expression: variables.versions.map(c, c.metadata.?ownerReferences.orValue([]))
  - name: controllers
    expression: variables.owners.map(list, list.filter(o, o.?controller.orValue(false)).map(o, o.uid))
  # The claim of an ephemeral volume is named POD-VOLUME. Its owner's kind and name prove nothing, because Kubernetes compares only the UID.
  - name: mayBeEphemeral
    expression: object.metadata.name.contains("-")
  # True for accounts that can update claims in all namespaces. Older controllers can't write the status, so that right isn't checked.
  - name: protects
    expression: authorizer.group("").resource("persistentvolumeclaims").check("update").allowed()
  # The right to claims isn't enough here: the controller of StatefulSets has it, and copies users' annotations.
  - name: binds
    expression: authorizer.group("").resource("persistentvolumes").check("update").allowed()
  # The controller of StatefulSets also copies users' owners to new claims, and removes its pods from the owners of any claim with the right name.
  - name: setsOwners
    expression: >-
      oldObject == null || variables.owners.exists(list, list.exists(o, o.kind == "Pod" && object.metadata.name.startsWith(o.name + "-")))
      ? variables.binds : variables.protects
  validations:
  # Without the finalizer, the volume is released while its pods run, and can go to another namespace.
  - expression: variables.finalized != [true, false] || variables.protects
    message: want a claim to keep the finalizer kubernetes.io/pvc-protection, got it removed; delete the pods that use the claim
  # The finalizer protects the claim of an ephemeral volume only while the pod is its controller.
  - expression: '!variables.mayBeEphemeral || size(variables.controllers[0]) == 0 || variables.controllers[0] == variables.controllers[1] || variables.setsOwners'
    message: want a claim to keep its controller in ownerReferences, got it removed or replaced; delete the controller with --cascade=orphan, or ask an administrator
  # With other owners, users can make the garbage collector remove the controller.
  - expression: '!variables.mayBeEphemeral || size(variables.controllers[1]) == 0 || size(variables.owners[1]) == 1 || variables.owners[0] == variables.owners[1] || variables.setsOwners'
    message: want a claim with a controller to have no other ownerReferences, got some; remove them, or ask an administrator
  # With an empty annotation, the quota of the storage class doesn't count the claim.
  - expression: variables.classless != [false, true]
    message: want no empty annotation volume.beta.kubernetes.io/storage-class, got one; use spec.storageClassName
  # Such a claim gets the free volume that it names, whatever its class and size.
  - expression: variables.completed != [false, true] || variables.binds
    message: want no annotation pv.kubernetes.io/bind-completed, got one; remove it, because Kubernetes sets it
---
# An external IP can be the address of the scheduler's pod. The kubelet's probes and Prometheus then reach the Service instead.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: berth-scheduler-limit-services
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/managed-by: kustomize
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE, UPDATE]
      resources: [services]
  validations:
  - expression: size(object.spec.?externalIPs.orValue([])) == 0 || oldObject != null && object.spec == oldObject.spec
    message: want a Service without spec.externalIPs, got one with them; use the type LoadBalancer or NodePort
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: berth-scheduler-limit-pods
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/managed-by: kustomize
spec:
  policyName: berth-scheduler-limit-pods
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchLabels:
        berth.dev/limit-pods: "true"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: berth-scheduler-limit-pod-deletion
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/managed-by: kustomize
spec:
  policyName: berth-scheduler-limit-pod-deletion
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchLabels:
        berth.dev/limit-pods: "true"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: berth-scheduler-limit-claims
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/managed-by: kustomize
spec:
  policyName: berth-scheduler-limit-claims
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchLabels:
        berth.dev/limit-pods: "true"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: berth-scheduler-limit-claim-deletion
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/managed-by: kustomize
spec:
  policyName: berth-scheduler-limit-claim-deletion
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchLabels:
        berth.dev/limit-pods: "true"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: berth-scheduler-limit-volume-claims
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/managed-by: kustomize
spec:
  policyName: berth-scheduler-limit-volume-claims
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchLabels:
        berth.dev/limit-pods: "true"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: berth-scheduler-limit-services
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/managed-by: kustomize
spec:
  policyName: berth-scheduler-limit-services
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchLabels:
        berth.dev/limit-pods: "true"

# SPDX-License-Identifier: Apache-2.0
{{- if .Values.limitPods.enabled }}
#
# Rejects pods with very long lists or huge requests in namespaces with the label berth.dev/limit-pods=true.
# One such pod can stall any kube-scheduler for minutes. Existing pods may keep what they have.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "berth.name" . }}-limit-pods
  labels:
    {{- include "berth.labels" . | nindent 4 }}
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
  - name: volumes
    expression: size(variables.spec.?volumes.orValue([]))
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
  validations:
  {{- $words := dict
    "containers" "containers and init containers"
    "resources" "resource requests"
    "claims" "resource claims"
    "terms" "pod affinity terms and spread constraints"
    "podSelection" "entries in the selectors of pod affinity terms and spread constraints"
    "nodeSelection" "entries in nodeSelector and node affinity" }}
  {{- /* An update can add to these lists. */}}
  {{- $notGrown := dict
    "labels" "variables.labels <= size(oldObject.metadata.?labels.orValue({}))"
    "tolerations" "variables.tolerations <= size(oldObject.spec.?tolerations.orValue([]))"
    "nodeSelection" "object.spec.?nodeSelector == oldObject.spec.?nodeSelector && object.spec.?affinity == oldObject.spec.?affinity" }}
  {{- range $name, $most := omit .Values.limitPods "enabled" }}
  - expression: oldObject != null{{ with get $notGrown $name }} && {{ . }}{{ end }} || variables.{{ $name }} <= {{ int $most }}
    messageExpression: >-
      "want at most {{ int $most }} {{ get $words $name | default $name }}, got " + string(variables.{{ $name }}) + "; use fewer, or ask an administrator for a higher limit"
  {{- end }}
  # With larger amounts, a few pods overflow a node's sum. The text is checked first, because it takes hours to compare 1e999999999.
  - expression: >-
      oldObject != null && request.?subResource.orValue("") != "resize" || variables.requests.all(r, r.all(name,
        size(r[name]) <= 32 && !r[name].matches("[eE][-+]?[0-9]{3}") && !quantity(r[name]).isGreaterThan(quantity(name == "cpu" ? "1M" : "1P"))))
    message: want requests of at most 1M for cpu and 1P for other resources, got more; request less
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "berth.name" . }}-limit-pods
  labels:
    {{- include "berth.labels" . | nindent 4 }}
spec:
  policyName: {{ include "berth.name" . }}-limit-pods
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchLabels:
        berth.dev/limit-pods: "true"
{{- end }}

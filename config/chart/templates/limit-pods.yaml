# SPDX-License-Identifier: Apache-2.0
{{- if .Values.limitPods.enabled }}
#
# Rejects pods with very long lists in namespaces with the label berth.dev/limit-pods=true.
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
      resources: [pods]
  variables:
  - name: spec
    expression: dyn(object.spec)
  - name: allContainers
    expression: variables.spec.containers + variables.spec.?initContainers.orValue([])
  - name: labels
    expression: size(object.metadata.?labels.orValue({}))
  - name: containers
    expression: size(variables.allContainers)
  - name: resources
    expression: (variables.allContainers + [variables.spec]).map(c, size(c.?resources.requests.orValue({}))).sum()
  - name: ports
    expression: variables.allContainers.map(c, size(c.?ports.orValue([]))).sum()
  - name: volumes
    expression: size(variables.spec.?volumes.orValue([]))
  - name: terms
    expression: >-
      size(variables.spec.?topologySpreadConstraints.orValue([])) +
      [variables.spec.?affinity.podAffinity, variables.spec.?affinity.podAntiAffinity].map(a,
        size(a.?requiredDuringSchedulingIgnoredDuringExecution.orValue([])) +
        size(a.?preferredDuringSchedulingIgnoredDuringExecution.orValue([]))).sum()
  validations:
  {{- $words := dict "containers" "containers and init containers" "resources" "resource requests" "terms" "pod affinity terms and spread constraints" }}
  {{- range $name, $most := omit .Values.limitPods "enabled" }}
  {{- if eq $name "labels" }}
  - expression: oldObject != null && variables.labels <= size(oldObject.metadata.?labels.orValue({})) || variables.labels <= {{ int $most }}
  {{- else }}
  - expression: oldObject != null || variables.{{ $name }} <= {{ int $most }}
  {{- end }}
    messageExpression: >-
      "want at most {{ int $most }} {{ get $words $name | default $name }}, got " + string(variables.{{ $name }}) + "; use fewer, or ask an administrator for a higher limit"
  {{- end }}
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

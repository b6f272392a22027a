# SPDX-License-Identifier: Apache-2.0
#
# The API server gives Berth's requests the priority of kube-scheduler's. Otherwise they
# share a level with all service accounts, and any pod could make Berth lose its lease.
# Everybody who reaches Berth's port can cause reviews, so these keep the low priority.
{{- if and .Values.flowSchemas.enabled (not .Values.replaceKubeScheduler) }}
{{- $name := include "berth.name" . }}
{{- $schemas := list
  (dict "suffix" "-lease" "level" "leader-election" "precedence" 100 "by" "ByUser" "groups" "[coordination.k8s.io]" "resources" "[leases]" "verbs" "[get, create, update]")
  (dict "suffix" "-reviews" "level" "workload-low" "precedence" 799 "by" "ByUser" "groups" "[authentication.k8s.io, authorization.k8s.io]" "resources" "[tokenreviews, subjectaccessreviews]" "verbs" "[create]")
  (dict "suffix" "" "level" "workload-high" "precedence" 800 "by" "ByNamespace" "groups" `["*"]` "resources" `["*"]` "verbs" `["*"]`)
}}
{{- range $i, $s := $schemas }}
{{- if $i }}
---
{{- end }}
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: {{ $name }}{{ $s.suffix }}
  labels:
    {{- include "berth.labels" $ | nindent 4 }}
spec:
  priorityLevelConfiguration:
    name: {{ $s.level }}
  matchingPrecedence: {{ $s.precedence }}
  distinguisherMethod:
    type: {{ $s.by }}
  rules:
  - subjects:
    - kind: ServiceAccount
      serviceAccount:
        name: {{ $name }}
        namespace: {{ $.Release.Namespace }}
    resourceRules:
    - apiGroups: {{ $s.groups }}
      resources: {{ $s.resources }}
      verbs: {{ $s.verbs }}
      namespaces: ["*"]
      clusterScope: true
    {{- if not $s.suffix }}
    nonResourceRules: # the server's version, and its kinds of objects
    - nonResourceURLs: ["*"]
      verbs: ["*"]
    {{- end }}
{{- end }}
{{- end }}

# SPDX-License-Identifier: Apache-2.0
{{- if .Values.metrics.rules.enabled }}
{{- $lease := .Values.replaceKubeScheduler | ternary "kube-scheduler" (include "berth.name" .) }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "berth.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "berth.labels" . | nindent 4 }}
    {{- with .Values.metrics.rules.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
  - name: berth
    rules:
    - alert: BerthNotScheduling
      expr: absent(leader_election_master_status{name="{{ $lease }}"} == 1)
      for: 2m
      labels:
        severity: critical
      annotations:
        summary: No replica of Berth schedules pods.
        description: Prometheus sees no replica that holds the lease {{ $lease }}. New pods of Berth's profiles stay pending.
    - alert: BerthPolicyFailed
      expr: max by (policy, state) (berth_policy_state{state=~"Failed|Quarantined"}) == 1
      for: 5m
      labels:
        severity: critical
      annotations:
        summary: The policy {{ "{{ $labels.policy }}" }} doesn't run.
        description: The policy is {{ "{{ $labels.state }}" }}. Its pods wait, or are scheduled without it, as its failurePolicy says. "berth status" shows the reason.
    - alert: BerthPolicyOutdated
      expr: max by (policy) (berth_policy_state{state="Outdated"}) == 1
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: An update of the policy {{ "{{ $labels.policy }}" }} was rejected.
        description: The last working version still decides. "berth status" shows what is wrong with the newest one.
    - alert: BerthPolicyFaults
      expr: sum by (policy) (increase(berth_faults_total[10m])) > 0
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: The policy {{ "{{ $labels.policy }}" }} fails for some pods.
        description: The scheduler's log has each fault with its cause.
    - alert: BerthPolicyIgnored
      expr: sum by (policy) (increase(berth_pods_bound_without_total[15m])) > 0
      labels:
        severity: warning
      annotations:
        summary: Pods were scheduled without the policy {{ "{{ $labels.policy }}" }}.
        description: The policy has failurePolicy Ignore, and it failed or a pod was too large for it. Look for pods with the event PolicyIgnored.
    - alert: BerthLostPlacements
      expr: sum by (reason) (increase(berth_lost_placements_total[15m])) > 5
      labels:
        severity: warning
      annotations:
        summary: Berth's placements fail ({{ "{{ $labels.reason }}" }}).
        description: Nodes reject pods that Berth placed, or another scheduler takes the room. Give each scheduler its own nodes.
    - alert: BerthPodsWaitForPolicies
      expr: max(berth_start_gate_pods) > 0
      for: 5m
      labels:
        severity: critical
      annotations:
        summary: Pods wait for the scheduler's first policies.
        description: The scheduler has started, and its policies aren't loaded yet.
{{- end }}

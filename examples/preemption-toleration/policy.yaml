# SPDX-License-Identifier: Apache-2.0

# For the pods of the profile berth that fit no node, in place of the scheduler's
# own preemption.
apiVersion: berth.dev/v1alpha1
kind: SchedulerPolicy
metadata:
  name: preemption-toleration
spec:
  order: 25 # before gang, whose preemption knows no tolerations
  failurePolicy: Fail # without an answer nothing is evicted
  match:
    schedulerNames: [berth]
  limits:
    fuel: {base: 50000000} # to read many budgets and pods
  permissions:
  - resource: scheduling.k8s.io/v1/priorityclasses
  - resource: policy/v1/poddisruptionbudgets
  - resource: v1/pods
  - action: evict
  config:
    disruptionBudgets: Respect

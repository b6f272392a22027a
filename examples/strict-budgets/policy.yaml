# SPDX-License-Identifier: Apache-2.0

# For the pods of the profile berth that fit no node, in place of the scheduler's own
# preemption.
apiVersion: berth.dev/v1alpha1
kind: SchedulerPolicy
metadata:
  name: strict-budgets
spec:
  order: 50
  failurePolicy: Fail # without an answer nobody is evicted
  match:
    schedulerNames: [berth]
  limits:
    fuel: {base: 50000000} # to read 1,000 budgets
  permissions:
  - resource: policy/v1/poddisruptionbudgets
  - action: evict
  config:
    candidates: 100

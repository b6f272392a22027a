# SPDX-License-Identifier: Apache-2.0

apiVersion: berth.dev/v1alpha1
kind: SchedulerPolicy
metadata:
  name: quota
spec:
  order: 20
  failurePolicy: Fail # without an answer nobody borrows what isn't there
  match:
    schedulerNames: [berth]
  permissions:
  - resource: example.com/v1alpha1/quotas
  - action: evict   # pods of lower priority
  - action: reclaim # pods that run on what their namespace borrowed
  limits:
    fuel:
      base: 50000000 # each attempt reads all quotas, and one namespace can have many
  config:
    dividedResources: [example.com/gpu-milli] # of the example gpu-share

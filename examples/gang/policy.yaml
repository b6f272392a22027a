# SPDX-License-Identifier: Apache-2.0

apiVersion: berth.dev/v1alpha1
kind: SchedulerPolicy
metadata:
  name: gang
spec:
  order: 30
  failurePolicy: Fail # a part of a gang is worse than none
  match:
    schedulerNames: [berth]
  limits:
    fuel: {base: 100000000} # to evict gangs of thousands of pods
  permissions:
  - action: evict # pods of lower priority, of gangs all or none
  config:
    timeoutSeconds: 60
    pauseSeconds: 5
    loans: false # set it to true if you use the example quota

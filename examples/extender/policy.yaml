# SPDX-License-Identifier: Apache-2.0

apiVersion: berth.dev/v1alpha1
kind: SchedulerPolicy
metadata:
  name: extender
spec:
  order: 60
  weight: 1
  failurePolicy: Fail # as an extender that is not ignorable
  match:
    schedulerNames: [berth]
  limits:
    fuel: {base: 100000000} # one call goes over all nodes

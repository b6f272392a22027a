# SPDX-License-Identifier: Apache-2.0

# By what metrics-server measures; README.md says how to use Prometheus instead.
apiVersion: berth.dev/v1alpha1
kind: SchedulerPolicy
metadata:
  name: load-aware
spec:
  weight: 1
  failurePolicy: Ignore # without it pods are placed as before
  match:
    schedulerNames: [berth]
  dataSets:
  - name: load
    nodeMetrics: {}
    intervalSeconds: 15
  config:
    margin: 10

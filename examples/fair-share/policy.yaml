# SPDX-License-Identifier: Apache-2.0

# Namespaces share 96 cores and 384 GiB; research is due twice as much as others.
apiVersion: berth.dev/v1alpha1
kind: SchedulerPolicy
metadata:
  name: fair-share
spec:
  order: 10
  failurePolicy: Ignore # if the policy can't be loaded, pods are queued as before
  failurePolicies: {queueKey: Fail} # a pod without a key would come before all teams
  match:
    schedulerNames: [berth]
  config:
    teams: Namespace
    capacity:
      cpu: "96"
      memory: 384Gi
    weights:
      research: 2
    patienceMinutes: 60

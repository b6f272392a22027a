# SPDX-License-Identifier: Apache-2.0
#
# Made of chart/templates/flow-schemas.yaml by: go test ./config -update
#
# The API server gives Berth's requests the priority of kube-scheduler's. Otherwise they
# share a level with all service accounts, and any pod could make Berth lose its lease.
# Everybody who reaches Berth's port can cause reviews, so these keep the low priority.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: berth-scheduler-lease
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/managed-by: kustomize
spec:
  priorityLevelConfiguration:
    name: leader-election
  matchingPrecedence: 100
  distinguisherMethod:
    type: ByUser
  rules:
  - subjects:
    - kind: ServiceAccount
      serviceAccount:
        name: berth-scheduler
        namespace: berth-system
    resourceRules:
    - apiGroups: [coordination.k8s.io]
      resources: [leases]
      verbs: [get, create, update]
      namespaces: ["*"]
      clusterScope: true
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: berth-scheduler-reviews
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/managed-by: kustomize
spec:
  priorityLevelConfiguration:
    name: workload-low
  matchingPrecedence: 799
  distinguisherMethod:
    type: ByUser
  rules:
  - subjects:
    - kind: ServiceAccount
      serviceAccount:
        name: berth-scheduler
        namespace: berth-system
    resourceRules:
    - apiGroups: [authentication.k8s.io, authorization.k8s.io]
      resources: [tokenreviews, subjectaccessreviews]
      verbs: [create]
      namespaces: ["*"]
      clusterScope: true
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: berth-scheduler
  labels:
    app.kubernetes.io/name: berth
    app.kubernetes.io/instance: berth
    app.kubernetes.io/managed-by: kustomize
spec:
  priorityLevelConfiguration:
    name: workload-high
  matchingPrecedence: 800
  distinguisherMethod:
    type: ByNamespace
  rules:
  - subjects:
    - kind: ServiceAccount
      serviceAccount:
        name: berth-scheduler
        namespace: berth-system
    resourceRules:
    - apiGroups: ["*"]
      resources: ["*"]
      verbs: ["*"]
      namespaces: ["*"]
      clusterScope: true
    nonResourceRules: # the server's version, and its kinds of objects
    - nonResourceURLs: ["*"]
      verbs: ["*"]

# SPDX-License-Identifier: Apache-2.0
#
# kubectl apply -k config
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- namespaces.yaml
- chart/crds/schedulerpolicies.yaml
- rbac.yaml
- flow-schemas.yaml
- deployment.yaml
configMapGenerator:
# The name gets a hash of the content, so that an edit starts new pods.
- name: berth-scheduler-config
  namespace: berth-system
  files:
  - scheduler-config.yaml
images:
- name: berth-scheduler
  newName: registry.example.com/berth-scheduler
  newTag: dev

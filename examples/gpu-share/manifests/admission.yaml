# SPDX-License-Identifier: Apache-2.0

# Keeps users from setting, changing or removing the annotation with a pod's GPUs.
# Accounts that can bind pods in all namespaces are exempt: schedulers and cluster
# administrators. The name of the scheduler's account therefore doesn't matter.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: berth-gpu-share
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        # A status update or a binding can also write a pod's annotations.
        resources: [pods, pods/status, pods/binding, bindings]
  matchConditions:
    - name: annotation-changes
      expression: >-
        object.metadata.?annotations[?"example.com/gpu-index"] !=
        (oldObject == null ? optional.none() : oldObject.metadata.?annotations[?"example.com/gpu-index"])
  validations:
    # No new pod has GPUs yet. Controllers with many rights create pods from users' templates.
    - expression: >-
        (oldObject != null || request.kind.kind != "Pod") &&
        authorizer.group("").resource("pods").subresource("binding").check("create").allowed()
      message: only the scheduler may write the annotation example.com/gpu-index
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: berth-gpu-share
spec:
  policyName: berth-gpu-share
  validationActions: [Deny]

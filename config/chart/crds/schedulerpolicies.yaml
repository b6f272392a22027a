# SPDX-License-Identifier: Apache-2.0
#
# Written by: go test ./host/policy -run TestResourceDefinition -update
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: schedulerpolicies.berth.dev
spec:
  group: berth.dev
  names:
    categories:
    - berth
    kind: SchedulerPolicy
    listKind: SchedulerPolicyList
    plural: schedulerpolicies
    shortNames:
    - spol
    singular: schedulerpolicy
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - description: whether some version decides
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - description: whether the newest version decides
      jsonPath: .status.conditions[?(@.type=="UpToDate")].status
      name: UpToDate
      type: string
    - jsonPath: .status.conditions[?(@.type=="UpToDate")].reason
      name: Reason
      type: string
    - description: what the active module says of itself
      jsonPath: .status.version
      name: Version
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.digest
      name: Digest
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="UpToDate")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: 'A policy of the scheduler: a WebAssembly module, and how it
          is used.'
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: Spec is the settings of the policy.
            properties:
              config:
                description: Config is the configuration of the module. The module
                  defines the fields.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              dataSets:
                description: DataSets are the metrics that the module reads. The names
                  must be exactly those that the module declares.
                items:
                  properties:
                    intervalSeconds:
                      description: IntervalSeconds is the time between two requests,
                        5 to 3600. The default is 15.
                      format: int64
                      maximum: 3600
                      minimum: 5
                      type: integer
                    name:
                      description: Name is the name that the module uses.
                      type: string
                    nodeMetrics:
                      description: NodeMetrics is {} to read the usage of nodes from
                        metrics.k8s.io. The keys are NODE/cpu in millicores, NODE/memory
                        in bytes, and NODE/timestamp in Unix seconds.
                      type: object
                    prometheus:
                      description: Prometheus is a query to a Prometheus server.
                      properties:
                        bearerTokenFile:
                          description: BearerTokenFile is the name of a file in credentialsDir,
                            an argument of the plugin. The file holds the token.
                          type: string
                        caFile:
                          description: CAFile is the name of a file in credentialsDir
                            with the certificate authorities to trust, instead of
                            those of the system.
                          type: string
                        label:
                          description: Label is the label whose values are the keys,
                            such as "node". Samples without it are ignored. Leave
                            it out for a single number.
                          type: string
                        query:
                          description: Query is an expression that returns one value
                            for each value of the label, or a single number. The key
                            of a single number is "scalar".
                          type: string
                        url:
                          description: URL is the address of the server, without /api/v1/query.
                          type: string
                      required:
                      - url
                      - query
                      type: object
                  required:
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: want either nodeMetrics or prometheus
                    rule: has(self.nodeMetrics) != has(self.prometheus)
                type: array
              failurePolicies:
                additionalProperties:
                  enum:
                  - Fail
                  - Ignore
                  type: string
                description: 'FailurePolicies are exceptions from failurePolicy for
                  single extension points, such as {preFilter: Ignore}. The key load
                  is for a module that can''t be loaded, and configure for a config
                  that the module rejects.'
                type: object
              failurePolicy:
                description: 'FailurePolicy is what happens to a pod if the policy
                  fails. Fail: the pod stays pending. Ignore: the pod is scheduled
                  without the policy.'
                enum:
                - Fail
                - Ignore
                type: string
              limits:
                description: Limits are how much the module may use.
                properties:
                  fuel:
                    description: Fuel is the maximum work of one call. One unit is
                      about one instruction.
                    properties:
                      base:
                        description: Base is the maximum for each call, 1 to 500000000.
                        format: int64
                        maximum: 500000000
                        minimum: 1
                        type: integer
                      perNode:
                        description: PerNode is added to base for each node in the
                          call, 0 to 5000000.
                        format: int64
                        maximum: 5000000
                        minimum: 0
                        type: integer
                    type: object
                  log:
                    description: Log is the maximum log output of one call, up to
                      1Mi. The rest is dropped.
                    x-kubernetes-int-or-string: true
                  memory:
                    description: Memory is the maximum memory of one instance, 1Mi
                      to 512Mi in steps of 64Ki.
                    x-kubernetes-int-or-string: true
                  module:
                    description: Module is the maximum size of the unpacked module,
                      up to 16Mi.
                    x-kubernetes-int-or-string: true
                  read:
                    description: Read is the maximum size of one object or list that
                      the module reads, up to 1Mi.
                    x-kubernetes-int-or-string: true
                  reasons:
                    description: Reasons is the maximum number of different reasons
                      that a pod gets in one attempt, 1 to 16. Further ones become
                      "other reasons".
                    format: int64
                    maximum: 16
                    minimum: 1
                    type: integer
                  stack:
                    description: Stack is the maximum size of the call stack, 64Ki
                      to 8Mi. Each nested call takes at least 64 bytes.
                    x-kubernetes-int-or-string: true
                  state:
                    description: State is the maximum size of all stored values, up
                      to 1Mi.
                    x-kubernetes-int-or-string: true
                  table:
                    description: Table is the maximum number of entries in a WebAssembly
                      table, up to 65536.
                    format: int64
                    maximum: 65536
                    minimum: 0
                    type: integer
                type: object
              match:
                description: Match is the pods that the policy applies to. A pod must
                  match all fields that you set. Without any, the policy applies to
                  all pods.
                properties:
                  namespaceSelector:
                    description: NamespaceSelector is a selector for the labels of
                      the pods' namespaces.
                    properties:
                      matchExpressions:
                        items:
                          properties:
                            key:
                              type: string
                            operator:
                              type: string
                            values:
                              items:
                                type: string
                              type: array
                          type: object
                        type: array
                      matchLabels:
                        additionalProperties:
                          type: string
                        type: object
                    type: object
                  namespaces:
                    description: Namespaces are the namespaces of the pods.
                    items:
                      type: string
                    type: array
                  podSelector:
                    description: PodSelector is a selector for the labels of the pods.
                    properties:
                      matchExpressions:
                        items:
                          properties:
                            key:
                              type: string
                            operator:
                              type: string
                            values:
                              items:
                                type: string
                              type: array
                          required:
                          - key
                          - operator
                          type: object
                        type: array
                      matchLabels:
                        additionalProperties:
                          type: string
                        type: object
                    type: object
                  schedulerNames:
                    description: SchedulerNames are values of spec.schedulerName.
                      Each must be a profile of the scheduler.
                    items:
                      type: string
                    type: array
                type: object
              mode:
                description: 'Mode is what the policy''s answers do. Enforce: they
                  decide. Shadow: they decide nothing, and the policy''s status reports
                  what they would have changed.'
                enum:
                - Enforce
                - Shadow
                type: string
              module:
                description: Module is the location of the module.
                properties:
                  configMap:
                    description: ConfigMap is the place of the module if it isn't
                      next to policy.yaml.
                    properties:
                      key:
                        description: Key is the key of the module. A name that ends
                          in ".gz" is unpacked. The default is "policy.wasm" or "policy.wasm.gz",
                          whichever exists.
                        type: string
                      name:
                        description: Name is the name of the ConfigMap. It needs no
                          label.
                        type: string
                      parts:
                        description: Parts is the number of ConfigMaps, 2 to 32, if
                          the module is too large for one. Their names end in "-1",
                          "-2" and so on. berth pack splits modules in this way.
                        format: int64
                        maximum: 32
                        minimum: 2
                        type: integer
                    required:
                    - name
                    type: object
                  digest:
                    description: Digest is the only module that may run, as "sha256:"
                      and 64 hex digits. berth inspect prints it. The last working
                      version must have the same digest. The default allows any module.
                    pattern: ^sha256:[0-9a-f]{64}$
                    type: string
                  image:
                    description: 'Image is the module''s address in an OCI registry:
                      HOST/REPOSITORY@sha256:DIGEST. berth push prints it. A tag before
                      the "@" has no effect.'
                    pattern: '@sha256:[0-9a-f]{64}$'
                    type: string
                  signature:
                    description: Signature is a signature of the module, in base64
                      or as a bundle of cosign. The scheduler checks it with the signatureKeys
                      in the plugin's arguments.
                    type: string
                type: object
                x-kubernetes-validations:
                - message: want either configMap or image
                  rule: has(self.configMap) != has(self.image)
              order:
                description: Order is the position of the policy. Lower numbers are
                  called first, and equal numbers in the order of their names.
                format: int64
                maximum: 1000000
                minimum: -1000000
                type: integer
              permissions:
                description: Permissions are what the module may read and do, in addition
                  to reading pods and nodes.
                items:
                  properties:
                    action:
                      description: 'Action is an action that the module may request:
                        activate, event, patch, bind, evict or reclaim.'
                      enum:
                      - activate
                      - event
                      - patch
                      - bind
                      - evict
                      - reclaim
                      type: string
                    resource:
                      description: Resource is a resource that the module may read,
                        as "group/version/resource", or "version/resource" for the
                        core group.
                      pattern: ^([a-z0-9.-]+/)?[a-z0-9]+/[a-z0-9]+$
                      type: string
                  type: object
                  x-kubernetes-validations:
                  - message: want either action or resource
                    rule: has(self.action) != has(self.resource)
                type: array
              suspend:
                description: Suspend is whether the policy is turned off. The label
                  berth.dev/suspend on the ConfigMap also turns it off.
                type: boolean
              weight:
                description: Weight is how much the policy's scores count, 0 to 100.
                  A policy counts as much as a built-in plugin of the same weight,
                  if the weights of all policies add up to at most 100. See config/README.md.
                format: int64
                maximum: 100
                minimum: 0
                type: integer
            required:
            - module
            type: object
          status:
            default:
              observedGeneration: -1
            description: What the scheduler reports. Nobody else writes it.
            properties:
              conditions:
                description: Conditions are Ready, which says whether some version
                  decides, and UpToDate, which says whether the newest one does. Stalled
                  is there while the newest one can't be used.
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      type: string
                    observedGeneration:
                      format: int64
                      type: integer
                    reason:
                      type: string
                    status:
                      type: string
                    type:
                      type: string
                  required:
                  - type
                  - status
                  - lastTransitionTime
                  - reason
                  - message
                  type: object
                type: array
              digest:
                description: 'Digest is that of the active module: "sha256:" and 64
                  hex digits.'
                type: string
              mode:
                description: Mode is Shadow while the policy decides nothing.
                type: string
              observedGeneration:
                description: ObservedGeneration is the metadata.generation that the
                  status is about. While it is another one, the scheduler hasn't decided
                  on the policy's newest version.
                format: int64
                type: integer
              shadow:
                description: Shadow is what the policy would have changed, in mode
                  Shadow.
                properties:
                  example:
                    description: Example is the last pod that would have been affected,
                      with its node and the reason.
                    type: string
                  lostNode:
                    description: LostNode is the number of pods that would have lost
                      the node that they got.
                    format: int64
                    type: integer
                  notCompared:
                    description: NotCompared is the number of pods that couldn't be
                      compared, because the policy reads more than the pod and its
                      node, was too slow, or failed on a pod of another namespace.
                    format: int64
                    type: integer
                  pods:
                    description: Pods is the number of pods that were compared.
                    format: int64
                    type: integer
                  withoutNode:
                    description: WithoutNode is the number of pods that the policy
                      would have left without a node.
                    format: int64
                    type: integer
                type: object
              version:
                description: Version is what the active module says of itself.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}

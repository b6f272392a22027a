# SPDX-License-Identifier: Apache-2.0
#
# The comment above a value is its description in README.md and in values.schema.json.
# After a change run: go test ./config -update

# Replaces the release's name in the names of all objects, which then begin with it.
fullnameOverride: ""

image:
  # The scheduler's image.
  repository: ghcr.io/berth-scheduler/berth-scheduler
  # The image's tag. Empty means the chart's appVersion.
  tag: ""
  # The image's digest (`sha256:…`). If you set it, the tag is ignored.
  digest: ""
  # When the kubelet pulls the image.
  pullPolicy: IfNotPresent

# Secrets with the registry's credentials, as in a pod: `[{name: …}]`.
imagePullSecrets: []

# One replica schedules pods. The others have loaded the policies and take over if it fails.
replicaCount: 2

# Berth replaces kube-scheduler on a kubeadm cluster. The chart then makes no Deployment. It makes files for the control-plane nodes.
replaceKubeScheduler: false

# The scheduler's profiles. A pod chooses one with `spec.schedulerName`. Each may have all fields of a profile in KubeSchedulerConfiguration; the chart adds Berth's plugins.
profiles:
- schedulerName: berth

# More arguments of the plugin Berth, such as `startDeadlineSeconds`.
pluginArgs: {}

# More fields of KubeSchedulerConfiguration, such as `parallelism` or `clientConnection`.
schedulerConfig: {}

# Durations of the leader election: `leaseDuration`, `renewDeadline`, `retryPeriod`.
leaderElection: {}

# More arguments of the scheduler. `--berth-suspend-all` turns all policies off.
extraArgs: []

# More volumes of the pod, for example an image with policies for the argument `policyDir`.
extraVolumes: []

# Where the scheduler's container mounts them.
extraVolumeMounts: []

state:
  # The namespace in which the scheduler keeps the policies' status and last working copies. Each release needs its own.
  namespace: berth-state
  # Create this namespace.
  createNamespace: true

# Create the release's namespace, too. Use it with `helm template`, where `--create-namespace` has no effect.
createNamespace: false

# Policies to install, by name. Each is what `spec` of its policy.yaml has, and must say where its module is.
policies: {}

rbac:
  # Let policies change pods. A policy with the permission `{action: patch}` needs it.
  patchPods: false
  # A Secret in the release's namespace with the credentials for private registries that hold policies. The scheduler may read it. Name it in `pluginArgs.pullSecret`, too.
  pullSecret: ""
  # More rules of the scheduler's ClusterRole, for what policies read: `[{apiGroups, resources, verbs}]`.
  extraRules: []
  # Who may read the scheduler's record of its recent attempts, as `subjects` of a RoleBinding. They can list all pods and nodes, and the ConfigMaps of the release's namespace.
  recordReaders: []

flowSchemas:
  # Give the scheduler's requests to the API server the priority of kube-scheduler's. Without this, any pod can make the scheduler lose its lease.
  enabled: true

assignPods:
  # Give pods to Berth without a change of their manifests: those in namespaces with the label `berth.dev/scheduler-name`. Needs Kubernetes 1.36.
  enabled: false

limitPods:
  # Reject pods with very long lists or huge requests, claims with slow device selectors, and Services with external IPs, in namespaces with the label `berth.dev/limit-pods=true`. Such objects can stop the scheduler. Also limit grace periods, and keep users from forging claims or removing their finalizers or controllers.
  enabled: false
  # Allow new pods that name their node. No filter or policy checks them, so they can take volumes and host ports that others need.
  allowNodeName: false
  # The longest grace period of a pod, its probes, its deletion or its eviction, in seconds. A pod keeps its room during this time, even if it was preempted.
  gracePeriodSeconds: 600
  # The most labels of a pod.
  labels: 64
  # The most containers of a pod, including init containers.
  containers: 64
  # The most resource requests of a pod and all its containers.
  resources: 256
  # The most ports of all containers of a pod.
  ports: 256
  # The most host ports of all containers of a pod. With hostNetwork, each port is a host port.
  hostPorts: 8
  # The most volumes of a pod. Each source of a `projected` volume and each monitor of an `rbd` volume also counts.
  volumes: 128
  # The most resource claims of a pod.
  claims: 64
  # The most device selectors of a ResourceClaim. The scheduler keeps only ten selectors compiled, including those of DeviceClasses.
  deviceSelectors: 8
  # The most pod affinity terms, pod anti-affinity terms and spread constraints of a pod.
  terms: 32
  # The most entries in the selectors of a pod's affinity terms and spread constraints. Each label, expression, value, namespace and key in matchLabelKeys is one entry.
  podSelection: 256
  # The most entries in a pod's nodeSelector and node affinity. Each label, term, expression and value is one entry.
  nodeSelection: 1024
  # The most tolerations of a pod.
  tolerations: 128

# The pods' priority class.
priorityClassName: system-cluster-critical

# The container's resources. Don't set a CPU limit: a throttled scheduler may lose its lease.
resources:
  requests:
    cpu: 200m
    memory: 256Mi
  limits:
    memory: 2Gi

# Node labels that the pods need.
nodeSelector: {}

# The pods' affinity.
affinity: {}

# The pods' tolerations.
tolerations: []

# More labels of the pods.
podLabels: {}

# More annotations of the pods.
podAnnotations: {}

networkPolicy:
  # Allow only the traffic that the scheduler needs.
  enabled: false
  # Who may reach the metrics, as `from` of a NetworkPolicy. Empty means everybody.
  from: []
  # The TCP ports that the scheduler may connect to: the API server, and registries with policies.
  egressPorts: [443, 6443]

metrics:
  podMonitor:
    # Create a PodMonitor for the Prometheus operator, with an account that may read the metrics.
    enabled: false
    # More labels of the PodMonitor, by which Prometheus selects it.
    labels: {}
  rules:
    # Create a PrometheusRule with alerts.
    enabled: false
    # More labels of the PrometheusRule, by which Prometheus selects it.
    labels: {}
  dashboard:
    # Create a ConfigMap with a dashboard for Grafana.
    enabled: false
    # Labels of the ConfigMap, by which Grafana's sidecar selects it.
    labels:
      grafana_dashboard: "1"

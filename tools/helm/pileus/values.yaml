# docs/operator/kubernetes.md explains these values.

# 1, or 3 for a cluster that survives the loss of any pod or volume.
members: 1

# Build the repository's Dockerfile, and push it to a registry that the nodes can reach.
image:
  repository: localhost/pileus
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

auth:
  # The administrator's S3 access key and dashboard login.
  rootUser: admin
  # Empty: a random one, which is kept as long as the volumes.
  rootPassword: ""
  # A Secret with the keys rootUser and rootPassword, in place of the two values above.
  existingSecret: ""
  # A Secret with the key peerSecret, of 32 characters or more. Empty: a random one.
  existingPeerSecret: ""

# Created if they are missing. NAME:download allows anonymous reads.
buckets: []

# The file of `pileus apply` (docs/operator/tenants.md), which a job applies after each change:
# its projects and users here, or its text by --set-file tenants=tenants.yaml.
tenants:
apply:
  # A Secret whose keys are the secretEnv and secretFile of that file. Empty: each S3 key gets a
  # random secret, in a Secret for its application.
  existingSecret: ""
  # As --yes and --prune.
  confirm: false
  prune: false

# Any setting of docs/settings.md, by section: {s3: {region: eu-west-1}}.
settings: {}

# A Secret whose keys are files: import-sources.yaml, backup-targets.yaml,
# replication-targets.yaml, single-sign-on.yaml.
configSecret: ""

# "::" on a cluster with IPv6. It takes IPv4 too.
listenAddress: 0.0.0.0

persistence:
  # For each member. Each stores all data.
  size: 20Gi
  # Empty: the default class. It must provide a block device or a local disk, not NFS.
  storageClass: ""

# Caches shrink to fit the memory limit.
resources:
  requests: { cpu: 250m, memory: 1Gi }
  limits: { memory: 1Gi }

service:
  type: ClusterIP
  annotations: {}

ingress:
  enabled: false
  className: ""
  annotations: {}
  s3Host: ""
  # Empty: the dashboard is not published.
  dashboardHost: ""
  # A Secret of the type kubernetes.io/tls for both hosts. Empty: plain HTTP.
  tlsSecret: ""

# required: each member on a node of its own. preferred: also on fewer nodes, for trials.
antiAffinity: required
clusterDomain: cluster.local

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  # Otherwise every start changes the mode of every file.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }

podAnnotations: {}
nodeSelector: {}
tolerations: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# docs/operator/csi.md is the guide to this chart.
image:
  repository: localhost/pileus
  # The default is the chart's version.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The login of the project that owns the volumes: --set-file openrc=FILE
openrc: ""
# The CA of a cloud with TLS: --set-file ca=data/ca.pem
ca: ""
# In place of both: a Secret with the keys `openrc` and, optionally, `ca.pem`. Without a
# connection to the cluster, as with Argo CD, also give `ca`. After changing the Secret, run
# `helm upgrade` and restart the driver's pods.
existingSecret: ""

# By name. Set one to null to omit it.
storageClasses:
  pileus:
    default: false
    reclaimPolicy: Delete
    mountOptions: []
    parameters: {}

# k0s and MicroK8s use another folder.
kubeletDir: /var/lib/kubelet

controller:
  # With 2, volumes can leave a failed node that ran the controller without waiting for a new one.
  replicas: 1
  resources: {}
  nodeSelector: {}
  tolerations: []

node:
  resources: {}
  nodeSelector: {}
  tolerations: [{ operator: Exists }]

# An empty image omits that sidecar. The snapshotter runs only where its API is installed.
sidecars:
  provisioner: registry.k8s.io/sig-storage/csi-provisioner:v6.4.1
  attacher: registry.k8s.io/sig-storage/csi-attacher:v4.13.1
  resizer: registry.k8s.io/sig-storage/csi-resizer:v2.3.1
  snapshotter: registry.k8s.io/sig-storage/csi-snapshotter:v8.7.1

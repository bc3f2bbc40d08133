{{- $kubelet := clean .Values.kubeletDir }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: pileus-csi-node
  labels: {{- include "csi.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "csi.labels" . | nindent 6 }}
      app.kubernetes.io/component: node
  template:
    metadata:
      labels:
        {{- include "csi.labels" . | nindent 8 }}
        app.kubernetes.io/component: node
      annotations: {{- include "csi.annotations" . | nindent 8 }}
    spec:
      {{- include "csi.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      nodeSelector: {{ toJson .Values.node.nodeSelector }}
      tolerations: {{ toJson .Values.node.tolerations }}
      # A volume's daemons outlive this pod, so they use the host's processes, network and cgroups.
      hostPID: true
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      containers:
        - {{- include "csi.driver" . | nindent 10 }}
          args:
            - {{ $kubelet }}/plugins/csi.pileus/csi.sock
            - --registration={{ $kubelet }}/plugins_registry/csi.pileus.sock
            - --node=$(NODE_NAME)
          env:
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
          resources: {{ toJson .Values.node.resources }}
          securityContext: { privileged: true, runAsUser: 0 }
          # The default is in the host's /dev.
          terminationMessagePath: /tmp/termination-log
          volumeMounts:
            - { name: kubelet, mountPath: {{ $kubelet }}, mountPropagation: Bidirectional }
            - { name: state, mountPath: /run/pileus-csi, mountPropagation: Bidirectional }
            # mount(8) records `_netdev` there, by which the host's systemd orders a shutdown.
            - { name: mount-options, mountPath: /run/mount }
            - { name: devices, mountPath: /dev }
            - { name: cgroups, mountPath: /sys/fs/cgroup }
            - { name: ca, mountPath: /etc/pileus-csi, readOnly: true }
      volumes:
        - { name: kubelet, hostPath: { path: {{ $kubelet }}, type: Directory } }
        - { name: state, hostPath: { path: /run/pileus-csi, type: DirectoryOrCreate } }
        - { name: mount-options, hostPath: { path: /run/mount, type: DirectoryOrCreate } }
        - { name: devices, hostPath: { path: /dev } }
        - { name: cgroups, hostPath: { path: /sys/fs/cgroup } }
        # A kubelet may read every Secret that its pods name, so the login's is not named here.
        - { name: ca, configMap: { name: pileus-csi } }

apiVersion: apps/v1
kind: Deployment
metadata:
  name: pileus-csi-controller
  labels: {{- include "csi.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.controller.replicas }}
  selector:
    matchLabels:
      {{- include "csi.labels" . | nindent 6 }}
      app.kubernetes.io/component: controller
  template:
    metadata:
      labels:
        {{- include "csi.labels" . | nindent 8 }}
        app.kubernetes.io/component: controller
      annotations: {{- include "csi.annotations" . | nindent 8 }}
    spec:
      {{- include "csi.pod" . | nindent 6 }}
      serviceAccountName: pileus-csi-controller
      priorityClassName: system-cluster-critical
      nodeSelector: {{ toJson .Values.controller.nodeSelector }}
      tolerations: {{ toJson .Values.controller.tolerations }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile: { type: RuntimeDefault }
      containers:
        - {{- include "csi.driver" . | nindent 10 }}
          args: [/csi/csi.sock]
          resources: {{ toJson .Values.controller.resources }}
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts:
            - { name: socket, mountPath: /csi }
            - { name: login, mountPath: /etc/pileus-csi, readOnly: true }
        {{- range $name, $image := .Values.sidecars }}
        {{- if and $image (or (ne $name "snapshotter") (include "csi.hasSnapshots" $)) }}
        - name: {{ $name }}
          image: {{ quote $image }}
          imagePullPolicy: IfNotPresent
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --timeout=150s
            {{- if eq $name "provisioner" }}
            - --extra-create-metadata
            {{- else if eq $name "resizer" }}
            - --handle-volume-inuse-error=false
            {{- end }}
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: socket, mountPath: /csi }]
        {{- end }}
        {{- end }}
      volumes:
        - { name: socket, emptyDir: {} }
        - { name: login, secret: { secretName: {{ include "csi.secret" . }} } }

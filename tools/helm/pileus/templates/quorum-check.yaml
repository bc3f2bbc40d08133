{{- $name := include "pileus.name" . }}
# A rollback renders no template, so only a hook can refuse it.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-quorum-check
  labels: {{- include "pileus.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 180
  template:
    metadata:
      # The Service and the disruption budget must not select it.
      labels: { app.kubernetes.io/name: pileus-quorum-check }
    spec:
      {{- include "pileus.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "pileus.container" . | nindent 10 }}
          command:
            - sh
            - -c
            - {{ .Files.Get "quorum-check.sh" | quote }}
            - quorum-check
            - {{ $name }}
            - {{ include "pileus.domain" . }}
            - {{ quote .Values.members }}
          resources:
            requests: { cpu: 10m, memory: 32Mi }
            limits: { memory: 32Mi }

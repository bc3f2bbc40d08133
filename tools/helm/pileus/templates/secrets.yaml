{{- $name := include "pileus.name" . }}
{{- if not .Values.auth.existingSecret }}
{{- $stored := dig "data" "rootPassword" "" (lookup "v1" "Secret" .Release.Namespace $name) | b64dec }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "pileus.labels" . | nindent 4 }}
  # The claims outlast `helm uninstall`, and so must the keys to their data.
  annotations: { helm.sh/resource-policy: keep }
data:
  rootUser: {{ .Values.auth.rootUser | b64enc | quote }}
  rootPassword: {{ coalesce .Values.auth.rootPassword $stored (randAlphaNum 32) | b64enc | quote }}
{{- end }}
{{- if not .Values.auth.existingPeerSecret }}
{{- $stored := dig "data" "peerSecret" "" (lookup "v1" "Secret" .Release.Namespace (printf "%s-peers" $name)) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-peers
  labels: {{- include "pileus.labels" . | nindent 4 }}
  # The claims outlast `helm uninstall`, and so must the keys to their data.
  annotations: { helm.sh/resource-policy: keep }
data:
  peerSecret: {{ $stored | default (randAlphaNum 48 | b64enc) | quote }}
{{- end }}

apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: csi.pileus
  labels: {{- include "csi.labels" . | nindent 4 }}
spec:
  attachRequired: true
  fsGroupPolicy: File
{{- $ca := .Values.ca }}
{{- if and .Values.existingSecret (not $ca) }}
{{- $ca = dig "data" "ca.pem" "" (lookup "v1" "Secret" .Release.Namespace .Values.existingSecret) | b64dec }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: pileus-csi
  labels: {{- include "csi.labels" . | nindent 4 }}
data:
  ca.pem: {{ quote $ca }}
{{- if not .Values.existingSecret }}
---
apiVersion: v1
kind: Secret
metadata:
  name: pileus-csi
  labels: {{- include "csi.labels" . | nindent 4 }}
data:
  openrc: {{ required "Give the project's login with --set-file openrc=FILE, or name a Secret in existingSecret" .Values.openrc | b64enc }}
  ca.pem: {{ .Values.ca | b64enc | quote }}
{{- end }}
{{- range $name, $class := .Values.storageClasses }}
{{- if not (kindIs "invalid" $class) }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ quote $name }}
  labels: {{- include "csi.labels" $ | nindent 4 }}
  annotations:
    storageclass.kubernetes.io/is-default-class: {{ $class.default | default false | quote }}
provisioner: csi.pileus
allowVolumeExpansion: true
reclaimPolicy: {{ $class.reclaimPolicy | default "Delete" }}
{{- with $class.mountOptions }}
mountOptions: {{ toJson . }}
{{- end }}
{{- with $class.parameters }}
parameters:
  {{- range $key, $value := . }}
  {{ quote $key }}: {{ ternary (int64 $value) $value (kindIs "float64" $value) | quote }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if include "csi.hasSnapshots" . }}
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: pileus
  labels: {{- include "csi.labels" . | nindent 4 }}
driver: csi.pileus
deletionPolicy: Delete
{{- end }}

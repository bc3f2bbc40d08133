{{/* A cluster has one release, since the driver's name is fixed. */}}
{{- define "csi.labels" -}}
app.kubernetes.io/name: pileus-csi
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "csi.hasSnapshots" -}}
{{- if and .Values.sidecars.snapshotter (.Capabilities.APIVersions.Has "snapshot.storage.k8s.io/v1") }}yes{{ end -}}
{{- end -}}

{{/* Restarts the pods when the login changes. */}}
{{- define "csi.annotations" -}}
checksum/login: {{ print .Values.openrc .Values.ca | sha256sum }}
{{- end -}}

{{- define "csi.pod" -}}
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* The container's arguments are those of `pileus csi`. */}}
{{- define "csi.driver" -}}
name: driver
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion | toString) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
command:
  - tini
  - -s
  - --
  - sh
  - -ec
  - |
    [ ! -e /etc/pileus-csi/openrc ] || . /etc/pileus-csi/openrc
    unset OS_CACERT PILEUS_DATA
    [ ! -s /etc/pileus-csi/ca.pem ] || export OS_CACERT=/etc/pileus-csi/ca.pem
    exec /usr/lib/pileus/pileus csi "$@"
  - sh
{{- end -}}

{{- define "csi.secret" -}}
{{ .Values.existingSecret | default "pileus-csi" | quote }}
{{- end -}}

{{/* The name of a pod, and its label of the revision, add up to 11 characters. */}}
{{- define "pileus.name" -}}
{{- $name := ternary .Release.Name (printf "%s-pileus" .Release.Name) (contains "pileus" .Release.Name) -}}
{{- $name | replace "." "-" | trunc 45 | trimSuffix "-" -}}
{{- end -}}

{{- define "pileus.selector" -}}
app.kubernetes.io/name: pileus
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "pileus.labels" -}}
{{ include "pileus.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end -}}

{{/* Not empty for a cluster. */}}
{{- define "pileus.isCluster" -}}
{{- if gt (int .Values.members) 1 }}yes{{ end -}}
{{- end -}}

{{/* The DNS names of the pods end with it. */}}
{{- define "pileus.domain" -}}
{{ include "pileus.name" . }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* What the pods of the StatefulSet and of the hook have in common. */}}
{{- define "pileus.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "pileus.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end -}}

{{- define "pileus.rootSecret" -}}
{{- .Values.auth.existingSecret | default (include "pileus.name" .) -}}
{{- end -}}

{{- define "pileus.ports" -}}
s3: 9000
dashboard: 9001
swift: 8080
openstack: 8082
nbd: 8088
{{- end -}}

{{/* The variables of the settings, as a YAML map. The values override the chart's own. */}}
{{- define "pileus.settings" -}}
{{- $name := include "pileus.name" . -}}
{{- $ports := include "pileus.ports" . | fromYaml -}}
{{- $all := dict "cloud.devices" 1 "cloud.replicas" 1 "api.s3Port" $ports.s3 "api.dashboardPort" $ports.dashboard -}}
{{- /* One member has peers too, so that it admits the others when the release grows. */ -}}
{{- $peers := list -}}
{{- range until (int .Values.members) -}}
  {{- $peers = append $peers (printf "%s-%d.%s" $name . (include "pileus.domain" $)) -}}
{{- end -}}
{{- $_ := set $all "cloud.peers" $peers -}}
{{- $_ := set $all "cloud.peerSecretFile" "/run/pileus/peers/peerSecret" -}}
{{- $_ := set $all "cloud.memberDiscovery" false -}}
{{- /* Behind another type of Service, the catalog names the address that its client has used. */ -}}
{{- if eq .Values.service.type "ClusterIP" -}}
  {{- $_ := set $all "api.publicHost" (printf "%s.%s.svc.%s" $name .Release.Namespace .Values.clusterDomain) -}}
{{- end -}}
{{- if .Values.configSecret -}}
  {{- $_ := set $all "cloud.configFolder" "/run/pileus/config" -}}
{{- end -}}
{{- with .Values.ingress -}}
  {{- $scheme := ternary "https" "http" (ne .tlsSecret "") -}}
  {{- if .enabled -}}
    {{- $_ := set $all "api.publicS3Url" (printf "%s://%s" $scheme .s3Host) -}}
    {{- if .dashboardHost -}}
      {{- $_ := set $all "api.publicDashboardUrl" (printf "%s://%s" $scheme .dashboardHost) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- range $section, $values := .Values.settings -}}
  {{- if kindIs "map" $values -}}
    {{- range $key, $value := $values -}}
      {{- $_ := set $all (printf "%s.%s" $section $key) $value -}}
    {{- end -}}
  {{- else -}}
    {{- $_ := set $all $section $values -}}
  {{- end -}}
{{- end -}}
{{- range $key, $value := $all }}
  {{- /* Helm reads numbers as floats, and only JSON prints large ones without an exponent. */}}
  {{- $text := kindIs "string" $value | ternary $value (toJson $value) }}
  {{- if kindIs "slice" $value }}{{ $text = join "," $value }}{{ end }}
PILEUS_{{ regexReplaceAll "([a-z0-9])([A-Z])" $key "${1}_${2}" | replace "." "_" | upper }}: {{ $text | quote }}
{{- end -}}
{{- end -}}

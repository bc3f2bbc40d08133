{{- if .Values.tenants }}
{{- $name := include "pileus.name" . }}
{{- $isText := kindIs "string" .Values.tenants }}
{{- $text := $isText | ternary .Values.tenants (toYaml .Values.tenants) }}
{{- /* Every key of the file, by access key. */}}
{{- $keys := dict }}
{{- if not .Values.apply.existingSecret }}
  {{- $file := fromYaml $text }}
  {{- $users := values ($file.users | default dict) }}
  {{- range $file.projects }}
    {{- $users = concat $users (values (get (. | default dict) "iamUsers" | default dict)) }}
  {{- end }}
  {{- range $users }}
    {{- range $accessKey, $key := get (. | default dict) "keys" | default dict }}
      {{- $key = $key | default dict }}
      {{- if or $key.secretEnv $key.secretFile }}
        {{- /* The hash tells apart access keys that differ only in what a name cannot have. */}}
        {{- $plain := regexMatch "^[a-z0-9]([a-z0-9-]*[a-z0-9])?$" $accessKey | ternary $accessKey (printf "x%s" (sha256sum $accessKey | trunc 10)) }}
        {{- $_ := set $keys $accessKey (dict "name" (printf "%s-key-%s" $name $plain) "env" $key.secretEnv "file" $key.secretFile) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $sources := dict }}
{{- range $accessKey, $key := $keys }}
{{- $source := printf "%v %v" $key.env $key.file }}
{{- if hasKey $sources $source }}
  {{- fail (printf "tenants: the keys %s and %s have the same secretEnv or secretFile. Give each its own" $accessKey (get $sources $source)) }}
{{- end }}
{{- $_ := set $sources $source $accessKey }}
{{- $stored := dig "data" "AWS_SECRET_ACCESS_KEY" "" (lookup "v1" "Secret" $.Release.Namespace $key.name) }}
---
# For the envFrom of an application.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $key.name }}
  labels: {{- include "pileus.labels" $ | nindent 4 }}
  # The key outlasts `helm uninstall` with the claims.
  annotations: { helm.sh/resource-policy: keep }
data:
  AWS_ACCESS_KEY_ID: {{ $accessKey | b64enc | quote }}
  AWS_SECRET_ACCESS_KEY: {{ $stored | default (randAlphaNum 40 | b64enc) | quote }}
  AWS_ENDPOINT_URL: {{ printf "http://%s.%s.svc.%s:9000" $name $.Release.Namespace $.Values.clusterDomain | b64enc | quote }}
  AWS_REGION: {{ get (include "pileus.settings" $ | fromYaml) "PILEUS_S3_REGION" | default "us-east-1" | b64enc | quote }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-tenants
  labels: {{- include "pileus.labels" . | nindent 4 }}
data:
  tenants.yaml: {{ toJson $text }}
---
# One job applies the file, so no pod restarts for it, and a mistake fails the release.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-tenants
  labels: {{- include "pileus.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 900
  template:
    metadata:
      # The Service and the disruption budget must not select it.
      labels: { app.kubernetes.io/name: pileus-tenants }
    spec:
      {{- include "pileus.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: apply
          {{- include "pileus.container" . | nindent 10 }}
          command:
            - sh
            - -c
            # It waits for pods that start, or that do not have a new password yet.
            - 'until pileus apply "$@"; do status=$?; case $status in 4|7|8|10) sleep 5 ;; *) exit $status ;; esac; done'
            - apply
            - /run/pileus/tenants/tenants.yaml
            {{- if .Values.apply.confirm }}
            - --yes
            {{- end }}
            {{- if .Values.apply.prune }}
            - --prune
            {{- end }}
          {{- with .Values.apply.existingSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          env:
            - name: OS_AUTH_URL
              value: http://{{ $name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:8082
            - name: OS_PROJECT_NAME
              value: admin
            {{- range $variable, $key := dict "OS_USERNAME" "rootUser" "OS_PASSWORD" "rootPassword" }}
            - name: {{ $variable }}
              valueFrom:
                secretKeyRef: { name: {{ include "pileus.rootSecret" $ | quote }}, key: {{ $key }} }
            {{- end }}
            {{- range $keys }}
            {{- if .env }}
            - name: {{ quote .env }}
              valueFrom:
                secretKeyRef: { name: {{ .name }}, key: AWS_SECRET_ACCESS_KEY }
            {{- end }}
            {{- end }}
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 512Mi }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: tenants, mountPath: /run/pileus/tenants, readOnly: true }
      volumes:
        - name: tmp
          emptyDir: {}
        - name: tenants
          projected:
            sources:
              - configMap: { name: {{ $name }}-tenants }
              {{- with .Values.apply.existingSecret }}
              - secret: { name: {{ quote . }} }
              {{- end }}
              {{- range $keys }}
              {{- if .file }}
              - secret:
                  name: {{ .name }}
                  items: [{ key: AWS_SECRET_ACCESS_KEY, path: {{ clean .file | quote }} }]
              {{- end }}
              {{- end }}
{{- end }}

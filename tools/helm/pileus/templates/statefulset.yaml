{{- $name := include "pileus.name" . }}
{{- $isCluster := include "pileus.isCluster" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "pileus.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-members
  replicas: {{ .Values.members }}
  # No member is ready before a second one runs.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  {{- if $isCluster }}
  # A new controller is elected before the next member stops.
  minReadySeconds: 20
  {{- end }}
  selector:
    matchLabels: {{- include "pileus.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "pileus.labels" . | nindent 8 }}
      annotations:
        # Changed credentials restart the pods, which apply them.
        checksum/auth: {{ toJson .Values.auth | sha256sum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "pileus.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 60
      {{- if $isCluster }}
      {{- $siblings := dict "matchLabels" (include "pileus.selector" . | fromYaml) }}
      {{- $node := dict "labelSelector" $siblings "topologyKey" "kubernetes.io/hostname" }}
      {{- $zone := dict "labelSelector" $siblings "topologyKey" "topology.kubernetes.io/zone" }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: {{- list $node | toYaml | nindent 12 }}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list $node $zone }}
            - weight: 100
              podAffinityTerm: {{- toYaml . | nindent 16 }}
            {{- end }}
      {{- end }}
      containers:
        - name: pileus
          {{- include "pileus.container" . | nindent 10 }}
          args: [up, --foreground, --only, storage, --host, {{ quote .Values.listenAddress }}]
          env:
            - name: PILEUS_DATA
              value: /data/pileus
            - name: PILEUS_EVERY_START
              value: "yes"
            {{- with .Values.buckets }}
            - name: PILEUS_BUCKETS
              value: {{ join "," . | quote }}
            {{- end }}
            {{- range $variable, $key := dict "ACCESS_KEY" "rootUser" "ADMIN_USER" "rootUser" "SECRET_KEY" "rootPassword" "ADMIN_PASSWORD" "rootPassword" }}
            - name: PILEUS_{{ $variable }}_FILE
              value: /run/pileus/root/{{ $key }}
            {{- end }}
            {{- range $variable, $value := include "pileus.settings" . | fromYaml }}
            - name: {{ $variable }}
              value: {{ quote $value }}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            {{- range $port, $number := include "pileus.ports" . | fromYaml }}
            - { name: {{ $port }}, containerPort: {{ $number }} }
            {{- end }}
            - { name: admin, containerPort: 8089 }
          # After a crash, the device replays its log before anything listens.
          startupProbe:
            httpGet: { path: /health/live, port: admin }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          # It passes without a quorum, which a restart would not bring back.
          livenessProbe:
            httpGet: { path: /health/live, port: admin }
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 9
          readinessProbe:
            httpGet: { path: /health/{{ if $isCluster }}joined{{ else }}serving{{ end }}, port: admin }
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 2
          lifecycle:
            # The Service goes on sending requests for a moment.
            preStop:
              exec: { command: [sleep, "5"] }
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            - { name: root, mountPath: /run/pileus/root, readOnly: true }
            - { name: peers, mountPath: /run/pileus/peers, readOnly: true }
            {{- if .Values.configSecret }}
            - { name: config, mountPath: /run/pileus/config, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: root
          secret:
            secretName: {{ include "pileus.rootSecret" . | quote }}
            items:
              - { key: rootUser, path: rootUser }
              - { key: rootPassword, path: rootPassword }
        - name: peers
          secret:
            secretName: {{ .Values.auth.existingPeerSecret | default (printf "%s-peers" $name) | quote }}
            items:
              - { key: peerSecret, path: peerSecret }
        {{- with .Values.configSecret }}
        - name: config
          secret: { secretName: {{ quote . }} }
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    # It cannot be changed, so its labels have no version.
    - metadata:
        name: data
        labels: {{- include "pileus.selector" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}

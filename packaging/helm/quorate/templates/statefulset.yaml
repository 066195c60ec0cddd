{{- $hasStandby := gt (int .Values.replicas) 1 -}}
{{- $scheme := include "quorate.scheme" . | upper -}}
{{- /* Quorate reloads these sections by itself. Only the others need a new pod. */ -}}
{{- $readAtStart := omit (fromToml .Values.config) "approvals" "backup" "clusters" "hosts" "notify" "polling" "snapshots" "storage" -}}
{{- $added := get (include "quorate.files" . | fromYaml) "chart.toml" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "quorate.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "quorate.name" . }}-instances
  # A standby is never ready. OrderedReady, a rolling update and a PodDisruptionBudget would wait for it forever.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ ternary "OnDelete" "RollingUpdate" $hasStandby }}
  selector:
    matchLabels: {{- include "quorate.serverLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "quorate.serverLabels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        checksum/config: {{ list $readAtStart $added | toJson | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "quorate.pod" . | nindent 6 }}
      serviceAccountName: {{ include "quorate.name" . }}
      automountServiceAccountToken: {{ .Values.serviceAccount.automountToken }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- if .Values.affinity }}
      affinity: {{ toJson .Values.affinity }}
      {{- else }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "quorate.serverLabels" . | nindent 18 }}
      {{- end }}
      containers:
        - name: quorate
          {{- include "quorate.image" . | nindent 10 }}
          args: [serve, --config, /etc/quorate/quorate.toml, --log-format, {{ .Values.logFormat }}]
          env: {{- include "quorate.env" . | nindent 12 }}
          ports:
            - name: web
              containerPort: 7878
          startupProbe:
            httpGet: {path: /healthz, port: web, scheme: {{ $scheme }}}
            {{- toYaml .Values.startupProbe | nindent 12 }}
          # Not /readyz: neither a standby nor an instance without its database must be restarted.
          livenessProbe:
            httpGet: {path: /healthz, port: web, scheme: {{ $scheme }}}
            {{- toYaml .Values.livenessProbe | nindent 12 }}
          readinessProbe:
            httpGet: {path: /readyz, port: web, scheme: {{ $scheme }}}
            {{- merge dict .Values.readinessProbe (dict "periodSeconds" (ternary 1 5 $hasStandby)) | toYaml | nindent 12 }}
          resources: {{ toJson .Values.resources }}
          securityContext: {{ toJson .Values.securityContext }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - name: data
              mountPath: /var/lib/quorate
            {{- include "quorate.mounts" .Values.secrets | nindent 12 }}
            {{- if .Values.signingKey.secretName }}
            - name: signing-key
              mountPath: /var/lib/quorate/audit.key
              subPath: audit.key
              readOnly: true
            {{- end }}
            {{- if .Values.database.secretName }}
            - name: database
              mountPath: /run/quorate/database
              readOnly: true
            {{- end }}
            {{- if .Values.tls.secretName }}
            - name: tls
              mountPath: /run/quorate/tls
              readOnly: true
            {{- end }}
            {{- if .Values.serviceAccount.tokensFor }}
            - name: tokens
              mountPath: /run/quorate/tokens
              readOnly: true
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- include "quorate.configVolume" (include "quorate.name" .) | nindent 8 }}
        {{- if not .Values.persistence.enabled }}
        - name: data
          emptyDir: {}
        {{- end }}
        {{- range $index, $name := .Values.secrets }}
        {{- include "quorate.secretVolume" (dict "volume" (print "secret-" $index) "secretName" $name) | nindent 8 }}
        {{- end }}
        {{- if .Values.signingKey.secretName }}
        {{- include "quorate.secretVolume" (merge (dict "volume" "signing-key" "path" "audit.key") .Values.signingKey) | nindent 8 }}
        {{- end }}
        {{- if .Values.database.secretName }}
        {{- include "quorate.secretVolume" (merge (dict "volume" "database" "path" "url") .Values.database) | nindent 8 }}
        {{- end }}
        {{- with .Values.tls.secretName }}
        {{- include "quorate.secretVolume" (dict "volume" "tls" "secretName" .) | nindent 8 }}
        {{- end }}
        {{- with .Values.serviceAccount.tokensFor }}
        - name: tokens
          projected:
            sources:
              {{- range . }}
              - serviceAccountToken: {audience: "quorate-{{ . }}", path: {{ quote . }}}
              {{- end }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
  {{- end }}

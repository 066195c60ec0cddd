{{- $restore := .Values.restore -}}
{{- if $restore.backup -}}
{{- $secrets := concat .Values.secrets $restore.secrets | uniq -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "quorate.name" . }}-restore
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        {{- include "quorate.releaseLabels" . | nindent 8 }}
        app.kubernetes.io/component: restore
    spec:
      {{- include "quorate.pod" . | nindent 6 }}
      serviceAccountName: {{ include "quorate.name" . }}
      restartPolicy: Never
      containers:
        - name: restore
          {{- include "quorate.image" . | nindent 10 }}
          args:
            - restore
            - {{ quote $restore.backup }}
            - --config
            - /etc/quorate/quorate.toml
            - --storage
            - {{ quote $restore.storage }}
            {{- range $restore.publicKeys }}
            - --key
            - {{ quote . }}
            {{- end }}
            {{- range $restore.options }}
            - {{ quote . }}
            {{- end }}
          env: {{- include "quorate.env" . | nindent 12 }}
          resources: {{ toJson .Values.resources }}
          securityContext: {{ toJson .Values.securityContext }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - name: data
              mountPath: /var/lib/quorate
            {{- include "quorate.mounts" $secrets | nindent 12 }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-{{ include "quorate.name" . }}-0
        {{- include "quorate.configVolume" (include "quorate.name" .) | nindent 8 }}
        {{- range $index, $name := $secrets }}
        {{- include "quorate.secretVolume" (dict "volume" (print "secret-" $index) "secretName" $name) | nindent 8 }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}

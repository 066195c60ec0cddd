{{- /* Fails `helm upgrade` before it changes anything, if the new image would not start with the new configuration. */ -}}
{{- $name := printf "%s-check" (include "quorate.name" .) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data: {{- include "quorate.files" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # Without its image or a Secret, the pod would wait forever.
  activeDeadlineSeconds: 600
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        {{- include "quorate.releaseLabels" . | nindent 8 }}
        app.kubernetes.io/component: check
    spec:
      {{- include "quorate.pod" . | nindent 6 }}
      {{- /* A tool that only renders the chart may also run this hook before the account exists. */}}
      {{- if .Release.IsUpgrade }}
      serviceAccountName: {{ include "quorate.name" . }}
      {{- end }}
      automountServiceAccountToken: false
      restartPolicy: Never
      containers:
        - name: check
          {{- include "quorate.image" . | nindent 10 }}
          args: [check, --offline, --config, /etc/quorate/quorate.toml]
          env: {{- include "quorate.env" . | nindent 12 }}
          resources: {{ toJson .Values.resources }}
          securityContext: {{ toJson .Values.securityContext }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            {{- include "quorate.mounts" .Values.secrets | nindent 12 }}
            {{- if .Values.tls.secretName }}
            - name: tls
              mountPath: /run/quorate/tls
              readOnly: true
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- include "quorate.configVolume" $name | nindent 8 }}
        {{- range $index, $secret := .Values.secrets }}
        {{- include "quorate.secretVolume" (dict "volume" (print "secret-" $index) "secretName" $secret) | nindent 8 }}
        {{- end }}
        {{- with .Values.tls.secretName }}
        {{- include "quorate.secretVolume" (dict "volume" "tls" "secretName" .) | nindent 8 }}
        {{- end }}
        {{- /* The running pod may hold a claim on another node. */}}
        {{- range .Values.extraVolumes }}
        - {{ ternary (dict "name" .name "emptyDir" dict) . (hasKey . "persistentVolumeClaim") | toJson }}
        {{- end }}

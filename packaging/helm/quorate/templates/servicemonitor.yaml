{{- $monitor := .Values.serviceMonitor -}}
{{- if $monitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "quorate.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "quorate.labels" . | fromYaml) $monitor.labels | toYaml | nindent 4 }}
spec:
  # The alert rules expect the job quorate.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "quorate.releaseLabels" . | nindent 6 }}
      app.kubernetes.io/component: metrics
  endpoints:
    - port: web
      scheme: {{ include "quorate.scheme" . }}
      authorization:
        credentials: {name: {{ quote $monitor.token.secretName }}, key: {{ quote $monitor.token.key }}}
      {{- if .Values.tls.secretName }}
      tlsConfig:
        serverName: {{ include "quorate.name" . }}.{{ .Release.Namespace }}.svc
        {{- if .Values.tls.caKey }}
        ca:
          secret: {name: {{ quote .Values.tls.secretName }}, key: {{ quote .Values.tls.caKey }}}
        {{- end }}
      {{- end }}
{{- end }}

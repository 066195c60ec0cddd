{{- include "quorate.check" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
data:
  quorate.toml: {{ quote .Values.config }}
  chart.toml: |
    [server]
    data_dir = "/var/lib/quorate"
    {{- with .Values.externalUrl }}
    external_url = {{ quote . }}
    {{- end }}
    {{- if .Values.tls.secretName }}

    [server.tls]
    cert_file = "/run/quorate/tls/tls.crt"
    key_file = "/run/quorate/tls/tls.key"
    {{- end }}
    {{- if .Values.database.secretName }}

    [database]
    url_file = "/run/quorate/database/url"
    {{- end }}

{{- include "quorate.check" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
data: {{- include "quorate.files" . | nindent 2 }}

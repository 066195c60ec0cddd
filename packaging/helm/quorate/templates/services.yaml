# Only the active instance is ready, so this Service leads to it.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "quorate.serverLabels" . | nindent 4 }}
  ports:
    - name: {{ include "quorate.scheme" . }}
      port: {{ .Values.service.port }}
      targetPort: web
---
# Every instance, ready or not, for metrics.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.name" . }}-instances
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "quorate.labels" . | nindent 4 }}
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "quorate.serverLabels" . | nindent 4 }}
  ports:
    - name: web
      port: 7878
      targetPort: web

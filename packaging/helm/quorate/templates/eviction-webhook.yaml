{{- $webhook := .Values.evictionWebhook -}}
{{- if $webhook.enabled -}}
{{- $isQuorate := printf "request.namespace == '%s' && request.name.matches('^%s-[0-9]+$')" .Release.Namespace (include "quorate.name" .) -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ include "quorate.name" . }}.{{ .Release.Namespace }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  {{- with $webhook.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
webhooks:
  - name: eviction.{{ include "quorate.name" . }}.{{ .Release.Namespace }}.svc
    {{- include "quorate.webhook" . | nindent 4 }}
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: In, values: {{ toJson $webhook.namespaces }}}
    # Otherwise a Quorate that is down could not be moved to another node. An objectSelector would see the labels
    # of the eviction, not those of the pod.
    matchConditions:
      - name: not-quorate
        expression: "!({{ $isQuorate }})"
    failurePolicy: {{ $webhook.failurePolicy }}
  # A running Quorate delays its own eviction, so that members are evicted first.
  - name: own-eviction.{{ include "quorate.name" . }}.{{ .Release.Namespace }}.svc
    {{- include "quorate.webhook" . | nindent 4 }}
    matchConditions:
      - name: quorate
        expression: {{ quote $isQuorate }}
    failurePolicy: Ignore
{{- end }}

{{- $webhook := .Values.evictionWebhook -}}
{{- if $webhook.enabled -}}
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
    clientConfig:
      {{- if .Values.tls.secretName }}
      service:
        name: {{ include "quorate.name" . }}
        namespace: {{ .Release.Namespace | quote }}
        port: {{ .Values.service.port }}
        path: /api/v1/kubernetes/eviction
      {{- else }}
      url: {{ trimSuffix "/" .Values.externalUrl }}/api/v1/kubernetes/eviction
      {{- end }}
      {{- with $webhook.caBundle }}
      caBundle: {{ b64enc . }}
      {{- end }}
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods/eviction]
        scope: Namespaced
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: In, values: {{ toJson $webhook.namespaces }}}
    # Otherwise a Quorate that is down could not be moved to another node. An objectSelector would see the labels
    # of the eviction, not those of the pod.
    matchConditions:
      - name: not-quorate
        expression: >-
          request.namespace != '{{ .Release.Namespace }}' ||
          !request.name.matches('^{{ include "quorate.name" . }}-[0-9]+$')
    failurePolicy: {{ $webhook.failurePolicy }}
    admissionReviewVersions: [v1]
    # An allowed eviction starts a maintenance.
    sideEffects: NoneOnDryRun
    timeoutSeconds: 10
{{- end }}

{{/* Short enough for the suffixes of all objects and their pods. */}}
{{- define "quorate.name" -}}
{{- $name := ternary .Release.Name (printf "%s-quorate" .Release.Name) (contains "quorate" .Release.Name) -}}
{{- include "quorate.shortened" $name -}}
{{- end }}

{{/* Kubernetes allows 52 characters for a StatefulSet or a CronJob. The hash keeps cut names apart. */}}
{{- define "quorate.shortened" -}}
{{- $name := regexReplaceAll "[^a-z0-9]+" (lower .) "-" | trimAll "-" -}}
{{- if and (eq $name .) (le (len $name) 52) -}}
{{- $name -}}
{{- else -}}
{{- printf "%s-%s" (trunc 43 $name | trimSuffix "-") (sha256sum . | trunc 8) -}}
{{- end -}}
{{- end }}

{{- define "quorate.releaseLabels" -}}
app.kubernetes.io/name: quorate
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "quorate.serverLabels" -}}
{{ include "quorate.releaseLabels" . }}
app.kubernetes.io/component: server
{{- end }}

{{- define "quorate.labels" -}}
{{ include "quorate.releaseLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{- define "quorate.scheme" -}}
{{ if .Values.tls.secretName }}https{{ else }}http{{ end }}
{{- end }}

{{- define "quorate.serviceAddress" -}}
{{ include "quorate.name" . }}.{{ .Release.Namespace }}.svc:{{ .Values.service.port }}
{{- end }}

{{- define "quorate.image" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{- define "quorate.files" -}}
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
{{- end }}

{{- define "quorate.env" -}}
# The image sets this variable, which would override a key in a file.
- name: QUORATE_SERVER__LISTEN
  value: "{{ .Values.listenAddress }}:7878"
# Not an emptyDir, because `kubectl drain` refuses to evict a pod that has one.
- name: TMPDIR
  value: /var/lib/quorate
# With these two, Quorate gives advice for Helm and kubectl, and recognizes its own eviction.
- name: QUORATE_NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
- name: QUORATE_POD
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* What all pods have in common. */}}
{{- define "quorate.pod" -}}
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The configuration, and the Secrets with these names. */}}
{{- define "quorate.mounts" -}}
- name: config
  mountPath: /etc/quorate
  readOnly: true
{{- range $index, $name := . }}
- name: secret-{{ $index }}
  mountPath: /run/secrets/{{ $name }}
  readOnly: true
{{- end }}
{{- end }}

{{/* The ConfigMap with this name. */}}
{{- define "quorate.configVolume" -}}
- name: config
  configMap:
    name: {{ . }}
    items:
      - {key: quorate.toml, path: quorate.toml}
      - {key: chart.toml, path: quorate.d/chart.toml}
{{- end }}

{{/* Root owns the files of a Secret, so Quorate reads them through fsGroup. 288 is the mode 0440. */}}
{{- define "quorate.secretVolume" -}}
- name: {{ .volume }}
  secret:
    secretName: {{ quote .secretName }}
    defaultMode: 288
    {{- if .key }}
    items:
      - {key: {{ quote .key }}, path: {{ .path }}}
    {{- end }}
{{- end }}

{{/* What both eviction webhooks have in common. */}}
{{- define "quorate.webhook" -}}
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
  {{- with .Values.evictionWebhook.caBundle }}
  caBundle: {{ b64enc . }}
  {{- end }}
rules:
  - apiGroups: [""]
    apiVersions: [v1]
    operations: [CREATE]
    resources: [pods/eviction]
    scope: Namespaced
admissionReviewVersions: [v1]
# An allowed eviction starts a maintenance.
sideEffects: NoneOnDryRun
timeoutSeconds: 10
{{- end }}

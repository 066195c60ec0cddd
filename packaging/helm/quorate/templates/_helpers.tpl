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

{{/* What the pods of the server and of restore tests have in common. */}}
{{- define "quorate.pod" -}}
serviceAccountName: {{ include "quorate.name" . }}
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

{{- define "quorate.configVolume" -}}
- name: config
  configMap:
    name: {{ include "quorate.name" . }}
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

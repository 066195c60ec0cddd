{{- $all := .Values.restoreTests -}}
{{- $hasAuthority := and .Values.tls.secretName .Values.tls.caKey -}}
{{- range $all.tests }}
{{- $volumes := .volumes | default list }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "quorate.shortened" (printf "%s-restore-test-%s" (include "quorate.name" $) .cluster) }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "quorate.labels" $ | nindent 4 }}
spec:
  schedule: {{ .schedule | default "0 3 * * *" | quote }}
  timeZone: {{ quote $all.timeZone }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A failed test is a result, and has been reported.
      backoffLimit: 0
      activeDeadlineSeconds: 21600
      template:
        metadata:
          labels:
            {{- include "quorate.releaseLabels" $ | nindent 12 }}
            app.kubernetes.io/component: restore-test
        spec:
          {{- include "quorate.pod" $ | nindent 10 }}
          serviceAccountName: {{ include "quorate.name" $ }}
          restartPolicy: Never
          {{- if $volumes }}
          # Most volumes can be mounted on only one node.
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels: {{- include "quorate.serverLabels" $ | nindent 22 }}
          {{- end }}
          containers:
            - name: restore-test
              image: {{ quote .image }}
              imagePullPolicy: {{ $.Values.image.pullPolicy }}
              command: [/usr/bin/quorate]
              args:
                - snapshot
                - test
                - latest
                - --config
                - /etc/quorate/quorate.toml
                - --cluster
                - {{ quote .cluster }}
                - --program
                - {{ quote .program }}
                {{- range $all.publicKeys }}
                - --key
                - {{ quote . }}
                {{- end }}
                {{- range .options }}
                - {{ quote . }}
                {{- end }}
              env:
                - name: QUORATE_URL
                  value: {{ include "quorate.scheme" $ }}://{{ include "quorate.serviceAddress" $ }}/
                - name: QUORATE_TOKEN
                  valueFrom:
                    secretKeyRef: {name: {{ quote $all.token.secretName }}, key: {{ quote $all.token.key }}}
                {{- if $hasAuthority }}
                - name: QUORATE_CA_FILE
                  value: /run/quorate/authority/ca.crt
                {{- end }}
              resources: {{ toJson $all.resources }}
              securityContext: {{ toJson $.Values.securityContext }}
              terminationMessagePolicy: FallbackToLogsOnError
              volumeMounts:
                - name: tmp
                  mountPath: /tmp
                {{- include "quorate.mounts" .secrets | nindent 16 }}
                {{- range $.Values.extraVolumeMounts }}
                {{- if has .name $volumes }}
                - {{ merge (dict "readOnly" true) . | toJson }}
                {{- end }}
                {{- end }}
                {{- if $hasAuthority }}
                - name: authority
                  mountPath: /run/quorate/authority
                  readOnly: true
                {{- end }}
          volumes:
            {{- include "quorate.configVolume" (include "quorate.name" $) | nindent 12 }}
            - name: tmp
              emptyDir:
                sizeLimit: {{ $all.workSize }}
            {{- range $.Values.extraVolumes }}
            {{- if has .name $volumes }}
            - {{ toJson . }}
            {{- end }}
            {{- end }}
            {{- range $index, $name := .secrets }}
            {{- include "quorate.secretVolume" (dict "volume" (print "secret-" $index) "secretName" $name) | nindent 12 }}
            {{- end }}
            {{- if $hasAuthority }}
            {{- include "quorate.secretVolume" (dict "volume" "authority" "secretName" $.Values.tls.secretName "key" $.Values.tls.caKey "path" "ca.crt") | nindent 12 }}
            {{- end }}
{{- end }}

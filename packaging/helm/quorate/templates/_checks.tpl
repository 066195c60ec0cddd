{{/* Rejects values with which the pods would not start, or would lose data. values.schema.json checks the types. */}}
{{- define "quorate.check" -}}
{{- with .Values -}}

{{- if not .image.repository -}}
{{- fail "image.repository is missing. Push Quorate's image to your registry, and set its repository." -}}
{{- end -}}
{{- if and (gt (int .replicas) 1) (not .database.secretName) -}}
{{- fail "Two instances need PostgreSQL, because they cannot share SQLite. Set database.secretName, or replicas: 1." -}}
{{- end -}}
{{- if and .database.secretName (not .signingKey.secretName) -}}
{{- fail "PostgreSQL needs signingKey.secretName, because the key of the audit log is not in the database. Create the key with `quorate audit key generate`, and put it into a Secret." -}}
{{- end -}}
{{- if and .signingKey.secretName (not .database.secretName) -}}
{{- fail "signingKey is only for PostgreSQL: with SQLite, a key without a log looks like a deleted log. Remove it; Quorate creates the key on its volume." -}}
{{- end -}}
{{- if not (or .persistence.enabled .database.secretName) -}}
{{- fail "SQLite needs a volume: each new pod would lose all accounts and the audit log. Set persistence.enabled, or database.secretName." -}}
{{- end -}}
{{- if and .ingress.enabled (not .externalUrl) -}}
{{- fail "The ingress needs externalUrl. Set it to the URL that browsers use." -}}
{{- end -}}

{{- $config := fromToml .config -}}
{{- with $config.Error -}}
{{- fail (printf "config is not valid TOML: %s" .) -}}
{{- end -}}
{{- range $key, $value := dict "server.listen" "listenAddress" "server.data_dir" "persistence" "server.external_url" "externalUrl" "server.tls.cert_file" "tls" "server.tls.key_file" "tls" "database.url_file" "database" -}}
{{- $found := $config -}}
{{- range splitList "." $key -}}
{{- $found = get (ternary $found dict (kindIs "map" $found)) . -}}
{{- end -}}
{{- if $found -}}
{{- fail (printf "The chart sets %s. Remove it from config, and use the value %s." $key $value) -}}
{{- end -}}
{{- end -}}

{{- if .evictionWebhook.enabled -}}
{{- if not .evictionWebhook.namespaces -}}
{{- fail "evictionWebhook.namespaces is empty. List the namespaces with pods of members." -}}
{{- end -}}
{{- if not (or .tls.secretName (hasPrefix "https://" .externalUrl)) -}}
{{- fail "The API server calls webhooks only with TLS. Set tls.secretName, or an externalUrl with https." -}}
{{- end -}}
{{- end -}}

{{- if and .networkPolicy.enabled (not .networkPolicy.from) (or .evictionWebhook.enabled .ingress.enabled .serviceMonitor.enabled) -}}
{{- fail "networkPolicy.from is empty. List those that call Quorate: the API servers, the ingress controller, Prometheus." -}}
{{- end -}}
{{- if and .serviceMonitor.enabled (not .serviceMonitor.token.secretName) -}}
{{- fail "serviceMonitor.token.secretName is missing, so Prometheus would get no metrics of clusters. Put a token of the role viewer into a Secret." -}}
{{- end -}}

{{- if .restore.backup -}}
{{- if .database.secretName -}}
{{- fail "restore is only for SQLite. Restore PostgreSQL with pg_restore." -}}
{{- end -}}
{{- if gt (int .replicas) 0 -}}
{{- fail "Quorate must not run during a restore. Set replicas: 0, or clear restore.backup if the restore is done." -}}
{{- end -}}
{{- if not (and .restore.storage .restore.publicKeys) -}}
{{- fail "A restore needs restore.storage, and the lines of `quorate audit key list` in restore.publicKeys." -}}
{{- end -}}
{{- end -}}

{{- if .restoreTests.tests -}}
{{- if not $config.storage -}}
{{- fail "Restore tests cannot read Quorate's volume. Add a [[storage]] block to config, and store the snapshots there." -}}
{{- end -}}
{{- if not .restoreTests.publicKeys -}}
{{- fail "restoreTests.publicKeys is empty, so a test would start any file in the storage. Add the lines of `quorate audit key list`." -}}
{{- end -}}
{{- if not .restoreTests.token.secretName -}}
{{- fail "restoreTests.token.secretName is missing, so Quorate would not notice a failed test. Put a token of the role maintainer into a Secret." -}}
{{- end -}}
{{- end -}}

{{- end -}}
{{- end }}

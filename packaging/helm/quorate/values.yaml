# docs/reference/helm-chart.md explains the setups. No value is a secret: the chart only refers to Secrets that you create.

image:
  # The repository to which you have pushed Quorate's image. The default works only on nodes that have loaded it.
  repository: quorate
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets with credentials for the registry.
  pullSecrets: []

# 1, or 2 for an active instance and a standby. 2 needs database and signingKey. 0 stops Quorate.
# With 2, `helm upgrade` does not replace the pods: delete them if a reload of `config` is not enough.
replicas: 1

# The URL that browsers use. Default: that of `kubectl port-forward`, on port 7878.
externalUrl: ""

# The content of quorate.toml; `quorate serve --print-config` lists the keys. The chart sets server.listen,
# server.data_dir, server.external_url, server.tls.cert_file, server.tls.key_file and [database].
# Quorate reloads it about a minute after `helm upgrade`.
config: ""

# Names of Secrets with the files that `config` names. The key KEY of the Secret NAME is /run/secrets/NAME/KEY.
secrets: []

# The Secret with the URL of PostgreSQL. Without it, Quorate uses SQLite on the volume.
database:
  secretName: ""
  key: url

# The Secret with the file from `quorate audit key generate`. Only with PostgreSQL, and required there. With SQLite,
# Quorate creates the key on the volume.
signingKey:
  secretName: ""
  key: audit.key

# A Secret of the type kubernetes.io/tls. With it, the pods serve HTTPS. The eviction webhook, restore tests and
# the ServiceMonitor need a certificate that is valid for SERVICE.NAMESPACE.svc.
tls:
  secretName: ""
  # The key in that Secret with a private certificate authority, such as ca.crt, for restore tests and the ServiceMonitor.
  caKey: ""

# A volume for the data directory of each instance. Kubernetes cannot change these values after the installation.
persistence:
  # false needs PostgreSQL. Then only an external copy of the audit log reliably reveals a restored database.
  enabled: true
  size: 20Gi
  # Default: the cluster's default class. SQLite needs a block device, not a network file system.
  storageClassName: ""

# The address of the listener in the pod. Use "[::]" in a cluster with IPv6.
listenAddress: 0.0.0.0

# text or json.
logFormat: text

# It leads to the active instance.
service:
  type: ClusterIP
  port: 7878
  annotations: {}

# For the host and the path of externalUrl.
ingress:
  enabled: false
  className: ""
  annotations: {}
  # The Secret with the certificate that the ingress controller serves.
  tlsSecretName: ""

# Makes `kubectl drain` wait until the member in a pod may stop. The API servers need a token first. They call the
# Service if tls.secretName is set, and otherwise externalUrl.
evictionWebhook:
  enabled: false
  # Required. The namespaces with pods of members. Never that of Quorate's PostgreSQL.
  namespaces: []
  # While no instance is ready, Fail refuses all evictions in these namespaces, and Ignore allows them unchecked.
  # Quorate's own pods can always be evicted, the active one after a minute.
  failurePolicy: Fail
  # A private certificate authority, in PEM format.
  caBundle: ""
  # For example cert-manager.io/inject-ca-from, instead of caBundle.
  annotations: {}

# For the Prometheus operator. It scrapes all instances, as the job quorate.
serviceMonitor:
  enabled: false
  # Required. The Secret with a token of the role viewer.
  token:
    secretName: ""
    key: token
  # Those by which your Prometheus selects ServiceMonitors.
  labels: {}

# Limits who can connect to Quorate. `kubectl port-forward`, probes and restore tests always can.
networkPolicy:
  enabled: false
  # As in a NetworkPolicy: the ingress controller, Prometheus, and for the eviction webhook the API servers.
  from: []

# A Job that restores Quorate's own data onto its volume. It needs replicas: 0.
restore:
  # The name of the backup, or latest. Empty: no Job.
  backup: ""
  # The name of its [[storage]] in `config`.
  storage: ""
  # The lines of `quorate audit key list`: one of these keys must have signed the backup.
  publicKeys: []
  # In addition to `secrets` above, such as the one with the key that decrypts the backup.
  secrets: []
  # More options of `quorate restore`, such as [--identity, /run/secrets/backup-identity/key].
  options: []

# CronJobs that test the latest snapshot in a [[storage]] of `config`.
restoreTests:
  # Required with tests. The lines of `quorate audit key list`: a test accepts only snapshots that they have signed.
  publicKeys: []
  # Required with tests. The Secret with a token of the role maintainer, which reports the results.
  token:
    secretName: ""
    key: token
  # One for each cluster.
  tests: []
  # - cluster: vault-eu
  #   # An image with /usr/bin/quorate and the program, in the version that the cluster runs.
  #   image: registry.example.com/quorate-bao:0.1.0
  #   program: /usr/bin/bao
  #   # Default: "0 3 * * *".
  #   schedule: "30 4 * * *"
  #   # Mounted like `secrets` above. A test gets only these: the keys of the storage, and of the snapshots.
  #   secrets: [backups, snapshot-identity]
  #   # Names of extraVolumes with a storage. The test then runs on the node of Quorate.
  #   volumes: [backups]
  #   # More options of `quorate snapshot test`.
  #   options: [--identity, /run/secrets/snapshot-identity/key]
  timeZone: Etc/UTC
  # Room for a snapshot and its restored data.
  workSize: 20Gi
  resources:
    requests:
      cpu: 100m
      memory: 256Mi

serviceAccount:
  # For example the role that may use a storage. Restore tests use the same account.
  annotations: {}
  # The clusters that use the login method kubernetes. Each gets a token with the audience quorate-NAME, in the file
  # /run/quorate/tokens/NAME.
  tokensFor: []
  # Quorate needs no token for the API server, and its account has no rights there.
  automountToken: false

# Timings of the probes. The readiness probe runs every 5 s, and with a standby every second: its period adds to
# the time of a failover.
readinessProbe:
  timeoutSeconds: 3
  failureThreshold: 2
# An instance does not respond while it takes over. Allow for the time that an upgrade needs to convert the data.
livenessProbe:
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 12
startupProbe:
  periodSeconds: 1
  timeoutSeconds: 5
  failureThreshold: 600

resources:
  requests:
    cpu: 50m
    memory: 128Mi

# Both meet the Pod Security Standard "restricted", and also apply to all Jobs.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  # Otherwise each start makes Quorate's private files readable for the group.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# Default: two instances never share a node.
affinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

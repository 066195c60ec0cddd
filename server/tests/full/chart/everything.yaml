# What the page's examples leave at the default, on top of values.yaml and standby.yaml.
image: {tag: 0.1.0-1, pullPolicy: Always, pullSecrets: [registry]}
externalUrl: https://tools.example.com:8443/quorate/
secrets: [openbao, with.dots]
database: {key: uri}
tls: {secretName: quorate-tls, caKey: ca.crt}
persistence: {size: 1Gi, storageClassName: fast}
listenAddress: "[::]"
logFormat: json
service: {type: LoadBalancer, port: 443, annotations: {example.com/internal: "true"}}
ingress: {className: traefik, annotations: {example.com/backend: https}}
evictionWebhook:
  enabled: true
  namespaces: [openbao, etcd]
  failurePolicy: Ignore
  caBundle: not checked before the first call
  annotations: {example.com/owner: platform}
networkPolicy: {enabled: true, from: [{ipBlock: {cidr: 10.0.0.0/24}}]}
restoreTests:
  publicKeys: [first, second]
  token: {secretName: reports, key: maintainer}
  timeZone: Europe/Berlin
  tests:
    - {cluster: openbao, image: bao, program: bao, secrets: [backups, age], options: [--json], schedule: "@weekly"}
    - {cluster: A_very_long_name_of_a_cluster_that_differs_at_its_end_1, image: etcd, program: etcd}
    - {cluster: A_very_long_name_of_a_cluster_that_differs_at_its_end_2, image: etcd, program: etcd}
serviceAccount: {tokensFor: [prod, test], automountToken: true, annotations: {example.com/role: backups}}
readinessProbe: {periodSeconds: 2}
resources: {limits: {memory: 1Gi}}
affinity:
  nodeAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - {weight: 1, preference: {matchExpressions: [{key: tools, operator: Exists}]}}
nodeSelector: {kubernetes.io/arch: amd64}
tolerations: [{key: tools, operator: Exists}]
priorityClassName: system-cluster-critical
podAnnotations: {example.com/owner: platform}
podLabels: {team: platform}
extraEnv: [{name: AWS_REGION, value: eu-central-1}]
extraVolumes: [{name: reports, persistentVolumeClaim: {claimName: reports}}]
extraVolumeMounts: [{name: reports, mountPath: /mnt/reports}]

# In place of the file that the page builds step by step, which needs real pods.
image:
  repository: registry.example.com/quorate
externalUrl: https://quorate.example.com/
ingress:
  enabled: true
  tlsSecretName: quorate-ingress
secrets: [openbao]
config: |
  [[clusters]]
  name = "openbao"
  kind = "openbao"
  seeds = ["https://openbao-0.openbao-internal.openbao.svc.cluster.local:8200"]
  token_file = "/run/secrets/openbao/token"

  [[storage]]
  name = "backups"
  url = "s3://raft-backups/quorate"

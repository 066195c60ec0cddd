# Values of Quorate's chart, for the release openbao of OpenBao's chart in the namespace openbao.
secrets: [quorate-openbao]
config: |
  [[clusters]]
  name = "openbao"
  kind = "openbao"
  seeds = [
    "http://openbao-0.openbao-internal.openbao.svc.cluster.local:8200",
    "http://openbao-1.openbao-internal.openbao.svc.cluster.local:8200",
    "http://openbao-2.openbao-internal.openbao.svc.cluster.local:8200",
  ]
  api_address_pattern = "http://{host}.openbao.svc.cluster.local:8200"
  join_allowed = ["http://*.openbao-internal.openbao.svc.cluster.local:8200"]
  token_file = "/run/secrets/quorate-openbao/token"

  [clusters.hosts]
  deployment = "statefulset"
  namespace = "openbao"
  statefulset = "openbao"

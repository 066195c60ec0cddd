# bao or vault.
program: bao
# false: the defaults of those charts, which are a Shamir seal, random IDs and plain HTTP.
# true: TLS for DNS names, auto-unseal, retry_join, and the names of the pods as IDs.
automatic: false

# These have the same names in those charts.
server:
  image:
    tag: bao
  ha:
    replicas: 3
  updateStrategyType: OnDelete
  persistentVolumeClaimRetentionPolicy:
    whenScaled: Retain

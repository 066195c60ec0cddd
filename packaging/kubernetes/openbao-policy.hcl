path "sys/storage/raft/configuration"           { capabilities = ["read"] }
path "sys/storage/raft/autopilot/state"         { capabilities = ["read"] }
path "sys/storage/raft/autopilot/configuration" { capabilities = ["read"] }
path "sys/ha-status"                            { capabilities = ["read"] }
path "sys/metrics"                              { capabilities = ["read"] }

# For changes. Without these lines, the buttons are disabled.
path "sys/storage/raft/snapshot"                { capabilities = ["read"] }
path "sys/storage/raft/promote"                 { capabilities = ["update"] }
path "sys/storage/raft/demote"                  { capabilities = ["update"] }
path "sys/storage/raft/remove-peer"             { capabilities = ["update"] }
path "sys/step-down"                            { capabilities = ["update", "sudo"] }
path "identity/entity/name/quorate-lock"        { capabilities = ["create", "read", "update", "delete"] }

module unpublished.invalid/quorate/server/test-support/programs/raftadmin-node

go 1.25

require (
	github.com/Jille/raftadmin v1.2.1
	github.com/hashicorp/go-hclog v1.6.2
	github.com/hashicorp/raft v1.7.3
	github.com/hashicorp/raft-boltdb/v2 v2.3.1
	google.golang.org/grpc v1.67.3
	google.golang.org/protobuf v1.35.2
)

require (
	github.com/armon/go-metrics v0.4.1 // indirect
	github.com/boltdb/bolt v1.3.1 // indirect
	github.com/fatih/color v1.15.0 // indirect
	github.com/golang/protobuf v1.5.3 // indirect
	github.com/hashicorp/go-immutable-radix v1.3.1 // indirect
	github.com/hashicorp/go-metrics v0.5.4 // indirect
	github.com/hashicorp/go-msgpack/v2 v2.1.2 // indirect
	github.com/hashicorp/golang-lru v1.0.2 // indirect
	github.com/mattn/go-colorable v0.1.13 // indirect
	github.com/mattn/go-isatty v0.0.19 // indirect
	go.etcd.io/bbolt v1.3.5 // indirect
	golang.org/x/net v0.28.0 // indirect
	golang.org/x/sys v0.28.0 // indirect
	golang.org/x/text v0.17.0 // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20240814211410-ddb44dafa142 // indirect
)

// On its own line, so that the order of the others does not depend on the address.
require unpublished.invalid/quorate/agents/hashicorp-raft v0.0.0

replace (
	unpublished.invalid/quorate/agents/go => ../../../../agents/go
	unpublished.invalid/quorate/agents/hashicorp-raft => ../../../../agents/hashicorp-raft
)

package protocol_test

import (
	"log"
	"net/http"

	"unpublished.invalid/quorate/agents/go/protocol"
)

// Serves the agent protocol for a Raft library. The package comment describes how the adapter updates
// the table.
func Example() {
	var node protocol.Node
	var readSecret, changeSecret string
	mux := http.NewServeMux()

	table := protocol.NewGroupTable()
	server, err := protocol.NewServer(node, table, protocol.Options{
		ReadTokens:   []protocol.Token{protocol.NewToken(readSecret)},
		ChangeTokens: []protocol.Token{protocol.NewToken(changeSecret)},
	})
	if err != nil {
		log.Fatal(err)
	}
	mux.Handle(protocol.Base+"/", server.Handler())
	stop, address, err := server.Listen("127.0.0.1:0", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer stop()
	log.Print(address)
}

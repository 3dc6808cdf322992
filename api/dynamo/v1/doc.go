// Package dynamov1 has the generated code of kv.proto, the protocol between clients and nodes.
//
// docs/grpc-api.md describes the protocol. `make generate` generates the code again. The code of peer.proto,
// the protocol between nodes, is internal.
package dynamov1

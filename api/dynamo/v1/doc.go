// Package dynamov1 has the generated code of version 1 of the protocols.
//
// kv.proto is the protocol between clients and nodes; docs/grpc-api.md describes it.
// peer.proto is the protocol between nodes. Only package internal/net/transport/wire should
// use it, because it checks the messages. `make generate` generates the code again.
package dynamov1

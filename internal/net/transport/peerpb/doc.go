// Package peerpb has the generated code of api/dynamo/v1/peer.proto, the protocol between nodes.
//
// Its messages are not validated. Nodes encode and decode them with package wire, which checks each field.
// `make generate` generates the code again.
package peerpb

// Package debugapi answers the requests by which people, scripts and tests access a single node:
// get, put, hint, gossip and sync, as JSON over HTTP. Nodes do not send them to each other.
// contributing/protocol.md describes them with examples.
//
// A Handler parses and checks a request and passes it to the event loops of the node, which
// process it like a message of a peer. All JSON types are in types.go. They are separate from
// those of packages version and core. Converting a value to JSON and back does not change it.
//
// Package httpjson reads the bodies and writes the responses, so that all paths below /rpc
// have the same limits.
//
// # Decisions
//
// A version without a dot gets a hash of the key and the whole version. With a random dot, each
// repetition would add a sibling. Without the timestamp in the hash, two different versions could
// share a dot, which replicas refuse.
package debugapi

// Package framed carries messages between nodes as frames over TCP.
//
// Each node connects to the peers that it sends to. It first sends Preface, by which the
// listener recognizes the protocol, and gets the peer's hello. After that both sides send
// frames: the length in four bytes, in big-endian order, and a message of package wire. The
// peer only sends answers to parts. A frame with a single zero byte is a ping. The other
// side answers with the same frame.
//
// Messages are compressed: those to nodes in other datacentres as a stream (compress.go), and others
// with a dictionary (dictionary.go), which takes less time. The hello says whether the peer can read them.
//
// A node of the first release does not know frames and answers with HTTP. The transport
// then uses another carrier.
package framed

// Package tcpframes carries messages between nodes as frames over TCP.
//
// Each node connects to the peers that it sends to. It first sends Preface, by which the
// listener recognizes the protocol, and gets the peer's hello. After that both sides send
// frames: the length in four bytes, in big-endian order, and a message of package wire. The
// peer only sends answers to parts. A frame with a single zero byte is a ping. The other
// side answers with the same frame.
//
// Messages are compressed: those to nodes in other datacentres as a stream (compress.go), and those to other zones
// with a dictionary (dictionary.go), which takes less time. The hello says whether the peer can read them. Messages within
// a zone are not compressed.
//
// Few bytes travel back on a connection, so TCP would acknowledge each message with a packet of its own. On Linux, the
// receiver lets it acknowledge several at once.
//
// # Links between datacentres
//
// Such a link is long and may be billed by volume. TestTrafficOfPuts computes what a put needs on
// it.
//
//   - The compressed stream makes JSON values with the same fields less than half as large. It
//     begins about 10 s after the cluster was divided, and works outside the event loops. It takes
//     0.6 MiB of memory at the sender and 0.3 MiB at the receiver, for each connection with
//     messages in the last 10 s.
//   - The sender may mix compressed and plain messages, and begin a stream at any time. A message
//     that does not fit its stream ends the connection.
//   - An answer that no client waits for waits up to 25 ms for other messages to the same node, so
//     that several share a packet.
package tcpframes

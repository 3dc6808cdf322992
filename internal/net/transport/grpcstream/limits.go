package grpcstream

import "github.com/dynamo-kv/dynamo/internal/net/transport"

const (
	// minPing is the shortest time that a peer may leave between two pings. It is half of
	// transport.PingAfter, so that no correct peer is refused.
	minPing = transport.PingAfter / 2

	// sendTimeout limits the time to send one message. Usually that is a batch or a part. A
	// node that does not understand parts gets messages of up to 80 MiB, which take this
	// long at 25 Mbit/s.
	sendTimeout = transport.Silence

	// window limits the received bytes that have not been read. It is the product of
	// bandwidth and delay for 1 Gbit/s and 32 ms, or 10 Gbit/s and 3 ms. It is also the
	// memory that an unread peer can use.
	window = 4 << 20

	// minWindow is the smallest window that gRPC accepts.
	minWindow = 64 << 10

	// ioBuffer is the size of a connection's read and write buffers. A system call then
	// transfers several HTTP/2 frames of 16 KiB. An idle connection has no write buffer.
	ioBuffer = 64 << 10

	// maxStreams limits the streams of one connection. A peer has one. A client with unary
	// calls has one for each running call. Half of them may watch or wait.
	maxStreams = 200

	// maxHeaderBytes limits the HTTP/2 headers of a stream. Those of nodes have less than 1
	// KiB.
	maxHeaderBytes = 16 << 10

	// maxHelloBytes limits the messages from a server to a peer: its hello and the answers
	// to parts.
	maxHelloBytes = 1 << 10

	// messageSlack is the number of bytes by which a message may exceed id.MaxMessageBytes
	// before gRPC ends the stream. Package wire refuses such a message with a better error.
	messageSlack = 1 << 10
)

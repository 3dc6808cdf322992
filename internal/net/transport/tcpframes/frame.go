package tcpframes

import "github.com/dynamo-kv/dynamo/internal/net/transport/wire"

// Preface is the start of a connection. A node that does not know it answers at once that
// the HTTP request is malformed.
const Preface = "DYNAMO frames\r\n\r\n"

const (
	// ping is the message of a ping and of its answer. pingFrame is its whole frame.
	ping      = "\x00"
	pingFrame = "\x00\x00\x00\x01" + ping

	// maxFrame limits a message, in bytes. It is enough for a part, and for a batch that
	// exceeds its limit by one envelope.
	maxFrame = wire.MaxBatchBytes + wire.MaxUnsplitBytes + 64<<10
)

package httpjson

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

// The limits of a request, at the receiver.
const (
	// readTimeout limits the time to read a body. perMiB is added for each whole MiB, which
	// allows 2 Mbit/s.
	readTimeout = 10 * time.Second
	perMiB      = 4 * time.Second

	// writeTimeout limits the time to send each writeBytes of a response.
	writeTimeout = 10 * time.Second
	writeBytes   = 1 << 20

	// maxBodies limits the bodies in memory, in bytes. It is enough for two of the largest
	// batches with their growing buffers. Further requests are refused as overloaded.
	maxBodies = 4 * id.MaxMessageBytes

	// maxDrain limits the bytes that are read and dropped from the body of a refused
	// request.
	maxDrain = 16 << 20
)

// The limits of a connection, at the caller.
const (
	// idleTimeout is the time without requests after which a connection is closed.
	idleTimeout = 90 * time.Second

	// sendTimeout limits a request with a batch, without the time for its size (TimeFor).
	// It is the sum of the receiver's limits for reading and answering.
	sendTimeout = readTimeout + writeTimeout

	// maxHelloBytes limits a hello with its header. maxReplyBytes limits the response to a
	// batch, which has some short fields and an error.
	maxHelloBytes = 4 << 10
	maxReplyBytes = 64 << 10

	// partBytes is the size of a part of a large message. It is the size of a batch,
	// because each part needs a round trip.
	partBytes = wire.MaxBatchBytes
)

// TimeFor returns the time limit of a request with a body of this size.
func TimeFor(bytes int) time.Duration { return sendTimeout + forSize(bytes) }

// forSize returns the part of a timeout that depends on the size.
func forSize(bytes int) time.Duration { return time.Duration(bytes>>20) * perMiB }

package transport

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// The limits of all connections between nodes.
const (
	// ConnectTimeout limits the time to open a connection, including its handshakes and the
	// peer's hello. It allows several round trips around the world.
	ConnectTimeout = 5 * time.Second

	// Silence is how long a process may be suspended or a connection silent. It is half of
	// M, so that no message in a connection becomes older than M.
	Silence = id.MaxMessageAge / 2

	// After PingAfter of silence a node pings its peer, and TCP probes the connection. The
	// connection is closed if a ping or other data gets no answer within PingTimeout.
	PingAfter   = 10 * time.Second // the minimum that gRPC allows
	PingTimeout = Silence - PingAfter

	// PartBytes is the usual size of a part of a large message. It takes 50 ms at 40 Mbit/s.
	PartBytes = 256 << 10
)

package core

import "time"

// Shutdown is how far a node is in an orderly stop. The phases follow each other in this order.
type Shutdown uint8

// The phases of an orderly stop. In all but the first, the node refuses the requests that peers forward to it.
const (
	// ShutdownNone means that the node is not stopping.
	ShutdownNone Shutdown = iota
	// ShutdownFinishing means that the node finishes the forwarded requests that it has begun. Its peers do not know yet.
	ShutdownFinishing
	// ShutdownAnnouncing means that the node tells its peers, and waits for their answers.
	ShutdownAnnouncing
	// ShutdownLingering means that the node waits for the forwards that peers have sent before their shards knew.
	ShutdownLingering
	// ShutdownDone means that the process may end.
	ShutdownDone
)

// ForwardReport is what a shard of a stopping node reports about the requests that peers forward to it.
type ForwardReport struct {
	// Finished is set if the shard refuses these requests, and has answered all that it has got.
	Finished bool
	// Latest is the Mono at which the latest Forward has arrived; 0: none has since the start.
	Latest time.Duration
}

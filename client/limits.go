package client

import (
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// maxQueued limits the requests that wait for one connection. It is twice the number
	// that a node runs at a time for one connection. Further requests are refused as
	// overloaded.
	maxQueued = 8192
	// maxQueuedBytes limits the bytes of these requests: sixteen of the largest values.
	maxQueuedBytes = 16 * id.MaxValueBytes

	// maxRequests and maxRequestBytes limit one message of requests. Larger messages would
	// not reduce the cost of a request further. A larger request gets a message of its own.
	maxRequests     = 1024
	maxRequestBytes = 256 << 10

	// maxPendingBytes limits the bytes of unanswered requests on one connection. A request
	// that waits in the client can still be cancelled when its time is over, but a node
	// would execute it. A larger request is sent when no other one is pending.
	maxPendingBytes = 4 << 20

	// maxOpen limits the nodes that were asked for one request and have not answered.
	// Asking more nodes than a key has owners does not help.
	maxOpen = 4

	// maxReplyBytes limits one message of a node. It is the size of the largest sibling
	// set: all owners of a key were separated, each accepted as much as clients may write,
	// and the sets were then merged.
	maxReplyBytes = (ring.MaxReplicas + 1) * id.MaxSetBytes

	// maxNodes and maxPartitions limit a topology.
	maxNodes      = 2 * id.MaxMembers
	maxPartitions = id.MaxPartitions

	// connectTimeout limits the time to open a connection, including its handshakes. It
	// allows several round trips around the world.
	connectTimeout = 5 * time.Second

	// newTimeout limits New if its context has no deadline. A program with a wrong address then ends with the
	// reason, and one that starts together with its cluster still finds it.
	newTimeout = 15 * time.Second

	// connectGrace is how long requests wait for the first connection to a node. Then the
	// client sends them to other nodes, and uses this one when it is connected. The
	// addresses that the nodes advertise may be unreachable from the client.
	connectGrace = 250 * time.Millisecond

	// hedgeAfter is how long the renewal or release of a lock waits for a node before it also asks the next one. It doubles
	// with each node. It is several times what two syncs of a disk take, and a needless copy costs only a lost condition.
	hedgeAfter = 50 * time.Millisecond

	// avoidFor is how long guarded requests avoid a node at which one has failed. After this time a node that is cut off
	// knows it, and refuses at once.
	avoidFor = 10 * time.Second

	// returnAfter is how long the preferred datacentre must be alive after a failure before the client
	// returns to it, and the pause before the client looks for it again.
	returnAfter = 5 * time.Second

	// preferWithin is how long New waits for the preferred datacentre when another one has answered.
	preferWithin = time.Second

	// After pingAfter of silence the client pings a node. If there is no answer within
	// pingTimeout, it closes the connection.
	pingAfter   = 10 * time.Second // the minimum that gRPC allows
	pingTimeout = 5 * time.Second

	// listTimeout is the time limit of a page of keys that sets none, unless Config.Timeout is longer.
	// listAttempt is the time that a node has to send it. Listing waits while other requests are slow, and
	// a second attempt would add to the load.
	listTimeout = 30 * time.Second
	listAttempt = 10 * time.Second

	// ioBuffer is the size of a connection's read and write buffers.
	ioBuffer = 64 << 10

	// window is the limit of received bytes that have not been read, per gRPC stream and
	// connection.
	window = 4 << 20

	// budgetWait is how long an unanswered request waits before it asks the retry budget
	// again. All requests to a node that hangs time out together, and the budget grows as
	// other requests succeed.
	budgetWait = 50 * time.Millisecond

	// The client sends a node a timeout that is slightly shorter than the request's, so
	// that the node's own answer, which has more details, arrives in time. The difference
	// is a tenth of the time left, at most maxMargin.
	maxMargin = calls.AnswerMargin

	// maxSeenMargin is the same limit for reads that must cover what the client has seen. Such a read can
	// end as stale, and the program must learn that also over a slow network.
	maxSeenMargin = 200 * time.Millisecond
)

// reconnectBackoff returns the delays between attempts to connect. They are short, so that
// a node is soon used again after a restart.
func reconnectBackoff() backoff.Policy {
	return backoff.Policy{Retries: math.MaxInt, Base: 50 * time.Millisecond, Factor: 2, Max: time.Second, Jitter: 0.2}
}

// overloadBackoff returns the delays before an overloaded node is asked again.
func overloadBackoff() backoff.Policy {
	return backoff.Policy{Retries: math.MaxInt, Base: 20 * time.Millisecond, Factor: 2, Max: time.Second, Jitter: 0.2}
}

// unreachableBackoff returns the delays before a request tries all nodes again because none
// could be reached. They are short because these attempts cost the nodes nothing.
func unreachableBackoff() backoff.Policy {
	return backoff.Policy{Retries: math.MaxInt, Base: 10 * time.Millisecond, Factor: 2, Max: 50 * time.Millisecond, Jitter: 0.2}
}

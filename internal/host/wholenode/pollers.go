package wholenode

import (
	"runtime"
	"time"

	"github.com/dynamo-kv/dynamo/internal/net/poll"
)

const (
	// coresPerPoller is the number of cores for each goroutine that reads many connections. Fewer such goroutines make larger
	// batches. The other cores are for busy shards, the other protocols, and the background work of the storage engine.
	coresPerPoller = 2

	// pollerPatience is the time after which such a goroutine is replaced if it waits, for example for the disk. It is far above
	// a usual round.
	pollerPatience = 10 * time.Millisecond

	// longestRound limits the time for which such a goroutine reads clients before it serves the peers. A peer's vote takes two or
	// three rounds. Connections without pipelines need less for a full round, so their batches stay as large as they can be.
	longestRound = 2 * time.Millisecond
)

func pollersFor(cores int) int { return max(1, cores/coresPerPoller) }

// newPollers returns the pollers of a node. It ignores cores without a shard, whose pollers would only make batches smaller.
func newPollers(shards int, endRound func() (again bool)) *poll.Group {
	return poll.NewGroup(pollersFor(min(shards, runtime.GOMAXPROCS(0))), poll.Limits{Round: longestRound, Call: pollerPatience}, endRound)
}

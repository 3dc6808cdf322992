package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// A node tests the conditions of a transaction and writes it in one step. So a condition has one winner if all writes of the
// key meet at one node, which Options.FirstOwner asks for (contributing/design.md, "Transactions").

// earlierOwners returns the live owners that come before this one, if the write must go to the first of them. It returns none
// once they have been asked.
func (r *request) earlierOwners() (owners []peer) {
	isNew := r.from == nil && !r.standsIn && r.forwards.handover == notHandedOver
	if !r.Options.FirstOwner || !isNew {
		return nil
	}

	// All writes of the key must meet at one node. If two owners tested conditions, each could find the key missing, and
	// two clients would both win a SET NX.
	for _, owner := range r.c.view.ReadLayout().Owners(r.partition) {
		if owner == r.c.shard.Self {
			break
		}
		if r.c.status(owner) == core.Alive && !r.lacksSpace(owner) {
			owners = append(owners, newOwner(owner))
		}
	}
	return owners
}

// turnTime is how long a key waits for the retry of a transaction. It covers a round trip and a quorum read on a busy node.
const turnTime = 100 * time.Millisecond

// turns reserves keys for the retries of transactions that have found their key changed. Otherwise the clients of the first
// owner would always be faster than those of other nodes. Keys share the entries, which costs only fairness.
type turns [64]turn

// turn reserves a key for transactions that have waited at least as long as the one that has lost.
type turn struct {
	key    ring.Position
	waited time.Duration
	until  time.Duration // Mono
}

// writeInTurn is Local.Write. But a transaction that expects some content fails without a snapshot while its key is reserved.
func (c *Coordinator) writeInTurn(now core.Now, w *core.LocalWrite, out *core.Out) core.LocalResult {
	if !w.Update.IsTransaction() || len(w.Update.Transaction.Expected) == 0 {
		return c.local.Write(*w, out)
	}
	own := turn{key: w.Key.Position(), waited: w.Update.Transaction.Waited, until: now.Mono + turnTime}
	entry := &c.turns[own.key%ring.Position(len(c.turns))]
	reserved := entry.key == own.key && now.Mono < entry.until
	if reserved && own.waited < entry.waited {
		return core.LocalResult{Code: contract.CodeConditionFailed}
	}
	result := c.local.Write(*w, out)
	if result.Code == contract.CodeConditionFailed {
		*entry = own
	} else if reserved {
		*entry = turn{}
	}
	return result
}

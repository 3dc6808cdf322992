package antientropy

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// partialPause is the time until a required comparison is repeated after keys could not be stored. That needs an operator,
// and each try lists these keys again.
const partialPause = 10 * time.Second

// required has the partitions that a job of package barrier must still compare with one peer.
type required struct {
	job        uint64
	node       id.Node
	partitions []ring.Partition // ascending
	due        time.Duration    // Mono, of the next exchange; core.Never during one
}

// Require adds a comparison to a job. It is complete when the peer has all that this node has now. If the peer is in this
// datacentre, this node must also have all that the peer has now. The partitions of a job must ascend, and be added in one step.
func (a *AntiEntropy) Require(job uint64, p ring.Partition, with id.Node) {
	for _, r := range a.required {
		if r.job == job && r.node == with {
			r.partitions = append(r.partitions, p)
			return
		}
	}
	a.required = append(a.required, &required{job: job, node: with, partitions: []ring.Partition{p}})
	a.schedule()
}

// Remaining counts the comparisons of a job that are not complete, and names a node that one of them needs.
func (a *AntiEntropy) Remaining(job uint64) (left int, with id.Node) {
	for _, r := range a.required {
		if r.job != job {
			continue
		}
		with = r.node
		if lacksSpace := !a.local.HasSpace() && !a.view.IsForeign(r.node); lacksSpace || a.ownedTree(r.partitions[0]) == nil {
			with = a.config.Self
		}
		if x := a.exchange; x != nil && x.required == r {
			left += max(1, len(x.unresolved()))
		} else {
			left += len(r.partitions)
		}
	}
	return left, with
}

// Cancel drops the comparisons of a job. An exchange that has begun goes on.
func (a *AntiEntropy) Cancel(job uint64) {
	a.required = slices.DeleteFunc(a.required, func(r *required) bool { return r.job == job })
	a.schedule()
}

// notSent notes that the peer does not get a key of the partition that is being searched.
func (a *AntiEntropy) notSent() {
	x := a.exchange
	if x.required != nil && !slices.Contains(x.partial, x.walk.partition) {
		// A barrier waits for this comparison, and must not count it. It would report that the peer has all earlier
		// writes, although the peer lacks this key, for example because its disk is full.
		x.partial = append(x.partial, x.walk.partition)
	}
}

// notFetched notes that this node does not get such a key. A datacentre can give its writes to another one although it is full.
func (a *AntiEntropy) notFetched() {
	if !a.view.IsForeign(a.exchange.peer.node) {
		a.notSent()
	}
}

// endRequired keeps the partitions that an exchange has not completed.
func (a *AntiEntropy) endRequired(now core.Now, x *exchange, pause time.Duration) {
	if len(x.partial) > 0 {
		pause = partialPause
	}
	x.required.partitions, x.required.due = x.unresolved(), now.Mono+pause
	a.required = slices.DeleteFunc(a.required, func(r *required) bool { return len(r.partitions) == 0 })
}

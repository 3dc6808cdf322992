package grouped

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage/groupcommit"
)

// group is a list of batches for one transaction.
type group struct {
	number  uint64
	batches [][]kvstore.Write
	took    time.Duration // of the transaction
}

func (e *Engine) newFlusher() *groupcommit.Flusher[group] {
	return groupcommit.New(groupcommit.Options[group]{
		Lock: &e.mu, FlushBytes: flushBytes, GroupBytes: groupBytes, Failed: e.failure.Err,
		New: e.newGroup, Write: e.applyGroup, Written: e.completeGroup,
	})
}

func (e *Engine) newGroup() group {
	e.lastGroup++
	return group{number: e.lastGroup}
}

// applyGroup lets the library apply a group.
func (e *Engine) applyGroup(g *groupcommit.Group[group]) {
	if len(g.Content.batches) == 0 || e.failure.Err() != nil {
		return
	}
	began := time.Now()
	if err := e.library.Apply(g.Content.batches); err != nil {
		_ = e.Fail(err) // the flusher reads the failure
	}
	g.Content.took = time.Since(began)
}

// completeGroup removes an applied group from the overlay. After a failure its batches stay there, because committed batches must
// stay visible.
func (e *Engine) completeGroup(g *groupcommit.Group[group]) {
	if e.failure.Err() == nil && len(g.Content.batches) > 0 {
		e.overlay.removeGroup(&g.Content)
		e.transactions++
		e.applyTimes.Observe(g.Content.took)
	}
}

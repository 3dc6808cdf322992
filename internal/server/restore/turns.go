package restore

import (
	"context"
	"runtime"

	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Turns limits the single keys that all restores and imports of a node write at once while clients are present. These writes
// need no background slot, and a client's request would wait behind all of them. nil means no limit.
type Turns chan struct{}

// NewTurns returns one turn per core.
func NewTurns() Turns { return make(Turns, runtime.GOMAXPROCS(0)) }

// restoreInTurn is restoreKey after the wait for a turn.
func (w *Writer) restoreInTurn(ctx context.Context, r target) (fate, *rules.Refused) {
	if w.Turns != nil && w.Backend.Status().Background.Yielding {
		select {
		case w.Turns <- struct{}{}:
			defer func() { <-w.Turns }()
		case <-ctx.Done(): // restoreKey reports it
		}
	}
	return w.restoreKey(ctx, r)
}

package history

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// maxEvents limits the events that are kept. It is enough for a rolling restart of 50 nodes with their refills, and each
// refresh of the console gets them all.
const maxEvents = 200

// Node is the node whose events are recorded.
type Node interface {
	// Changed returns a channel that is closed when the status may have changed.
	Changed() <-chan struct{}
	Status() telemetry.ClusterStatus
}

// Events has the latest events that a node has noticed. The zero value is empty. It is safe for concurrent use.
type Events struct {
	mu     sync.Mutex
	latest []nodestatus.Event // the oldest first; at most maxEvents
}

// Record adds the events of each change of a node's status, until ctx ends.
func (e *Events) Record(ctx context.Context, node Node) {
	var before telemetry.ClusterStatus
	for {
		changed, after := node.Changed(), node.Status()
		e.add(nodestatus.EventsBetween(&before, &after, time.Now().UTC()))
		before = after
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// add appends events, and drops the oldest ones if there are too many.
func (e *Events) add(events []nodestatus.Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.latest = append(e.latest, events...)
	e.latest = slices.Delete(e.latest, 0, max(0, len(e.latest)-maxEvents))
}

// Latest returns the events, the oldest first.
func (e *Events) Latest() []nodestatus.Event {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.latest)
}

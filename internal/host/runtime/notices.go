package runtime

import (
	"sync"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// notices passes core.Out.Changed on to the goroutines that wait for a key or a collection.
type notices struct {
	mu     sync.Mutex
	topics map[ring.Position]*topic
}

// topic has those who wait for the next notice.
type topic struct {
	changed chan struct{}
	waiting int
}

// Subscribe returns a channel that is closed by the next notice for a topic. Call it before the request that leaves the
// lease, and call cancel when the channel is not needed any more.
func (r *Runtime) Subscribe(at ring.Position) (changed <-chan struct{}, cancel func()) {
	n := &r.notices
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.topics == nil {
		n.topics = make(map[ring.Position]*topic)
	}
	t := n.topics[at]
	if t == nil {
		t = &topic{changed: make(chan struct{})}
		n.topics[at] = t
	}
	t.waiting++
	return t.changed, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		if t.waiting--; t.waiting == 0 && n.topics[at] == t {
			delete(n.topics, at)
		}
	}
}

func (n *notices) announce(at ring.Position) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if t := n.topics[at]; t != nil {
		close(t.changed)
		delete(n.topics, at)
	}
}

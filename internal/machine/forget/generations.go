package forget

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// generations is a map from ring positions with a limited size. Entries that are not written again
// expire after one to two lifetimes.
type generations[V any] struct {
	young, old map[ring.Position]V
	rotateAt   time.Duration // Mono, when young becomes old, and the entries in old expire
}

func newGenerations[V any](rotateAt time.Duration) generations[V] {
	return generations[V]{young: make(map[ring.Position]V), old: make(map[ring.Position]V), rotateAt: rotateAt}
}

// rotate removes expired entries.
func (g *generations[V]) rotate(now, lifetime time.Duration) {
	if now >= g.rotateAt {
		g.old, g.young = g.young, make(map[ring.Position]V)
		g.rotateAt = now + lifetime
	}
}

func (g *generations[V]) get(at ring.Position) (v V, ok bool) {
	if v, ok = g.young[at]; !ok {
		v, ok = g.old[at]
	}
	return v, ok
}

// put stores an entry, and returns false if the map is full.
func (g *generations[V]) put(at ring.Position, v V) bool {
	if _, known := g.young[at]; !known && len(g.young) >= maxTokens {
		return false
	}
	delete(g.old, at)
	g.young[at] = v
	return true
}

func (g *generations[V]) drop(at ring.Position) {
	if len(g.young)+len(g.old) > 0 {
		delete(g.young, at)
		delete(g.old, at)
	}
}

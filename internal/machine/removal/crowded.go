package removal

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// maxCrowded limits the keys that wait for a round. A key above the limit is reported again by a later write.
const maxCrowded = 1 << 12

// crowdedKeys has the keys with many hidden lives, which cannot wait for the next search.
type crowdedKeys struct {
	queue  []kvstore.Key
	queued map[string]bool // by the data of the key
}

// Crowded notes that a write has left a key with many hidden lives.
func (t *Tracker) Crowded(key kvstore.Key) {
	c := &t.crowded
	if len(c.queue) < maxCrowded && !c.queued[string(key.Data())] {
		c.queued[string(key.Data())] = true
		c.queue = append(c.queue, kvstore.KeyAt(slices.Clone(key.Data())))
	}
}

// hasCrowded reports whether a round for crowded keys can begin.
func (rm *Remover) hasCrowded() bool {
	return len(rm.tracker.crowded.queue) > 0 && rm.urgent < maxActive && rm.view.ReadLayout() != nil
}

// takeCrowded returns the first crowded key, and others of its partition.
func (rm *Remover) takeCrowded(now core.Now, out *core.Out) (p *partition, items []clientop.Item) {
	c, l := &rm.tracker.crowded, rm.view.ReadLayout()
	p = &partition{number: l.At(c.queue[0].Position())} // this node may be a fallback
	size := 0
	c.queue = slices.DeleteFunc(c.queue, func(key kvstore.Key) bool {
		if l.At(key.Position()) != p.number || len(items) == batchKeys || size >= batchBytes {
			return false
		}
		delete(c.queued, string(key.Data()))
		if set, _, ok := rm.readCopy(key, out); ok {
			items, size = append(items, clientop.Item{Key: key, Set: set}), size+set.Size()
		}
		return true
	})
	rm.budget.chargeRemote(now.Mono, len(items)*admission.ItemCost+size)
	return p, items
}

// beginCrowded begins a round for the next crowded keys.
func (rm *Remover) beginCrowded(now core.Now, out *core.Out) {
	p, items := rm.takeCrowded(now, out)
	if len(items) == 0 || !rm.view.Clock.MayDestroyAt(now) {
		return
	}
	r := &round{partition: p, kind: core.RoundLives, isUrgent: true}
	rm.leaveOutSilent(r, out)
	rm.active = append(rm.active, r)
	rm.urgent++

	// The round does not allow for a clock error, because it asks each member for its time.
	rm.beginPoll(now, r, items, int64(now.Wall), out)
}

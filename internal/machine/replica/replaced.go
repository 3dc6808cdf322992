package replica

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A repeated write is recognized by the ID in its version. When that version is replaced, the ID goes with it. So a
// replica remembers the ID and the dot of a replaced version for as long as a request can last, even across a restart
// (replaced_log.go).

// maxReplaced limits the writes in one generation, to about 2 MiB. A shard that replaces more than 2,000 versions a
// second remembers them for less than a minute.
const maxReplaced = 1 << 17

// replacedWrites has the writes whose versions were replaced lately, in two generations.
type replacedWrites struct {
	newer, older replacedLists
	added        int           // the number of writes in newer
	turnAt       time.Duration // Mono, when the older generation is dropped
	log          replacedLog
}

// replacedWrite is a replaced version in 16 bytes. The clock of its key has the rest of the dot.
type replacedWrite struct {
	write   uint64 // from writeHash
	actor   uint32 // from actorHash
	counter uint32 // the lowest bits
}

// replacedLists has replaced writes in lists, by the lowest bits of their hashes. Most writes add one, and only repeated
// ones search. So it appends to memory that is in the processor's cache, which a map would not, and a search reads
// only one list.
type replacedLists [64][]replacedWrite

func (l *replacedLists) listOf(hash uint64) *[]replacedWrite { return &l[hash%uint64(len(l))] }

// writeHash names a write of the key with this key in the store. Clients may use one ID for several keys.
func writeHash(dataKey []byte, w version.WriteID) uint64 {
	var b [len(w) + 8]byte
	binary.BigEndian.PutUint64(b[copy(b[:], w[:]):], uint64(kvstore.DataPosition(dataKey)))
	return xxhash.Sum64(b[:])
}

// actorHash names an actor among those of one key.
func actorHash(a version.Actor) uint32 {
	b := make([]byte, 0, 16+id.MaxNodeBytes)
	b = binary.BigEndian.AppendUint64(b, a.Epoch.Start)
	b = binary.BigEndian.AppendUint64(b, a.Epoch.Seq)
	return uint32(xxhash.Sum64(append(b, a.Node...)))
}

// dotIn returns the dot of the version. ok is false if the clock does not cover it.
func (w replacedWrite) dotIn(c version.Clock) (_ version.Dot, ok bool) {
	for _, d := range slices.Concat(c.Vector(), c.Dots()) {
		if actorHash(d.Actor) == w.actor {
			latest := c.Max(d.Actor)
			d.Counter = latest - uint64(uint32(latest)-w.counter)
			return d, c.Covers(d)
		}
	}
	return version.Dot{}, false
}

// noteReplaced remembers the writes of the versions that are in before and not in after.
func (r *Replica) noteReplaced(dataKey []byte, before, after []version.Version, out *core.Out) {
	var last version.WriteID // the versions of one write follow each other
	for i := range before {
		v := &before[i]
		for len(after) > 0 && after[0].Dot.Compare(v.Dot) < 0 {
			after = after[1:]
		}
		if len(after) > 0 && after[0].Dot == v.Dot || v.WriteID == last {
			continue
		}
		last = v.WriteID
		w := replacedWrite{write: writeHash(dataKey, last), actor: actorHash(v.Dot.Actor), counter: uint32(v.Dot.Counter)}
		r.replaced.add(w)
		r.logReplaced(kvstore.DataPosition(dataKey), w, out)
	}
}

func (r *replacedWrites) add(w replacedWrite) {
	if r.added >= maxReplaced {
		r.turn()
	}
	list := r.newer.listOf(w.write)
	*list = append(*list, w)
	r.added++
}

// turn drops the older generation, and uses its memory for a new one.
func (r *replacedWrites) turn() {
	for i := range r.older {
		r.newer[i], r.older[i] = r.older[i][:0], r.newer[i]
	}
	r.added = 0
	r.log.turn()
}

// ForgetReplaced forgets the writes that were replaced one to two minutes ago. It must be called regularly, and at ReplacedDue.
func (r *Replica) ForgetReplaced(now core.Now, out *core.Out) {
	if w := &r.replaced; now.Mono >= w.turnAt {
		w.turn()
		w.newer = replacedLists{} // frees the memory of a burst
		w.turnAt = now.Mono + id.MaxMessageAge
	}
	r.replaced.log.removeForgotten(out)
}

// FindReplaced returns the dots of the versions of a write that were replaced here lately, or nil if there are none. c is
// the clock of the key's replica or hint. Dots that it does not cover are left out: W nodes will vote for that set, and
// their votes would not make the write or its replacement durable.
func (r *Replica) FindReplaced(key kvstore.Key, write version.WriteID, c version.Clock) (dots *version.Clock) {
	if write.IsZero() {
		return nil
	}
	hash := writeHash(key.Data(), write)
	for _, list := range [...][]replacedWrite{*r.replaced.newer.listOf(hash), *r.replaced.older.listOf(hash)} {
		for _, w := range list {
			if w.write != hash {
				continue
			}
			if d, ok := w.dotIn(c); ok {
				dots = core.JoinReplaced(dots, new(version.DotClock(d)))
			}
		}
	}
	invariant.Check(dots == nil || c.Dominates(*dots), "the clock of a key covers the replaced versions that are reported")
	return dots
}

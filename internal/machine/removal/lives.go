package removal

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// This file has the rounds that remove hidden lives ("Hidden lives" in the package documentation).

// livesBatch is what the leader has learnt about some keys.
type livesBatch struct {
	keys   []core.KeyDigest
	copies map[string][]version.Siblings // by the data of the key, beginning with the leader's; nil: a copy is missing
	bounds expiry.Bounds
}

// add adds the answer of a participant.
func (b *livesBatch) add(m *core.Polled) {
	if m.Wall != 0 {
		// A member whose clock is behind still shows the later lives, and may extend them.
		b.bounds.ExpiredBy = min(b.bounds.ExpiredBy, m.Wall)
	}
	for _, item := range m.Copies {
		if name := string(item.Key.Data()); b.copies[name] != nil {
			b.copies[name] = append(b.copies[name], item.Set)
		}
	}
	for _, i := range m.Except {
		if int(i) < len(b.keys) {
			delete(b.copies, string(b.keys[i].Key.Data()))
		}
	}
}

// advanceLives does the next step of a round for hidden lives.
func (rm *Remover) advanceLives(now core.Now, r *round, out *core.Out) {
	if r.lives == nil {
		r.exchange = exchange{}
		if items := rm.readBatch(now, r, out); len(items) > 0 {
			rm.beginPoll(now, r, items, rm.expiredBy(now), out)
		} else if r.cursor.isDone() {
			rm.end(r)
		}
		return
	}
	if r.contactAt != noContact {
		contact := now.Wall - (now.Mono - r.contactAt)

		// The clock that has written a birth may be ahead of this one.
		r.lives.bounds.BornAfter = max(r.lives.bounds.BornAfter, int64(contact+core.MaxClockError))
	}
	if r.phase == polling {
		// A fallback may have delivered an extension after the owners had answered, and removed its hint before it answered
		// itself. The owners have that extension now.
		r.phase = pollingOwners
		rm.ask(now, r, r.message, out)
		return
	}
	rm.trim(now, r, out)
}

// beginPoll asks all participants for their copies of some keys, whose lives may go if they have expired until a time.
func (rm *Remover) beginPoll(now core.Now, r *round, items []clientop.Item, expiredBy int64, out *core.Out) {
	b := &livesBatch{copies: make(map[string][]version.Siblings, len(items)), bounds: expiry.Bounds{ExpiredBy: expiredBy}}
	for _, item := range items {
		b.keys = append(b.keys, core.KeyDigest{Key: item.Key, Digest: digestOf(item.Set)})
		b.copies[string(item.Key.Data())] = []version.Siblings{item.Set}
	}
	r.phase, r.lives = polling, b
	rm.ask(now, r, &core.Poll{Members: rm.holdersOf(r.partition.number).digest, Silent: r.silent, Keys: b.keys}, out)
}

// trim tells all participants to remove the lives that no node has extended.
func (rm *Remover) trim(now core.Now, r *round, out *core.Out) {
	b := r.lives
	if len(r.silent) > 0 {
		// The clock of a silent member may be behind. If it returned and got a life from an old message, it could extend it.
		b.bounds.ExpiredBy = min(b.bounds.ExpiredBy, int64(now.Wall-core.MaxClockError))
	}
	var keys []core.KeyDigest
	for _, k := range b.keys {
		if versions := types.Removable(b.copies[string(k.Key.Data())], b.bounds); !versions.IsEmpty() {
			keys = append(keys, core.KeyDigest{Key: k.Key, Clock: versions})
		}
	}
	r.phase, r.lives, r.exchange = reading, nil, exchange{}
	if len(keys) > 0 {
		rm.ask(now, r, &core.Trim{Members: rm.holdersOf(r.partition.number).digest, Keys: keys}, out)
	}
}

func isForLives(request core.Message) bool {
	switch request.(type) {
	case *core.Poll, *core.Trim:
		return true
	}
	return false
}

// answerForLives is answer for a Poll or a Trim.
func (rm *Remover) answerForLives(now core.Now, request core.Message, out *core.Out) (answer core.Message, batch uint64) {
	if m, ok := request.(*core.Poll); ok {
		return rm.poll(now, m, out)
	}
	_, _, keys := fieldsOf(request)
	for _, k := range keys {
		rm.local.RemoveVersions(k.Key, k.Clock, out)
	}
	return &core.Forgotten{}, 0
}

// poll returns the copies that differ from those of the leader, and the batch that must be durable before the answer.
func (rm *Remover) poll(now core.Now, m *core.Poll, out *core.Out) (answer *core.Polled, batch uint64) {
	answer = &core.Polled{Quiet: rm.quietFor(now, m.Silent, out)}
	if rm.view.Clock.At(now) != core.ClockWrong { // with a wrong clock this node changes no TTL
		answer.Wall = int64(now.Wall)
	}
	size := 0
	for i, k := range m.Keys {
		set, setBatch, ok := rm.readCopy(k.Key, out)
		batch = max(batch, setBatch)
		switch {
		case ok && (set.IsEmpty() || digestOf(set) == k.Digest):
		case !ok, size > 2*batchBytes, set.Size() > 2*id.MaxSetBytes:
			answer.Except = append(answer.Except, uint32(i))
		default:
			size += set.Size()
			answer.Copies = append(answer.Copies, clientop.Item{Key: k.Key, Set: set})
		}
	}
	return answer, batch
}

// readCopy returns all that this node stores for a key, and the batch that makes it durable.
func (rm *Remover) readCopy(key kvstore.Key, out *core.Out) (set version.Siblings, batch uint64, ok bool) {
	replica, replicaBatch := rm.local.Read(key, out)

	// A fallback may have the only copy of an extension.
	hint, hintBatch := rm.local.ReadHint(key, out)
	set, err := version.Merge(replica, hint)
	return set, max(replicaBatch, hintBatch), err == nil
}

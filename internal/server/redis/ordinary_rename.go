package redis

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// rename copies a key and then deletes what it has copied. Each request begins when the one before it has succeeded, so W nodes have the whole
// copy before the old key is deleted. After a failure the client can repeat the command.
func rename(c *call, args [][]byte) {
	from, to := args[1], args[2]
	var (
		found         version.Siblings
		old           *types.Snapshot
		siblings      []version.Version
		hasOtherTypes bool
	)
	read := func(r *request) {
		at := now()
		found, old = r.result.Set, types.SnapshotOf(r.result.Set, at)
		hasOtherTypes = len(types.OtherSnapshots(found, at, old.Type)) > 0
		if old.Type == types.Value {
			values, _ := types.AsValues(found, at)
			siblings = values.Live()
		}
		r.keep()
	}
	switch {
	case !c.step(from, func(r *request) { r.read(read) }):
	case old.Type == types.None:
		c.fail("ERR no such key")
	case string(from) == string(to):
	case hasOtherTypes: // the copy would lack them
		c.fail("ERR clients have created the key with several types; remove the content of all but one, or copy each with its own commands")
	case len(old.Fields) > types.MaxFields: // concurrent additions were merged
		c.failAndCount(refusal.TooLarge, fmt.Sprintf("ERR the key has %d members or fields; a copy can have at most %d, so remove some", len(old.Fields), types.MaxFields))
	case len(siblings) > id.MaxSiblings: // concurrent puts were merged
		c.failAndCount(refusal.TooLarge, fmt.Sprintf("ERR the key has %d siblings; a copy can have at most %d, so resolve them", len(siblings), id.MaxSiblings))
	case c.write(to, old, siblings):
		c.step(from, func(r *request) { r.removeFound(found) })
	}
}

// removeFound deletes exactly what a read has found. What other clients have written since is not in the copy, so it stays.
func (r *request) removeFound(found version.Siblings) {
	r.again(r.replacing(&clientop.Request{Op: clientop.OpDelete}, found))
}

// replacing completes a write of the request's key, so that it replaces what a read has found.
func (r *request) replacing(q *clientop.Request, found version.Siblings) *clientop.Request {
	q.Key, q.Context, q.HasContext = r.Key, found.Clock, true
	q.Counts = types.CountsOf(found, false, id.MaxValueBytes)
	return q
}

// step starts a request for a key, waits for it, and reports whether it has succeeded. It starts none after a failure. Only a
// handler may call it.
func (c *call) step(key []byte, start func(*request)) bool {
	if r := c.next(key); r != nil {
		start(r)
	}
	return c.await(0)
}

// writeSiblings replaces a key by several values in one step. They keep their timestamps, so GET shows the same one as before.
func (c *call) writeSiblings(key []byte, siblings []version.Version) bool {
	writes := make([]version.Write, len(siblings))
	for i, v := range siblings {
		writes[i] = version.Write{Timestamp: v.Timestamp, Expires: v.Expires, Data: v.Data}
		_, _ = rand.Read(writes[i].ID[:]) // with its old ID, a value that returns to its key would count as a repeated write
	}
	set, _ := version.Siblings{}.PutAll(version.Clock{}, clientop.NotMinted(), writes)
	restore, err := clientop.NewRestore(set)
	if err != nil {
		c.failInvalid(err)
		return false
	}
	return c.step(key, func(r *request) {
		r.read(func(r *request) {
			r.again(r.replacing(&clientop.Request{Op: clientop.OpRestore, Restore: restore}, r.result.Set))
		})
	})
}

// write replaces a key by a snapshot, and reports whether that has succeeded. siblings are those of a value.
func (c *call) write(key []byte, s *types.Snapshot, siblings []version.Version) bool {
	if len(siblings) > 1 { // Redis clients see only the latest one, but the clients of other interfaces must still resolve them
		return c.writeSiblings(key, siblings)
	}
	if s.Type == types.Value {
		return c.step(key, func(r *request) { r.put(s.Fields[0].Value, s.Expires) })
	}
	ok := c.step(key, func(r *request) { r.remove(false) })
	for _, u := range updatesFor(s, c.session.server.Limits.MaxValueBytes) {
		ok = c.step(key, func(r *request) { r.update(u) })
	}
	if s.Expires != 0 { // last, because fields that were written after the expiry would begin a key that has none
		ok = c.step(key, func(r *request) { r.setExpiry(s.Expires, false) })
	}
	return ok
}

// updatesFor returns the updates that create a set or map. Each has at most limit bytes, or only one change.
func updatesFor(s *types.Snapshot, limit int) (all []types.Update) {
	const overhead = 2 + 2*binary.MaxVarintLen32 // at least that of an encoded change, and that of an update
	left := 0
	for _, f := range s.Fields {
		size := overhead + len(f.Name) + len(f.Value)
		if size > left {
			all, left = append(all, types.Update{Type: s.Type}), limit-overhead
		}
		u := &all[len(all)-1]
		u.Changes = append(u.Changes, types.Change{Action: types.Put, Field: f.Name, Value: f.Value})
		left -= size
	}
	return all
}

package redis

import (
	"encoding/binary"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/refusal"
)

// rename copies a key and then deletes it. Each request begins when the one before it has succeeded, so W nodes have the whole
// copy before the old key is deleted. After a failure the client can repeat the command.
func rename(c *call, args [][]byte) {
	from, to := args[1], args[2]
	var old *types.Snapshot
	hasOtherTypes := false
	read := func(r *request) {
		old = types.SnapshotOf(r.result.Set, now())
		hasOtherTypes = len(types.OtherSnapshots(r.result.Set, now(), old.Type)) > 0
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
	case c.write(to, old):
		c.step(from, func(r *request) { r.remove(false) })
	}
}

// step starts a request for a key, waits for it, and reports whether it has succeeded. It starts none after a failure. Only a
// handler may call it.
func (c *call) step(key []byte, start func(*request)) bool {
	if r := c.next(key); r != nil {
		start(r)
	}
	return c.await(0)
}

// write replaces a key by a snapshot, and reports whether that has succeeded.
func (c *call) write(key []byte, s *types.Snapshot) bool {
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

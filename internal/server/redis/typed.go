package redis

import (
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/types"
)

// read reads the key of the call, which may have any type, and then calls then unless it is nil.
func (c *call) read(then func(*request)) { c.add(c.key).read(then) }

// read is call.read for the key of the request.
func (r *request) read(then func(*request)) {
	r.Op, r.Options.Typed, r.then = core.OpGet, true, then
	r.start(&r.Request)
}

// typ returns the type of the key that read has found.
func (r *request) typ() types.Type {
	typ, _ := types.Read(r.result.Set, now())
	return typ
}

// fields reads a set or map, and replies with write. A missing key has no fields. Only some fields are read if there are
// names, which must stay valid.
func (c *call) fields(typ types.Type, names [][]byte, write func(*writer, []types.Field)) {
	if !c.reserve(core.OpGet, bytesOf(names)) {
		return
	}
	var fields []types.Field
	c.reply = func(_ *call, w *writer) { write(w, fields) }
	c.read(func(r *request) {
		var found types.Type
		if len(names) > 0 && len(names) <= fewNames {
			found, fields = types.ReadOnly(r.result.Set, now(), names)
		} else {
			found, fields = types.Read(r.result.Set, now())
		}
		if found != typ && found != types.None {
			c.fail(syntax.ErrWrongType)
		}
		if len(names) > 1 { // a name may be repeated, and then its value is too
			c.reserve(core.OpGet, replySize(fields, names))
		}
	})
}

// fewNames is for how many names it is faster not to read all fields.
const fewNames = 16

// replySize returns the memory of a reply with a value for each name, in bytes.
func replySize(fields []types.Field, names [][]byte) (n int64) {
	for _, name := range names {
		n += replyEntryBytes + int64(len(syntax.Find(fields, name)))
	}
	return n
}

// notNil returns data that writeData does not take for null.
func notNil(data []byte) []byte {
	if data == nil {
		return []byte{}
	}
	return data
}

// update changes the key of the call, and replies with the resulting number.
func (c *call) update(typ types.Type, changes []types.Change) {
	u := types.Update{Type: typ, Changes: changes}
	if err := u.Check(); err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	c.reply = func(c *call, w *writer) { w.integer(c.first.result.Number) }
	c.add(c.key).update(u)
}

// update starts to change the key of the request.
func (r *request) update(u types.Update) {
	u.Detach() // from the arguments
	r.Op, r.Update = core.OpUpdate, &u
	r.start(&r.Request)
}

// end changes when the key of the request ends. If previous is set, the next result has the key as it was just before that.
func (r *request) end(at int64, previous bool) {
	u := types.Update{Changes: []types.Change{{Action: types.End}}}
	r.again(&core.Request{Op: core.OpUpdate, Key: r.Key, Update: &u, Options: core.Options{Expires: at, Previous: previous}})
}

// hasPrevious reports whether the result of end has the key as it was. Nodes of release d80f058e do not return it, and
// neither does a node that has recognized the request as a repeated one.
func (r *request) hasPrevious() bool { return len(r.result.Set.Versions) > 0 }

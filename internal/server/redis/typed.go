package redis

import (
	"bytes"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/types"
)

// read reads a key of any type, and then calls then unless it is nil.
func (c *call) read(key core.Key, then func(*request)) {
	r := c.add(key)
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
	var fields []types.Field
	c.reply = func(_ *call, w *writer) { write(w, fields) }
	c.read(c.key, func(r *request) {
		var found types.Type
		if len(names) > 0 && len(names) <= fewNames {
			found, fields = types.ReadOnly(r.result.Set, now(), names)
		} else {
			found, fields = types.Read(r.result.Set, now())
		}
		if found != typ && found != types.None {
			c.fail(errWrongType)
		}
	})
}

// fewNames is for how many names it is faster not to read all fields.
const fewNames = 16

// find returns the value of a member or field, or nil without it. The fields are sorted by name.
func find(fields []types.Field, name []byte) []byte {
	if i, found := slices.BinarySearchFunc(fields, name, func(f types.Field, name []byte) int { return bytes.Compare(f.Name, name) }); found {
		return append([]byte{}, fields[i].Value...)
	}
	return nil
}

// update changes the key of the call, and replies with the resulting number.
func (c *call) update(typ types.Type, changes []types.Change) {
	u := types.Update{Type: typ, Changes: changes}
	if err := u.Check(); err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	c.reply = func(c *call, w *writer) { w.integer(c.first.result.Number) }
	r := c.add(c.key)
	r.Op, r.Value = core.OpUpdate, u.Encode()
	r.start(&r.Request)
}

// end changes when the key that the request has read ends. It is for then.
func (r *request) end(at int64) {
	u := types.Update{Changes: []types.Change{{Action: types.End}}}
	q := &core.Request{Op: core.OpUpdate, Key: r.Key, Value: u.Encode()}
	q.Options.Expires = at
	r.again(q)
}

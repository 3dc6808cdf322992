package redis

import (
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// read reads the key of the call, which may have any type, and then calls then unless it is nil.
func (c *call) read(then func(*request)) { c.add(c.key).read(then) }

// read is call.read for the key of the request.
func (r *request) read(then func(*request)) {
	r.Op, r.Options.Typed, r.then = clientop.OpGet, true, then
	r.start(&r.Request)
}

// readOnly is read for a command that needs only the type, the expiry and some fields.
func (r *request) readOnly(names types.Names, then func(*request)) {
	r.Names = names
	r.read(then)
}

// readHead is read for a command that needs only the type and the expiry.
func (r *request) readHead(then func(*request)) {
	r.Options.Fetch = clientop.FetchHead
	r.readOnly(types.NoNames(), then)
}

// typ returns the type of the key that read has found.
func (r *request) typ() types.Type {
	typ, _ := types.Read(r.result.Set, now())
	return typ
}

// notNil returns data that is not nil, where nil would mean that there is no value.
func notNil(data []byte) []byte {
	if data == nil {
		return []byte{}
	}
	return data
}

func replyNumber(c *call, w *writer) { w.integer(c.first.result.Number) }

// update starts to change the key of the call.
func (c *call) update(u types.Update) {
	if err := u.Check(); err != nil {
		c.failAndCount(refusal.TooLarge, "ERR "+err.Error())
		return
	}
	c.add(c.key).update(u)
}

// update starts to change the key of the request.
func (r *request) update(u types.Update) {
	u.Detach() // from the arguments
	r.Op, r.Update = clientop.OpUpdate, &u
	r.start(&r.Request)
}

// setExpiry changes when the key of the request expires. If previous is set, the next result has the key as it was just before that.
func (r *request) setExpiry(at int64, previous bool) {
	r.again(&clientop.Request{Op: clientop.OpUpdate, Key: r.Key, Update: types.ExpireUpdate(), Options: clientop.Options{Expires: at, Previous: previous}})
}

// hasPrevious reports whether the result of expire has the key as it was. A node that has recognized the request as a
// repeated one does not return it.
func (r *request) hasPrevious() bool { return len(r.result.Set.Versions) > 0 }

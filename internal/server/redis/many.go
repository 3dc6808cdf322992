package redis

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// A handler of a command with several keys starts a request for one key after the other, and waits while too many of them
// run. Requests that have ended are not kept, so a million keys need little more memory than their arguments. The
// connection reads no further command meanwhile.

// next returns a request for a key, which the caller must start. It first waits until fewer than maxKeysAtOnce run. It
// returns nil if the call has failed.
func (c *call) next(key []byte) *request {
	if !c.beginKey() {
		return nil
	}
	return &request{call: c, ofMany: true, Key: kvstore.NewKey(key)}
}

// beginKey waits until the work on a further key may begin, and counts it until endKey. It returns false if the call has failed.
func (c *call) beginKey() bool {
	if !c.await(maxKeysAtOnce - 1) {
		return false
	}
	c.countKeyAsOpen()
	return true
}

// countKeyAsOpen is beginKey without the wait.
func (c *call) countKeyAsOpen() {
	c.session.mu.Lock()
	c.open++
	c.session.mu.Unlock()
}

func (c *call) endKey() {
	c.session.mu.Lock()
	c.open--
	c.session.progress.Signal()
	c.session.mu.Unlock()
}

// await waits until at most n requests of next run, and reports whether the call is still without a failure. Only a handler
// may call it.
func (c *call) await(n int) bool {
	t := c.session
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waitWhile(func() bool { return c.open > n }) // the runtime answers every request
	return c.failure == ""
}

// endStep notes that a result was handled. A request of next ends if that has not made it ask again.
func (r *request) endStep() {
	if r.steps.Add(-1) > 0 {
		return
	}
	r.call.countKey(r.Key.Bytes(), r.usage)
	if !r.ofMany {
		return
	}
	r.release()
	r.call.endKey()
}

// release forgets the result of a request of next, and releases the memory that the request has reserved so far.
func (r *request) release() {
	r.result = clientop.Result{}
	r.call.release(r.held.Swap(0))
}

// release releases memory of the call before its reply is sent.
func (c *call) release(n int64) {
	c.held.Add(-n)
	c.session.held.Add(-n)
	c.session.server.memory.Release(n)
}

// keep keeps the memory of the latest result reserved until the reply is sent. It is for then.
func (r *request) keep() { r.held.Add(-rules.DataBytes(r.result.Set)) }

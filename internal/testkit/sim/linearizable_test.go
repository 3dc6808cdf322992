package sim

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// callHistory builds the history of a guarded key. Each call begins a second after the one before.
type callHistory struct{ key guardedKey }

func (h *callHistory) add(c *guardedCall) {
	c.key = &h.key
	c.began = time.Duration(len(h.key.calls)+1) * time.Second
	c.ended = c.began + time.Second/2
	h.key.calls = append(h.key.calls, c)
}

// write adds a write that has succeeded with a version. Without data, it changes only the expiry.
func (h *callHistory) write(data string, expires int64, version uint64) {
	c := writeOf(data, expires, version)
	c.result = clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Guarded: &clientop.GuardedValue{Version: version}}
	h.add(c)
}

// timeOut adds a write with an unknown outcome. Proposers have tried some versions for it, up to the end of the history.
func (h *callHistory) timeOut(data string, expires int64, versions ...uint64) {
	c := writeOf(data, expires, versions...)
	c.result = clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}
	c.proposed = time.Minute
	h.add(c)
}

func writeOf(data string, expires int64, versions ...uint64) *guardedCall {
	c := &guardedCall{op: clientop.OpGuardedWrite, onlyExpiry: data == "", versions: versions}
	c.write.Value = clientop.GuardedValue{Type: types.Value, Data: []byte(data), Expires: expires}
	if c.onlyExpiry {
		c.write.If = clientop.IfExists
	}
	return c
}

// read adds a read. Without data, it has found no value.
func (h *callHistory) read(data string, expires int64, version uint64) {
	v := &clientop.GuardedValue{}
	if data != "" {
		v = &clientop.GuardedValue{Type: types.Value, Data: []byte(data), Expires: expires, Version: version}
	}
	h.add(&guardedCall{op: clientop.OpGuardedGet, result: clientop.Result{Code: contract.CodeOK, Guarded: v}})
}

// A short round proposes a version before a majority has promised it, so another write may get the same one.
func TestWritesWithSeveralProposedVersions(t *testing.T) {
	past, future := int64(epoch), int64(epoch+time.Hour)
	for _, tt := range []struct {
		name    string
		history func(h *callHistory)
		valid   bool
	}{
		{"another write gets the first version of a change of the expiry", func(h *callHistory) {
			h.timeOut("", past, 10, 20)
			h.write("x", 0, 10)
			h.read("x", 0, 10)
			h.read("", 0, 0)
		}, true},
		{"a change of the expiry gets the second version of a write", func(h *callHistory) {
			h.timeOut("x", 0, 10, 20)
			h.read("x", 0, 10)
			h.write("", future, 20)
			h.read("x", future, 20)
		}, true},
		{"a write takes effect with its second version", func(h *callHistory) {
			h.timeOut("x", 0, 10, 20)
			h.read("x", 0, 20)
		}, true},
		{"a write takes effect with both versions", func(h *callHistory) {
			h.timeOut("x", 0, 10, 20)
			h.read("x", 0, 10)
			h.read("x", 0, 20)
		}, false},
		{"a write has a version that nobody has proposed", func(h *callHistory) {
			h.timeOut("x", 0, 10, 20)
			h.read("x", 0, 15)
		}, false},
		{"a change of the expiry takes effect with a version that is taken", func(h *callHistory) {
			h.timeOut("", past, 10)
			h.write("x", 0, 10)
			h.read("", 0, 0)
		}, false},
	} {
		h := callHistory{guardedKey{database: 1, name: kvstore.NewKey("k")}}
		tt.history(&h)
		g := &guardedRun{w: &world{facts: &facts{now: time.Hour}}, stats: &GuardedStats{}}
		if obstacle := g.findOrder(g.effectsOf(&h.key), 0); (obstacle == "") != tt.valid {
			t.Errorf("%s: the history has a valid order: %v; want %v %s", tt.name, obstacle == "", tt.valid, obstacle)
		}
	}
}

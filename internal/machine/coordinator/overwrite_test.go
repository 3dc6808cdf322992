package coordinator

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

func (b *bench) overwrite() clientop.Request {
	r := b.put(true)
	r.Options.Overwrite = true
	return r
}

// incremented returns a set after another node has added 5.
func incremented(t *testing.T, set version.Siblings, at time.Duration) version.Siblings {
	t.Helper()
	r, code := increment(5).Apply(set, types.Stamp{Actor: version.Actor{Node: "b", Epoch: version.Epoch{Start: 1, Seq: 1}}, Wall: int64(at)})
	if code != contract.CodeOK {
		t.Fatal(code)
	}
	return r.Set
}

// B has increments that A has missed. No owner ever has the new number beside them, so no other write can build on both.
func TestOverwriteOfACounter(t *testing.T) {
	b := newBench(t, "a", 3)
	r := b.overwrite()
	r.Value = []byte("0")
	missed := incremented(t, version.Siblings{}, b.now.Wall+5*time.Second) // a clock is ahead
	b.submit(r)
	b.answer(b.take("b"), &core.ReadReply{Set: missed})
	set, err := version.Merge(incremented(t, missed, b.now.Wall), b.take("b").Msg.(*core.Apply).Set)
	if _, fields := types.Read(set, int64(b.now.Wall)); err != nil || len(fields) != 1 || string(fields[0].Value) != "5" {
		t.Errorf("after a concurrent increment by 5, the counter has %q: %v", fields, err)
	}
}

func TestOverwriteWaitsForROwnersWhileTheyMayAnswer(t *testing.T) {
	for _, op := range []clientop.Op{clientop.OpPut, clientop.OpDelete} {
		for _, reached := range []bool{true, false} {
			b := newBench(t, "a", 3)
			r := b.overwrite()
			r.Op, r.Options.W = op, 1
			b.submit(r)
			b.commit()
			b.silent()
			if reached {
				b.answer(b.take("b"), &core.ReadReply{Set: setOf("old")})
			} else {
				b.pass(b.config.PeerTimeout + 50*ms)
			}
			b.commit()
			if got := b.result(); got.Outcome != clientop.Written || reached != got.Context.Dominates(setOf("old").Clock) {
				t.Errorf("%v; owners are reached: %t: %+v", op, reached, got)
			}
		}
	}
}

func (b *bench) getOwned() clientop.Request {
	return clientop.Request{Op: clientop.OpGet, Key: newKey(b.key(true))}
}

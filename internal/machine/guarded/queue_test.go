package guarded

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Only a part of a burst begins at once. The other requests follow, and none fails.
func TestBurstWaits(t *testing.T) {
	c := newCluster(t, "abc")
	var all []*reply
	for range 3 * admission.IdleRunning {
		all = append(all, c.write("a", clientop.GuardedWrite{Value: value("v")}))
	}
	if a := c.nodes["a"]; a.proposals != admission.IdleRunning || a.Waiting() != 2*admission.IdleRunning {
		t.Fatalf("%d writes are proposed, %d wait", a.proposals, a.Waiting())
	}
	c.run("abc", time.Second)
	for i, r := range all {
		if !r.won() {
			t.Fatalf("write %d has ended with %v", i, r.Code)
		}
	}
}

// A write that waits in vain is not written, and the node forgets it.
func TestWaitingWriteEnds(t *testing.T) {
	for name, tt := range map[string]struct {
		beginWithin time.Duration
		end         func(c *cluster)
		want        contract.Code
	}{
		"its time is over":          {time.Hour, func(c *cluster) { c.run("a", 2800*time.Millisecond) }, contract.CodeOverloaded},
		"its time to begin is over": {time.Second, func(c *cluster) { c.run("a", time.Second) }, contract.CodeTimeout},
		"the node stops": {time.Hour, func(c *cluster) {
			c.step("a", func(_ core.Now, out *core.Out) { c.nodes["a"].Abandon(out) })
		}, contract.CodeStopped},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, "abc")
			a := c.nodes["a"]
			a.limiter = newLimiter(Config{MaxRunning: 1})
			a.limiter.Began(0, 0)
			r := c.submit("a", &clientop.Request{
				Op: clientop.OpGuardedWrite, Guarded: &clientop.Guarded{Write: clientop.GuardedWrite{Value: value("v")}}, BeginBy: c.Now + tt.beginWithin,
			})
			if tt.end(c); r.Code != tt.want || r.Outcome != clientop.NotWritten || a.clients > 0 || len(a.open) > 0 {
				t.Errorf("the write ends with %v, %v; want %v. %d clients and the writes %v are left", r.Code, r.Outcome, tt.want, a.clients, a.open)
			}
		})
	}
}

package runtime_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// TestBreakerSkipsASilentPeer blocks all messages from n3 to n1. Both nodes still hear of each
// other through n2, so they stay alive. This is like a stopped process, or a link that is broken
// in one direction. The first calls of n1 wait for n3. As soon as the breaker is open, no
// request waits for n3, and after the link is repaired n3 is used again. Without breakers, reads
// wait for n3 again each time its failures are forgotten. Selection by latency is off, because
// it would avoid n3 too.
func TestBreakerSkipsASilentPeer(t *testing.T) {
	for _, on := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := tunedCluster(t, 3, nil, func(o *node.Options) {
				if o.Coordinator.Select = false; !on {
					o.Breaker = breaker.Config{}
				}
			})
			c.load(t, time.Second, true)
			c.network.CutOneWay("n3", "n1")
			slowest := c.load(t, 5*time.Second, true)
			if slowest < leastWait {
				t.Errorf("breakers on: %v: no request has waited for the silent node", on)
			}
			wantCircuit(t, c, on, core.CircuitOpen)
			slowest = c.load(t, 2*time.Second, true)
			slowest = max(slowest, c.load(t, 20*time.Second, false))
			t.Logf("breakers on: %v: slowest request in 22 s: %v", on, slowest)
			if waited := slowest >= leastWait; waited == on {
				t.Errorf("breakers on: %v: a request has waited: %v", on, waited)
			}
			c.network.Heal()
			time.Sleep(30 * time.Second)
			wantCircuit(t, c, on, core.CircuitClosed)
			c.load(t, time.Second, true)
			if changes := c.nodes[0].Status().Members[2].Changes; on && (changes.Opened == 0 || changes.Closed != 1) {
				t.Errorf("changes of the breaker: %+v", changes)
			}
		})
	}
}

// leastWait is the shortest time that a read waits for a slow node before it asks another one.
// Messages on the in-memory network take no time.
const leastWait = time.Millisecond

// load reads through the first node for this length of time. With puts it writes each key before
// it reads it. It returns the longest duration of a request.
func (c *cluster) load(t *testing.T, d time.Duration, puts bool) (slowest time.Duration) {
	t.Helper()
	for i, end := 0, time.Now().Add(d); time.Now().Before(end); i++ {
		key := fmt.Sprint("key-", i%50)
		began := time.Now()
		if puts {
			if r := c.put(0, key, "v"); r.Outcome != clientop.Written {
				t.Fatalf("put %s: %+v", key, r)
			}
		}
		if r := c.get(0, key); r.Code != contract.CodeOK {
			t.Fatalf("get %s: %+v", key, r)
		}
		slowest = max(slowest, time.Since(began))
		time.Sleep(20 * time.Millisecond)
	}
	return slowest
}

// wantCircuit checks the first node's breaker for the third node.
func wantCircuit(t *testing.T, c *cluster, on bool, s core.CircuitState) {
	t.Helper()
	if !on {
		s = core.CircuitClosed
	}
	if got := c.nodes[0].Status().Members[2].Circuit.State; got != s {
		t.Errorf("the breaker is %v; want %v", got, s)
	}
}

package runtime_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
)

// machineClocks are the clocks of a node's machine. The awake clock is virtual time. The test
// sets the others.
type machineClocks struct {
	began     time.Time
	suspended atomic.Int64 // total time of suspension
	set       atomic.Int64 // total adjustment of the wall clock
}

func (m *machineClocks) clocks() runtime.Clocks {
	awake := func() time.Duration { return time.Since(m.began) }
	boot := func() time.Duration { return awake() + time.Duration(m.suspended.Load()) }
	return runtime.Clocks{
		Now: func() (time.Duration, time.Duration) {
			return time.Duration(m.began.UnixNano()) + boot() + time.Duration(m.set.Load()), awake()
		},
		Awake: awake, Boot: boot,
	}
}

// newClocked returns a cluster in which the test controls the clocks of the first node.
func newClocked(t *testing.T, nodes int, engine func(runtime.Engine) runtime.Engine) (*cluster, *machineClocks) {
	t.Helper()
	machine := &machineClocks{began: time.Now()}
	c := &cluster{t: t, network: newNetwork(), machine: machine}
	if nodes == 1 {
		c.tune = func(o *node.Options) { o.N, o.Coordinator.R, o.Coordinator.W = 1, 1, 1 }
	}
	c.form(nodes, engine)
	return c, machine
}

// TestMessageFromBeforeASuspension checks that a message which was sent before the machine was
// suspended has expired when the node processes it.
func TestMessageFromBeforeASuspension(t *testing.T) {
	for how, happens := range map[string]func(*machineClocks){
		"suspended": func(m *machineClocks) { m.suspended.Add(int64(time.Hour)) },
		"paused":    func(m *machineClocks) { m.set.Add(int64(time.Hour)) },
	} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := &slowEngine{}
				c, machine := newClocked(t, 1, func(e runtime.Engine) runtime.Engine {
					disk.Engine = e.(*memory.Engine)
					return disk
				})
				n := c.nodes[0]
				disk.hold() // this also blocks the loop of the key
				put := make(resultChannel, 1)
				n.Enqueue(&clientop.Request{Op: clientop.OpPut, Key: kvstore.NewKey("k"), Value: []byte("v"), Options: clientop.Options{Overwrite: true}}, time.Minute, put)
				go n.Process()
				synctest.Wait()
				answered := make(chan contract.Code)
				go func() {
					_, code := n.Ask(t.Context(), name(1), kvstore.NewKey("k"), &core.Read{Key: kvstore.NewKey("k")}, id.MaxMessageAge-time.Second)
					answered <- code
				}()
				synctest.Wait()
				happens(machine)
				disk.release()
				if code := <-answered; code != contract.CodeTimeout {
					t.Errorf("a message from before the suspension is answered: %v", code)
				}
				if n := n.Counters().ExpiredMessages; n != 1 {
					t.Errorf("%d messages have expired; want 1", n)
				}
				<-put
			})
		})
	}
}

// TestRequestExpiresAfterASuspension checks that a request which expired while the machine was
// suspended is answered soon afterwards, although its timer stood still.
func TestRequestExpiresAfterASuspension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, machine := newClocked(t, 3, nil)
		c.network.Isolate("n1")
		began := time.Now()
		result := make(resultChannel, 1)
		c.nodes[0].Enqueue(&clientop.Request{Op: clientop.OpPut, Key: kvstore.NewKey("k"), Value: []byte("v"), Options: clientop.Options{Overwrite: true, W: 3}}, 50*time.Second, result)
		c.nodes[0].Process()
		synctest.Wait()
		machine.suspended.Add(int64(time.Hour))
		r := <-result
		if took := time.Since(began); r.Code == contract.CodeOK || took > 2*time.Second {
			t.Errorf("a put without reachable peers ends with %v, %v after the suspension", r.Code, took)
		}
	})
}

// TestRequestsSucceedAfterTheClockWasSet sets the wall clock of a node several times. Soon after
// each time requests succeed, and all nodes are alive.
func TestRequestsSucceedAfterTheClockWasSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, machine := newClocked(t, 3, nil)
		for i, by := range []time.Duration{50 * 365 * 24 * time.Hour, -time.Hour, time.Hour, time.Minute, -time.Second} {
			machine.set.Add(int64(by))
			time.Sleep(3 * time.Second)
			for n := range c.nodes {
				key := fmt.Sprint(i, n)
				if r := c.put(n, key, "v"); r.Outcome != clientop.Written {
					t.Errorf("set by %v: a put through %s ends with %v", by, name(n), r.Code)
				}
				if r := c.get(0, key); r.Code != contract.CodeOK || len(r.Set.Live()) != 1 {
					t.Errorf("set by %v: a get ends with %v", by, r.Code)
				}
				for _, m := range c.nodes[n].Status().Members {
					if m.Status != core.Alive {
						t.Errorf("set by %v: to %s the status of %s is %v", by, name(n), m.ID, m.Status)
					}
				}
			}
		}
	})
}

package node_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// jobCost is what the machines of three owners need for one request. Allocations include those of the assertions.
type jobCost struct {
	lookups, messages, sentBytes, storedBytes, allocations, allocatedBytes int
}

// owners are three shards that own all keys.
type owners struct {
	t      *testing.T
	shards map[id.Node]*testShard
	queue  []core.Envelope
	cost   jobCost

	missWrites []id.Node // they get no Apply
	successes  int       // since the latest deliverAll
	latest     clientop.Result
}

// countedStore counts the lookups of records.
type countedStore struct {
	*coretest.Store
	lookups *int
}

func (s countedStore) Get(key []byte) ([]byte, error) {
	if kvstore.IsDataKey(key) {
		*s.lookups++
	}
	return s.Store.Get(key)
}

func newOwners(t *testing.T) *owners {
	c := &owners{t: t, shards: make(map[id.Node]*testShard)}
	l := newLayout(t, "n1", "n2", "n3")
	for _, m := range l.Members() {
		o := controlOptions("a:1")
		o.Self, o.Start, o.Shards, o.RecordCacheBytes = m.ID, 1, 1, 16<<20
		o.LargeVersions, o.IndexBytes, o.Coordinator.RepairBytes, o.Seed = 64, 16<<20, 1<<20, uint64(len(c.shards))
		s := &testShard{options: o, store: coretest.NewStore(), layout: l, now: core.Now{Mono: time.Minute, Wall: time.Hour}}
		s.Shard = node.NewShard(o, 0, countedStore{s.store, &c.cost.lookups})
		v := stableView(m.ID, l)
		v.Clock = core.Clock{State: core.ClockRight, Origin: s.now.Wall - s.now.Mono}
		s.SetView(s.now, v, &s.out)
		s.commit()
		c.shards[m.ID] = s
	}
	return c
}

// run submits some requests to n1, and delivers messages until all have succeeded.
func (c *owners) run(requests ...clientop.Request) {
	c.submit("n1", requests...)
	if successes := c.deliverAll(); successes != len(requests) {
		c.t.Fatalf("%d of %d requests have succeeded", successes, len(requests))
	}
}

// submit submits some requests in one drain.
func (c *owners) submit(to id.Node, requests ...clientop.Request) {
	s := c.shards[to]
	for i := range requests {
		requests[i].Arrived, requests[i].Deadline = s.now.Mono, s.now.Mono+time.Second
		s.Submit(s.now, &requests[i], &s.out)
	}
	s.Tick(s.now, &s.out)
	c.carryOut(s)
}

// deliverAll delivers messages until none is left, and returns how many requests have succeeded.
func (c *owners) deliverAll() (successes int) {
	for i := 0; i < len(c.queue); i++ {
		s := c.shards[c.queue[i].To]
		s.Deliver(s.now, &c.queue[i], &s.out)
		c.carryOut(s)
	}
	successes, c.successes, c.queue = c.successes, 0, c.queue[:0]
	return successes
}

// carryOut makes the writes of a shard durable, and queues the messages of its coordinator and replica.
func (c *owners) carryOut(s *testShard) {
	for range 2 { // the second time for what has waited for the disk
		for _, w := range s.out.Writes {
			c.cost.storedBytes += len(w.Key) + len(w.Value) - w.Kept
		}
		for _, sends := range [][]core.Envelope{s.out.Sends, s.out.SendsHeld} {
			for _, e := range sends {
				c.send(e)
			}
		}
		for _, r := range s.out.Replies {
			c.latest = r.Result
			if r.Result.Code == contract.CodeOK {
				c.successes++
			}
		}
		s.commit()
	}
}

func (c *owners) send(e core.Envelope) {
	_, isWrite := e.Msg.(*core.Apply)
	if e.Req.Machine() != core.MachineCoordinator || isWrite && slices.Contains(c.missWrites, e.To) {
		return
	}
	c.queue = append(c.queue, e)
	c.cost.messages++
	switch m := e.Msg.(type) {
	case *core.Apply:
		c.cost.sentBytes += m.Set.Size() + m.Summary.Size()
	case *core.ReadReply:
		c.cost.sentBytes += m.Set.Size() + m.Summary.Size()
	}
}

// jobKeys is the number of keys for which a job is measured. The table of the record cache grows at about 580 keys,
// which would count for the job that adds the third group of keys.
const jobKeys = 180

// measure returns the cost of a request. Each drain has copies of one request, for another key.
func (c *owners) measure(prefix string, r clientop.Request, copies int) jobCost {
	drains := make([][]clientop.Request, jobKeys)
	for i := range drains {
		r.Key = newKey(fmt.Sprint(prefix, i))
		drains[i] = slices.Repeat([]clientop.Request{r}, copies)
	}
	var before, after runtime.MemStats
	c.cost = jobCost{}
	runtime.ReadMemStats(&before)
	for _, requests := range drains {
		c.run(requests...)
	}
	runtime.ReadMemStats(&after)
	return c.cost.per(jobKeys*copies, &before, &after)
}

// per returns the cost of one of n requests, with the allocations between two moments.
func (c jobCost) per(n int, before, after *runtime.MemStats) jobCost {
	return jobCost{
		c.lookups / n, c.messages / n, c.sentBytes / n, c.storedBytes / n,
		int(after.Mallocs-before.Mallocs) / n, int(after.TotalAlloc-before.TotalAlloc) / n,
	}
}

func changeRequest(typ types.Type, field string) clientop.Request {
	return clientop.Request{Op: clientop.OpUpdate, Update: &types.Update{Type: typ, Changes: []types.Change{{Action: types.Add, Field: []byte(field), Number: 1}}}}
}

// TestCostOfJobs limits what the requests of sessions, rate limits and carts cost. They are those that the server for Redis sends.
func TestCostOfJobs(t *testing.T) {
	c, expires := newOwners(t), int64(2*time.Hour)
	save := clientop.Request{Op: clientop.OpPut, Value: make([]byte, 1<<10), Options: clientop.Options{Overwrite: true, Expires: expires}}
	extend := clientop.Request{Op: clientop.OpUpdate, Update: types.ExpireUpdate(), Options: clientop.Options{IfExists: true, Expires: expires + 1}}
	remove := clientop.Request{Op: clientop.OpDelete, Options: clientop.Options{Overwrite: true, Previous: true, IfExists: true}}
	for i := range 20 {
		c.measure("cart", changeRequest(types.Map, fmt.Sprint("item", i)), 1)
	}
	for _, job := range []struct {
		name, keys string
		request    clientop.Request
		copies     int
		most       jobCost
	}{
		{"login", "session", save, 1, jobCost{3, 6, 2200, 3500, 30, 9600}},
		{"get", "session", clientop.Request{Op: clientop.OpGet}, 1, jobCost{0, 2, 10, 0, 4, 450}},
		{"visit", "session", extend, 1, jobCost{0, 6, 150, 3700, 39, 7200}},
		{"save", "session", save, 1, jobCost{0, 6, 2300, 3700, 31, 6400}},
		{"logout", "session", remove, 1, jobCost{0, 6, 200, 600, 30, 2900}},
		{"first hit of a rate limit", "rate", changeRequest(types.Value, ""), 1, jobCost{3, 6, 150, 300, 30, 2800}},
		{"its expiry", "rate", extend, 1, jobCost{0, 6, 300, 500, 26, 4200}},
		{"a further hit", "rate", changeRequest(types.Value, ""), 1, jobCost{0, 6, 400, 450, 35, 3900}},
		{"ten hits at once", "rate", changeRequest(types.Value, ""), 10, jobCost{0, 0, 40, 45, 4, 450}},
		{"cart", "cart", changeRequest(types.Map, "item7"), 1, jobCost{0, 6, 200, 3500, 47, 24500}},
	} {
		c.measure(job.keys, job.request, job.copies).mustBeWithin(t, job.name, job.most)
	}
}

func (c jobCost) mustBeWithin(t *testing.T, name string, most jobCost) {
	t.Helper()
	t.Logf("%s: %+v", name, c)
	movesMore := c.lookups > most.lookups || c.messages > most.messages || c.sentBytes > most.sentBytes || c.storedBytes > most.storedBytes
	if movesMore || c.allocations > most.allocations || c.allocatedBytes > most.allocatedBytes {
		t.Errorf("%s costs %+v; the limits are %+v", name, c, most)
	}
}

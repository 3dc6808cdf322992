package node_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// jobCost is what the machines of three owners need for one request. Allocations include those of the assertions.
type jobCost struct {
	lookups, messages, sentBytes, storedBytes, allocations, allocatedBytes int
}

// owners are three shards that own all keys. The first one gets the requests.
type owners struct {
	t      *testing.T
	shards map[id.Node]*testShard
	queue  []core.Envelope
	cost   jobCost
}

// countedStore counts the lookups of records.
type countedStore struct {
	*coretest.Store
	lookups *int
}

func (s countedStore) Get(key []byte) ([]byte, error) {
	if core.IsDataKey(key) {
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
		s := &testShard{options: o, store: coretest.NewStore(), layout: l, now: core.Now{Mono: time.Minute, Wall: time.Hour}}
		s.Shard = node.NewShard(o, 0, countedStore{s.store, &c.cost.lookups})
		v := stableView(m.ID, l)
		v.Agreed, v.Format, v.Clock = core.FormatNewest, core.FormatNewest, core.Clock{State: core.ClockRight, Origin: s.now.Wall - s.now.Mono}
		s.SetView(s.now, v, &s.out)
		s.commit()
		c.shards[m.ID] = s
	}
	return c
}

// run submits some requests in one drain, and delivers messages until all have succeeded.
func (c *owners) run(requests ...core.Request) {
	first := c.shards["n1"]
	for i := range requests {
		requests[i].Arrived, requests[i].Deadline = first.now.Mono, first.now.Mono+time.Second
		first.Submit(first.now, &requests[i], &first.out)
	}
	first.Tick(first.now, &first.out)
	answers := c.carryOut(first)
	for i := 0; i < len(c.queue); i++ {
		s := c.shards[c.queue[i].To]
		s.Deliver(s.now, &c.queue[i], &s.out)
		answers += c.carryOut(s)
	}
	if c.queue = c.queue[:0]; answers != len(requests) {
		c.t.Fatalf("%d of %d requests have succeeded", answers, len(requests))
	}
}

// carryOut makes the writes of a shard durable, and queues the messages of its coordinator and replica. It returns the number of successes.
func (c *owners) carryOut(s *testShard) (successes int) {
	for range 2 { // the second time for what has waited for the disk
		for _, w := range s.out.Writes {
			c.cost.storedBytes += len(w.Key) + len(w.Value)
		}
		for _, sends := range [][]core.Envelope{s.out.Sends, s.out.SendsHeld} {
			for _, e := range sends {
				c.send(e)
			}
		}
		for _, r := range s.out.Replies {
			if r.Result.Code == core.CodeOK {
				successes++
			}
		}
		s.commit()
	}
	return successes
}

func (c *owners) send(e core.Envelope) {
	if e.Req.Machine() != core.MachineCoordinator {
		return
	}
	c.queue = append(c.queue, e)
	c.cost.messages++
	switch m := e.Msg.(type) {
	case *core.Apply:
		c.cost.sentBytes += m.Set.Size()
	case *core.ReadReply:
		c.cost.sentBytes += m.Set.Size()
	}
}

// jobKeys is the number of keys for which a job is measured. The table of the record cache grows at about 580 keys,
// which would count for the job that adds the third group of keys.
const jobKeys = 180

// measure returns the cost of a request. Each drain has copies of one request, for another key.
func (c *owners) measure(prefix string, r core.Request, copies int) jobCost {
	drains := make([][]core.Request, jobKeys)
	for i := range drains {
		r.Key = newKey(fmt.Sprint(prefix, i))
		drains[i] = slices.Repeat([]core.Request{r}, copies)
	}
	var before, after runtime.MemStats
	c.cost = jobCost{}
	runtime.ReadMemStats(&before)
	for _, requests := range drains {
		c.run(requests...)
	}
	runtime.ReadMemStats(&after)
	n := jobKeys * copies
	return jobCost{
		c.cost.lookups / n, c.cost.messages / n, c.cost.sentBytes / n, c.cost.storedBytes / n,
		int(after.Mallocs-before.Mallocs) / n, int(after.TotalAlloc-before.TotalAlloc) / n,
	}
}

func changeRequest(typ types.Type, field string) core.Request {
	return core.Request{Op: core.OpUpdate, Update: &types.Update{Type: typ, Changes: []types.Change{{Action: types.Add, Field: []byte(field), Number: 1}}}}
}

// TestCostOfJobs limits what the requests of sessions, rate limits and carts cost. They are those that the server for Redis sends.
func TestCostOfJobs(t *testing.T) {
	c, expires := newOwners(t), int64(2*time.Hour)
	save := core.Request{Op: core.OpPut, Value: make([]byte, 1<<10), Options: core.Options{Overwrite: true, Expires: expires}}
	extend := core.Request{Op: core.OpUpdate, Update: types.ExpireUpdate(), Options: core.Options{IfExists: true, Expires: expires + 1}}
	remove := core.Request{Op: core.OpDelete, Options: core.Options{Overwrite: true, Previous: true, IfExists: true}}
	for i := range 20 {
		c.measure("cart", changeRequest(types.Map, fmt.Sprint("item", i)), 1)
	}
	for _, job := range []struct {
		name, keys string
		request    core.Request
		copies     int
		most       jobCost
	}{
		{"login", "session", save, 1, jobCost{3, 6, 2200, 3500, 30, 9600}},
		{"get", "session", core.Request{Op: core.OpGet}, 1, jobCost{0, 2, 10, 0, 4, 400}},
		{"visit", "session", extend, 1, jobCost{0, 6, 150, 3700, 39, 7200}},
		{"save", "session", save, 1, jobCost{0, 6, 2300, 3700, 31, 6400}},
		{"logout", "session", remove, 1, jobCost{0, 6, 200, 600, 30, 2900}},
		{"first hit of a rate limit", "rate", changeRequest(types.Value, ""), 1, jobCost{3, 6, 150, 300, 30, 2800}},
		{"its expiry", "rate", extend, 1, jobCost{0, 6, 300, 500, 26, 4200}},
		{"a further hit", "rate", changeRequest(types.Value, ""), 1, jobCost{0, 6, 400, 450, 35, 3900}},
		{"ten hits at once", "rate", changeRequest(types.Value, ""), 10, jobCost{0, 0, 40, 45, 4, 450}},
		{"cart", "cart", changeRequest(types.Map, "item7"), 1, jobCost{0, 6, 200, 3500, 47, 24500}},
	} {
		got, most := c.measure(job.keys, job.request, job.copies), job.most
		t.Logf("%s: %+v", job.name, got)
		movesMore := got.lookups > most.lookups || got.messages > most.messages || got.sentBytes > most.sentBytes || got.storedBytes > most.storedBytes
		if movesMore || got.allocations > most.allocations || got.allocatedBytes > most.allocatedBytes {
			t.Errorf("%s costs %+v; the limits are %+v", job.name, got, most)
		}
	}
}

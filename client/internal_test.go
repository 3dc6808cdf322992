package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/calc/latency"
	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// FuzzReplies checks that any reply gives a result or an error.
func FuzzReplies(f *testing.F) {
	f.Fuzz(func(t *testing.T, message []byte) {
		var m dynamov1.Replies
		if m.UnmarshalVT(message) != nil {
			return
		}
		c := &Client{}
		c.topology.Store(&topology{width: 1, owners: []uint16{0}, nodes: make([]member, 1)}) // a node without an address
		for _, reply := range m.Replies {
			for o := range clientop.Op(clientop.OpsWithVariants) {
				r := newRequest()
				r.Op, r.unanswered = o, 1 // another attempt is open, so the client does not send a new one
				ended, err := c.handleAnswer(r, &attempt{node: new(node), reply: reply})
				if !ended || err != nil {
					continue
				}
				if result, err := r.decode(reply); o == clientop.OpGet && (result.Context == nil) == (err == nil) {
					t.Fatalf("%v, %v", result, err)
				}
			}
		}
	})
}

// FuzzTopology checks that an accepted topology has owners for every key.
func FuzzTopology(f *testing.F) {
	f.Fuzz(func(t *testing.T, message, key []byte) {
		var m dynamov1.TopologyReply
		if m.UnmarshalVT(message) != nil {
			return
		}
		top, err := parseTopology(&m)
		if err != nil {
			return
		}
		owners := top.ownersOf(key)
		if len(owners) != int(m.Width) || len(owners) == 0 {
			t.Fatalf("%d owners of %d", len(owners), m.Width)
		}
		for _, o := range owners {
			_ = top.nodes[o]
		}
	})
}

func TestCorpora(t *testing.T) {
	for _, fuzzer := range []string{"FuzzReplies", "FuzzTopology"} {
		seeds, err := os.ReadDir(filepath.Join("testdata", "fuzz", fuzzer))
		if err != nil || len(seeds) == 0 {
			t.Errorf("%s has no corpus: %v", fuzzer, err)
		}
	}
}

// TestPartitions checks that the client and the ring assign a key to the same partition.
func TestPartitions(t *testing.T) {
	for _, partitions := range []int{1, 2, 64, 1 << 16} {
		l, err := ring.Form(partitions, 1, []ring.Member{{ID: "a", Weight: 1}})
		if err != nil {
			t.Fatal(err)
		}
		m := &dynamov1.TopologyReply{Partitions: uint32(partitions), Width: 1}
		for p := range partitions {
			m.Owners = append(m.Owners, uint32(p%maxNodes))
		}
		for range maxNodes {
			m.Nodes = append(m.Nodes, &dynamov1.TopologyNode{})
		}
		top, err := parseTopology(m)
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range []string{"", "a", "b", "some key", "another key"} {
			if got, want := top.ownersOf([]byte(key))[0], uint16(int(l.Partition([]byte(key)))%maxNodes); got != want {
				t.Errorf("%d partitions: %q is in %d, want %d", partitions, key, got, want)
			}
		}
	}
}

func TestTopologiesRefused(t *testing.T) {
	node := []*dynamov1.TopologyNode{{}}
	for name, m := range map[string]*dynamov1.TopologyReply{
		"nothing":                      {},
		"no nodes":                     {Partitions: 1, Width: 1, Owners: []uint32{0}},
		"three partitions":             {Partitions: 3, Width: 1, Owners: []uint32{0, 0, 0}, Nodes: node},
		"many partitions":              {Partitions: 1 << 17, Width: 1, Owners: make([]uint32, 1<<17), Nodes: node},
		"no owners":                    {Partitions: 2, Nodes: node},
		"too few owners":               {Partitions: 2, Width: 1, Owners: []uint32{0}, Nodes: node},
		"an owner that does not exist": {Partitions: 1, Width: 1, Owners: []uint32{1}, Nodes: node},
		"many nodes":                   {Partitions: 1, Width: 1, Owners: []uint32{0}, Nodes: make([]*dynamov1.TopologyNode, maxNodes+1)},
	} {
		if _, err := parseTopology(m); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// TestInstall checks that a topology is not replaced by an older one or by one of another
// cluster.
func TestInstall(t *testing.T) {
	c := &Client{learned: make(chan struct{})}
	install := func(cluster, layout uint64) error {
		return c.install(&topology{cluster: cluster, layout: layout, nodes: []member{{addr: "a:1"}}})
	}
	for _, s := range []struct {
		cluster, layout, want uint64
		fails                 bool
	}{{7, 3, 3, false}, {7, 2, 3, false}, {8, 9, 3, true}, {7, 4, 4, false}, {7, 4, 4, false}} {
		if err := install(s.cluster, s.layout); (err != nil) != s.fails {
			t.Errorf("layout %d of cluster %d: %v", s.layout, s.cluster, err)
		}
		if got := c.topology.Load(); got.cluster != 7 || got.layout != s.want {
			t.Errorf("after layout %d of cluster %d it is %d of %d", s.layout, s.cluster, got.layout, got.cluster)
		}
	}
	sick := &topology{cluster: 7, layout: 4, nodes: []member{{addr: "a:1", health: dead}}}
	if err := c.install(sick); err != nil || c.topology.Load() != sick {
		t.Errorf("the same layout, with a node that has died since: %v", err)
	}
}

// TestRemovedNodes checks that the client disconnects from a node that has left the
// topology, and refuses requests for it.
func TestRemovedNodes(t *testing.T) {
	_, c := queued(t)
	c.learned = make(chan struct{})
	if err := c.install(&topology{layout: 1, nodes: []member{{addr: "a:1"}, {addr: "b:1"}}}); err != nil {
		t.Fatal(err)
	}
	leaves, stays := c.nodes["a:1"], c.nodes["b:1"]
	leaves.once.Do(leaves.start)
	if err := c.install(&topology{layout: 2, nodes: []member{{addr: "b:1"}}}); err != nil {
		t.Fatal(err)
	}
	c.running.Wait() // for the goroutines of its links
	if err := leaves.put(&attempt{request: newRequest(), node: leaves}); !errors.Is(err, errDown) {
		t.Errorf("a node that has left: %v", err)
	}
	if c.nodes["b:1"] != stays || len(c.nodes) != 1 {
		t.Errorf("the nodes are %v", c.nodes)
	}
}

// TestAddressesToWatch checks that the topology is requested from the given addresses and from the nodes of the
// preferred datacentre, or of the others.
func TestAddressesToWatch(t *testing.T) {
	given := []member{{addr: "s:1"}}
	for _, test := range []struct {
		topology        *topology
		here, elsewhere []string
	}{
		{nil, []string{"s:1"}, []string{"s:1"}},
		{&topology{given: given, nodes: []member{{addr: "a:1"}, {}, {addr: "b:1"}}}, []string{"s:1", "a:1", "b:1"}, []string{"s:1"}},
		{
			&topology{preferred: "eu", nodes: []member{{addr: "a:1", datacentre: "eu"}, {addr: "b:1", datacentre: "us"}}},
			[]string{"a:1"},
			[]string{"b:1"},
		},
	} {
		c := &Client{seeds: []string{"s:1"}}
		c.topology.Store(test.topology)
		if got := c.addrsToWatch(true); !slices.Equal(got, test.here) {
			t.Errorf("%q; want %q", got, test.here)
		}
		if got := c.addrsToWatch(false); !slices.Equal(got, test.elsewhere) {
			t.Errorf("elsewhere: %q; want %q", got, test.elsewhere)
		}
	}
}

// TestPick checks the order in which a request tries three owners and a fourth node, by
// their state.
func TestPick(t *testing.T) {
	const fast, slow = time.Millisecond, time.Second
	type state struct {
		health  health
		slow    time.Duration
		stalled bool
		down    bool
	}
	for name, test := range map[string]struct {
		states    [4]state
		overwrite bool
		want      string
	}{
		"all are well":                {[4]state{}, false, "0123"},
		"the first is slow":           {[4]state{{slow: slow}, {slow: fast}}, false, "1023"},
		"and it is an overwrite":      {[4]state{{slow: slow}, {slow: fast}}, true, "0123"},
		"the first is suspected":      {[4]state{{health: suspected}}, true, "1203"},
		"the first has stalled":       {[4]state{{stalled: true}}, true, "1203"},
		"the first is unreachable":    {[4]state{{down: true}}, true, "1230"},
		"the first is dead":           {[4]state{{health: dead}}, true, "1230"},
		"all owners are dead":         {[4]state{{health: dead}, {health: dead}, {health: dead}}, false, "3012"},
		"one is only slow":            {[4]state{{health: dead}, {slow: slow}, {health: suspected, slow: fast}}, false, "1230"},
		"suspected comes before dead": {[4]state{{health: dead}, {health: dead}, {health: suspected}, {health: dead}}, false, "2013"},
	} {
		t.Run(name, func(t *testing.T) {
			c := &Client{created: time.Now()}
			top := &topology{width: 3, owners: []uint16{0, 1, 2}, nodes: make([]member, len(test.states))}
			for i, s := range test.states {
				n := &node{addr: fmt.Sprint(i)}
				n.links, n.waitLink = []*link{newLink(c, n)}, newLink(c, n)
				n.p99.Store(int64(s.slow))
				n.stalled.Store(s.stalled)
				n.probed.Store(math.MaxInt64 / 2) // prevents probes
				if s.down {
					n.links[0].fail(linkDown, nil)
				}
				top.nodes[i] = member{node: n, addr: n.addr, health: s.health}
			}
			c.topology.Store(top)
			r, got := newRequest(), ""
			r.Overwrite = test.overwrite
			for n := c.pick(r); n != nil; n = c.pick(r) {
				r.tried = append(r.tried, n)
				got += n.addr
			}
			if got != test.want {
				t.Errorf("it goes to %s; want %s", got, test.want)
			}
		})
	}
}

func TestBudget(t *testing.T) {
	small, large, largest := newRequest(), newRequest(), newRequest()
	large.Value, largest.Value = make([]byte, 1<<20), make([]byte, id.MaxValueBytes)
	var b budget
	spend := func(r *request) (n int) {
		for b.spend(r) {
			n++
		}
		return n
	}
	if n := spend(small); n != maxSpent/retryCost {
		t.Errorf("%d retries at once", n)
	}
	for range retryCost {
		b.earn(small)
	}
	if !b.spend(small) || b.spend(small) {
		t.Error("ten requests do not allow exactly one retry")
	}
	for range 10 * maxSpent {
		b.earn(small)
	}
	if n := spend(small); n != maxSpent/retryCost {
		t.Errorf("%d retries at once after a pause", n)
	}
	for range maxSpent {
		b.earn(large)
	}
	if n := spend(large); n != 3 {
		t.Errorf("%d retries of 1 MiB at once; want 3", n)
	}
	for range maxSpent {
		b.earn(largest)
	}
	if n := spend(largest); n != 1 {
		t.Errorf("%d retries of the largest value at once; want 1", n)
	}
}

// TestNodesRecover checks that the latency and the state of a node improve when it answers
// quickly again.
func TestNodesRecover(t *testing.T) {
	now := time.Now()
	n := &node{created: now, window: latency.New(latency.Default())}
	for range 100 {
		n.recordLatency(now, time.Millisecond)
	}
	fast := n.p99.Load()
	n.recordTimeout(now, time.Second)
	if !n.stalled.Load() {
		t.Error("a node that timed out is not stalled")
	}
	n.recordLatency(now, time.Second)
	n.recordTimeout(now, time.Second)
	if n.p99.Load() != int64(time.Second) || !clearlySlower(n.p99.Load(), fast) || clearlySlower(fast, n.p99.Load()) {
		t.Errorf("a node that answers twice after a second has a p99 of %v", time.Duration(n.p99.Load()))
	}
	for range 100 + publishEvery {
		n.recordLatency(now, time.Millisecond)
	}
	if n.stalled.Load() || n.p99.Load() != fast {
		t.Errorf("stalled: %t; its p99 is %v", n.stalled.Load(), time.Duration(n.p99.Load()))
	}
	n.resetLatency()
	if n.p99.Load() != 0 {
		t.Error("the latency of an earlier connection still counts")
	}
}

// newGet returns a request that can be encoded.
func newGet() *request {
	r := newRequest()
	r.Op = clientop.OpGet
	return r
}

// queued returns a link that has not connected, to a node whose goroutines do not run, and
// a client with only this node.
func queued(t *testing.T) (*link, *Client) {
	t.Helper()
	c := &Client{cfg: *DefaultConfig(), nodes: map[string]*node{}, requests: sync.Pool{New: func() any { return newRequest() }}}
	c.calls = calls.New(sender{c}, c.cfg.Timeout, c.cfg.AttemptTimeout)
	c.ctx, c.cancel = context.WithCancel(t.Context())
	t.Cleanup(c.cancel)
	n := &node{addr: "a:1", window: latency.New(latency.Default())}
	l := newLink(c, n)
	n.links, n.waitLink = []*link{l}, newLink(l.client, n)
	n.once.Do(func() {})
	c.topology.Store(&topology{width: 1, owners: []uint16{0}, nodes: []member{{node: n, addr: n.addr}}})
	return l, c
}

// TestQueuesAreBounded checks that a link refuses requests when its queue is full. Such a
// request ends as overloaded and not written.
func TestQueuesAreBounded(t *testing.T) {
	l, c := queued(t)
	for range maxQueued {
		if err := l.put(&attempt{request: newGet(), node: l.node}); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.put(&attempt{request: newGet(), node: l.node}); !errors.Is(err, errFull) {
		t.Errorf("one request more than the limit: %v", err)
	}
	large, _ := queued(t)
	r, n := newGet(), 0
	r.Value, r.deadline = make([]byte, id.MaxValueBytes), time.Now().Add(time.Minute)
	for large.put(&attempt{request: r, node: large.node}) == nil {
		n++
	}
	if n != 16 {
		t.Errorf("%d of the largest values wait; want 16", n)
	}
	if _, more := large.take(new(encoder), nil); !more || large.put(&attempt{request: r, node: large.node}) != nil {
		t.Error("the queue is still full after a request was sent")
	}
	_, err := c.Put(t.Context(), "k", nil, nil, WithTimeout(50*time.Millisecond))
	if e, ok := errors.AsType[*Error](err); !ok || !errors.Is(err, ErrOverloaded) || e.Outcome != NotWritten {
		t.Errorf("a put with a full queue: %v", err)
	}
}

// TestPendingBytesAreLimited checks that large requests wait in the client while a node has
// 4 MiB of unanswered ones.
func TestPendingBytesAreLimited(t *testing.T) {
	l, _ := queued(t)
	for range 10 {
		r := newGet()
		r.Value, r.deadline = make([]byte, 1<<20), time.Now().Add(time.Minute)
		if err := l.put(&attempt{request: r, node: l.node}); err != nil {
			t.Fatal(err)
		}
	}
	taken := func() (n int) {
		for more := true; more; {
			var e encoder
			_, more = l.take(&e, nil)
			n += len(e.requests.Requests)
		}
		l.complete()
		return n
	}
	if n := taken(); n != 3 || !l.paused {
		t.Errorf("%d requests of 1 MiB are sent at once; want 3, since 4 are more than 4 MiB", n)
	}
	l.takePending(1)
	l.takePending(2)
	if n := taken(); n != 2 || len(l.queue) != 5 {
		t.Errorf("%d follow after two answers, and %d wait", n, len(l.queue))
	}
}

// TestAbandonedRequestsAreNotSent checks that a queued request is not sent after its caller
// has returned.
func TestAbandonedRequestsAreNotSent(t *testing.T) {
	l, c := queued(t)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		_, err := c.Put(ctx, "k", nil, nil)
		ended <- err
	}()
	<-l.wake // it is queued
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("a put that was cancelled: %v", err)
	}
	var e encoder
	dropped, more := l.take(&e, nil)
	if len(dropped) != 1 || more || len(e.requests.Requests) != 0 || len(l.pending) != 0 {
		t.Errorf("%d dropped, %d in the message, %d pending, more: %t", len(dropped), len(e.requests.Requests), len(l.pending), more)
	} else if string(dropped[0].request.key) != "k" {
		t.Error("the request was reused while an attempt was open")
	}
}

// TestOverloadIsNoTimeout checks that a refused request ends as overloaded if its time
// limit is before the next attempt. Otherwise it continues.
func TestOverloadIsNoTimeout(t *testing.T) {
	for left, ends := range map[time.Duration]bool{10 * time.Millisecond: true, time.Minute: false} {
		c, r := &Client{}, newGet()
		r.Op, r.deadline = clientop.OpPut, time.Now().Add(left)
		ended, err := c.handleAnswer(r, &attempt{node: new(node), reply: throttledReply(clientop.OpPut)})
		if e, ok := errors.AsType[*Error](err); ended != ends || ok != ends || ok && (!errors.Is(err, ErrOverloaded) || e.Outcome != NotWritten) {
			t.Errorf("with %v left: ended %t, %v", left, ended, err)
		}
		if !ends && (!r.pausing || c.budget.spent.Load() == 0) {
			t.Error("the request continues without a pause, or without using the budget")
		}
	}
}

// TestPauses checks the pauses before overloaded or unreachable nodes are asked again.
func TestPauses(t *testing.T) {
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		policy backoff.Policy
		least  []time.Duration // may be shorter by a fifth because of the jitter
	}{
		"overloaded":  {overloadBackoff(), []time.Duration{20 * ms, 40 * ms, 80 * ms, 160 * ms, 320 * ms, 640 * ms, 1000 * ms, 1000 * ms}},
		"unreachable": {unreachableBackoff(), []time.Duration{10 * ms, 20 * ms, 40 * ms, 50 * ms, 50 * ms}},
	} {
		r := newGet()
		for i, least := range test.least {
			before := time.Now()
			r.pause(test.policy)
			if pause := r.next.Sub(before); !r.pausing || pause < least*8/10 {
				t.Errorf("%s: pause %d is %v; want %v, a fifth more or less", name, i+1, pause, least)
			}
		}
	}
}

// TestLateRequestsAreNotSent checks that a queued request is not sent after its time limit.
func TestLateRequestsAreNotSent(t *testing.T) {
	l, _ := queued(t)
	now := time.Now()
	for _, left := range []time.Duration{-time.Millisecond, time.Minute, 0} {
		r := newGet()
		r.deadline = now.Add(left)
		if err := l.put(&attempt{request: r, node: l.node}); err != nil {
			t.Fatal(err)
		}
	}
	var e encoder
	late, more := l.take(&e, nil)
	if len(late) != 2 || more || len(e.requests.Requests) != 1 || len(l.pending) != 1 {
		t.Errorf("%d late ones, %d in the message, %d pending, more: %t", len(late), len(e.requests.Requests), len(l.pending), more)
	}
	for _, a := range late {
		if !a.sent.IsZero() {
			t.Error("a late request counts as sent, so the outcome of its write would be unknown")
		}
	}
}

func TestClearlySlower(t *testing.T) {
	const ms = int64(time.Millisecond)
	for _, c := range []struct {
		p, fastest int64
		want       bool
	}{
		{0, ms, false},
		{ms, ms, false},
		{5 * ms, ms, false},        // may be noise
		{7 * ms, ms, true},         // more than slowFactor and slowSlack
		{100 * ms, 60 * ms, false}, // not twice as slow
		{130 * ms, 60 * ms, true},
	} {
		if got := clearlySlower(c.p, c.fastest); got != c.want {
			t.Errorf("%v beside %v: %t", time.Duration(c.p), time.Duration(c.fastest), got)
		}
	}
}

// TestLargeWritesGetMoreTime checks the time limits of writes above id.LargeBytes.
func TestLargeWritesGetMoreTime(t *testing.T) {
	c := &Client{cfg: *DefaultConfig()}
	for _, test := range []struct {
		size           int
		own            time.Duration
		whole, attempt time.Duration
	}{
		{100, 0, 2 * time.Second, 500 * time.Millisecond},
		{3 << 20, 0, 5 * time.Second, 3500 * time.Millisecond},
		{3 << 20, time.Second, time.Second, 3500 * time.Millisecond},
	} {
		r := &request{Op: clientop.OpPut, Value: make([]byte, test.size), Timeout: test.own}
		if whole, attempt := c.timeout(r), c.attemptTimeout(r); whole != test.whole || attempt != test.attempt {
			t.Errorf("a write of %d bytes with the limit %v has %v, and %v for an attempt; want %v and %v",
				test.size, test.own, whole, attempt, test.whole, test.attempt)
		}
	}
}

// TestMargin checks how much earlier than a request the time of the node ends.
func TestMargin(t *testing.T) {
	const ms = time.Millisecond
	get, put := calls.Request{Op: clientop.OpGet}, calls.Request{Op: clientop.OpPut}
	read, covers, write := &request{Request: get}, &request{Request: get, context: []byte("c")}, &request{Request: put, context: []byte("c")}
	for _, test := range []struct {
		request    *request
		left, want time.Duration
	}{
		{read, 10 * ms, ms},
		{read, 2 * time.Second, 5 * ms},
		{write, 2 * time.Second, 5 * ms},
		{covers, 10 * ms, ms},
		{covers, time.Second, 100 * ms},
		{covers, time.Minute, 200 * ms},
	} {
		if got := test.request.margin(test.left); got != test.want {
			t.Errorf("a %v with a context of %d bytes and %v left has a margin of %v; want %v", test.request.Op, len(test.request.context), test.left, got, test.want)
		}
	}
}

// The fallbacks of a failed read are reported as Fallbacks, and those of a write as Hinted.
func TestQuorumOfFailures(t *testing.T) {
	read, write := QuorumMet{Replicas: 1, Fallbacks: 1, Required: 2}, QuorumMet{Replicas: 1, Hinted: 1, Required: 2}
	for o, want := range map[clientop.Op]QuorumMet{clientop.OpGet: read, clientop.OpGetFields: read, clientop.OpPut: write, clientop.OpDelete: write, clientop.OpUpdate: write} {
		var got QuorumMet
		_ = failed(&request{Op: o, Report: &got}, &dynamov1.Failure{Reason: dynamov1.Reason_REASON_QUORUM, Replicas: 1, Fallbacks: 1, Required: 2})
		if got != want {
			t.Errorf("%v reports %+v, want %+v", o, got, want)
		}
	}
}

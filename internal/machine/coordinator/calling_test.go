package coordinator

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// open opens the breakers of these nodes and closes all others.
func (b *bench) open(nodes ...id.Node) {
	v := *b.Coordinator.view
	v.Peers = slices.Clone(v.Peers)
	for i := range v.Peers {
		v.Peers[i].Circuit = core.Circuit{Generation: v.Peers[i].Circuit.Generation + 1}
		if slices.Contains(nodes, v.Peers[i].ID) {
			v.Peers[i].Circuit.State = core.CircuitOpen
		}
	}
	b.SetView(b.now, &v, &b.out)
	b.collect()
}

// peers returns the owners of a key except this node.
func (b *bench) peers(key []byte) []id.Node {
	l := b.Coordinator.view.ReadLayout()
	return slices.DeleteFunc(slices.Clone(l.Owners(l.Partition(key))), func(n id.Node) bool { return n == b.shard.Self })
}

func TestOwnerWithOpenBreakerIsReplacedAtOnce(t *testing.T) {
	b := newBench(t, "a", 5)
	put := b.put(true)
	owners := b.peers(put.Key.Name())
	b.open(owners[0])
	b.submit(put)
	var hinted id.Node
	for _, e := range b.sent {
		if m, ok := e.Msg.(*core.Hint); ok && m.Owner == owners[0] {
			hinted = e.To
		}
	}
	if slices.Contains(b.targets(), owners[0]) || hinted == "" {
		t.Errorf("asked %v; want a fallback for %s instead of the owner", b.targets(), owners[0])
	}
	b.answer(b.take(hinted), &core.Hinted{})
	b.commit()
	if r := b.result(); r.Code != contract.CodeOK || r.Fallbacks != 1 {
		t.Errorf("%+v", r)
	}
}

// A strict write also skips owners with an open breaker while W can be met without them. They
// get the write later.
func TestOpenBreakerInAStrictQuorum(t *testing.T) {
	b := newBench(t, "a", 3)
	b.open("b")
	put := b.put(true)
	put.Options.Quorum = clientop.QuorumStrict
	b.submit(put)
	b.answer(b.take("c"), &core.Applied{})
	b.commit()
	if r := b.result(); r.Code != contract.CodeOK || len(b.sent) != 0 {
		t.Errorf("%+v; sent to %v", r, b.targets())
	}
	if p := b.replica.Hints().Pending; len(p) != 1 || p[0].Target != "b" {
		t.Errorf("pending hints: %+v", p)
	}
	put = b.put(true)
	put.Options.Quorum, put.Options.W = clientop.QuorumStrict, 3
	b.submit(put)
	b.answer(b.take("c"), &core.Applied{})
	b.answer(b.take("b"), &core.Applied{}) // there is no other owner to ask
	b.commit()
	if r := b.result(); r.Code != contract.CodeOK {
		t.Errorf("%+v", r)
	}
}

// A cluster of N nodes has no fallbacks. Owners that are dead or have an open breaker are still
// skipped while the other owners answer.
func TestOwnersAreSkippedWithoutFallbacks(t *testing.T) {
	for name, pass := range map[string]func(*bench){
		"open": func(b *bench) { b.open("b") },
		"dead": func(b *bench) { b.believe(core.Dead, "b") },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, "a", 3)
			pass(b)
			b.submit(b.put(true))
			if got := b.targets(); !slices.Equal(got, []id.Node{"c"}) {
				t.Errorf("asked %v; want c", got)
			}
			b.answer(b.take("c"), &core.Applied{})
			b.commit()
			if r := b.result(); r.Code != contract.CodeOK || len(b.sent) != 0 || b.Active() != 0 {
				t.Errorf("%+v; sent to %v, %d requests under way", r, b.targets(), b.Active())
			}
			if p := b.replica.Hints().Pending; len(p) != 1 || p[0].Target != "b" {
				t.Errorf("pending hints: %+v", p)
			}
			b.submit(b.put(true))
			b.commit()
			b.refuse(b.take("c"))
			b.answer(b.take("b"), &core.Applied{}) // asked at once, because c has failed
			if r := b.result(); r.Code != contract.CodeOK {
				t.Errorf("%+v", r)
			}
		})
	}
}

func TestOwnersWithOpenBreakersAreAskedLast(t *testing.T) {
	for _, quorum := range []clientop.Quorum{clientop.QuorumSloppy, clientop.QuorumStrict} {
		b := newBench(t, "a", 3)
		b.open("b", "c")
		put := b.put(true)
		put.Options.Quorum = quorum
		b.submit(put)
		b.answer(b.take("b"), &core.Applied{})
		b.commit()
		if r := b.result(); r.Code != contract.CodeOK {
			t.Errorf("%v: a put: %+v", quorum, r)
		}
		b.sent = nil
		b.submit(clientop.Request{Op: clientop.OpGet, Key: put.Key, Options: clientop.Options{Quorum: quorum}})
		b.answer(b.take(b.sent[0].To), &core.ReadReply{})
		if r := b.result(); r.Code != contract.CodeOK {
			t.Errorf("%v: a get: %+v", quorum, r)
		}
	}
}

func TestForwardSkipsOpenBreakers(t *testing.T) {
	for _, quorum := range []clientop.Quorum{clientop.QuorumSloppy, clientop.QuorumStrict} {
		b := newBench(t, "f", 6)
		put := b.put(false)
		put.Options.Quorum = quorum
		owners := b.peers(put.Key.Name())
		b.open(owners[0], owners[1])
		b.submit(put)
		if got := b.targets(); !slices.Equal(got, owners[2:]) {
			t.Errorf("%v: forwarded to %v; want %v", quorum, got, owners[2:])
		}
		b.refuse(b.take(owners[2]))
		if got := b.targets(); quorum == clientop.QuorumStrict && !slices.Equal(got, owners[:1]) {
			t.Errorf("then forwarded to %v; want %v", got, owners[:1])
		}
	}
}

func TestReadSkipsOpenBreakers(t *testing.T) {
	b := newBench(t, "a", 3)
	key := b.key(true)
	b.open("b")
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(key)})
	if got := b.targets(); !slices.Equal(got, []id.Node{"c"}) {
		t.Fatalf("asked %v", got)
	}
	b.pass(unknownP95)
	if got := b.targets(); !slices.Equal(got, []id.Node{"c"}) {
		t.Errorf("hedged to %v", got)
	}
}

// If no owner is left for a hedged read, the coordinator attempts only once to send it.
func TestHedgeWithoutAnotherOwnerIsTriedOnce(t *testing.T) {
	b := newBench(t, "a", 3)
	b.believe(core.Dead, "b")
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(b.key(true))})
	b.take("c")
	b.pass(b.config.PeerTimeout - ms)
	if len(b.reports) != 1 || b.reports[0].Peer != "c" || b.reports[0].Latency != unknownP95 || len(b.sent) > 0 {
		t.Errorf("%d reports, the first %+v; asked %v", len(b.reports), b.reports[:1], b.targets())
	}
}

// A call is retried only while the breaker of the peer is closed.
func TestNoRetryWhenTheBreakerOpens(t *testing.T) {
	b := newBench(t, "a", 3)
	b.submit(b.put(true))
	b.commit()
	b.answer(b.take("b"), &core.Applied{})
	b.result()
	b.refuse(b.take("c"))
	b.open("c")
	b.pass(b.config.PeerTimeout)
	if len(b.sent) != 0 || b.Active() != 0 {
		t.Errorf("sent to %v, %d requests under way", b.targets(), b.Active())
	}
	if p := b.replica.Hints().Pending; len(p) != 1 || p[0].Target != "c" {
		t.Errorf("pending hints: %+v", p)
	}
}

// A read also asks owners again whose breaker has opened since, if there is no other node to
// ask.
func TestReadAsksOwnersWithOpenBreakersLast(t *testing.T) {
	for _, quorum := range []clientop.Quorum{clientop.QuorumSloppy, clientop.QuorumStrict} {
		b := newBench(t, "a", 3)
		b.configure(func(c *Config) { c.ReadAll = true })
		b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(b.key(true)), Options: clientop.Options{Quorum: quorum}})
		b.refuse(b.take("b"))
		b.refuse(b.take("c"))
		b.open("b", "c")
		b.pass(200 * ms)
		b.silent()
		if len(b.sent) == 0 {
			t.Fatalf("%v: no owner is asked again", quorum)
		}
		b.answer(b.sent[0], &core.ReadReply{})
		if r := b.result(); r.Code != contract.CodeNotFound {
			t.Errorf("%v: %+v", quorum, r)
		}
	}
}

// An owner with an open breaker is asked only once more, so that the request ends.
func TestOwnerWithOpenBreakerIsAskedOnceMore(t *testing.T) {
	for _, op := range []clientop.Op{clientop.OpGet, clientop.OpPut} {
		b := newBench(t, "a", 3)
		r := clientop.Request{Op: op, Key: newKey(b.key(true)), Deadline: b.now.Mono + 10*time.Second, Options: clientop.Options{R: 3, W: 3, WriteID: version.WriteID{1}}}
		b.submit(r)
		b.commit()
		b.refuse(b.take("b"))
		b.open("b")
		asked := 1
		for range 100 {
			b.pass(50 * ms)
			for slices.Contains(b.targets(), "b") {
				b.refuse(b.take("b"))
				asked++
			}
			for slices.Contains(b.targets(), "c") {
				b.answer(b.take("c"), map[clientop.Op]core.Message{clientop.OpGet: &core.ReadReply{}, clientop.OpPut: &core.Applied{}}[op])
			}
		}
		if res := b.result(); res.Code != contract.CodeQuorum || asked != 2 {
			t.Errorf("%v: %v after b was asked %d times; want quorum after 2", op, res.Code, asked)
		}
	}
}

// If this node's own loop has stood still, a timeout does not count as a failure of the peer.
func TestLateTimeoutsAreNotReported(t *testing.T) {
	b := newBench(t, "a", 3)
	b.submit(b.put(true))
	b.now.Mono += b.config.PeerTimeout * 5 / 4
	b.Tick(b.now, &b.out) // just in time
	b.collect()
	if _, attempts := b.failures("c"); attempts != 1 {
		t.Errorf("%d failed attempts; want 1", attempts)
	}
	b = newBench(t, "a", 3)
	b.submit(b.put(true))
	b.now.Mono += b.config.PeerTimeout*5/4 + 1
	b.Tick(b.now, &b.out)
	b.collect()
	if _, attempts := b.failures("c"); attempts != 0 {
		t.Errorf("%d failed attempts after this node stood still; want 0", attempts)
	}
	b.pass(150 * ms)
	if got := b.targets(); len(got) != 4 {
		t.Errorf("sent to %v; want both asked again", got)
	}
}

// failures returns the number of failed calls and attempts that were reported for a peer.
func (b *bench) failures(n id.Node) (calls, attempts uint32) {
	for _, r := range b.reports {
		if r.Peer == n {
			calls += r.Calls.Failed
			attempts += r.Failed
		}
	}
	return calls, attempts
}

func TestEachCallIsReportedOnce(t *testing.T) {
	b := newBench(t, "a", 3)
	b.submit(b.put(true))
	b.commit()
	b.answer(b.take("b"), &core.Applied{})
	b.pass(b.config.PeerTimeout * 10)
	if calls, attempts := b.failures("c"); calls != 1 || attempts != 4 {
		t.Errorf("four unanswered attempts of one call are reported as %d calls and %d attempts", calls, attempts)
	}
	b.reports = nil
	put := b.put(true)
	put.Deadline = b.now.Mono + 500*ms // during the second attempt
	b.submit(put)
	b.pass(600 * ms)
	if calls, attempts := b.failures("c"); calls != 1 || attempts != 1 {
		t.Errorf("a deadline during the second attempt: %d failed calls, %d attempts", calls, attempts)
	}
	b.reports = nil
	put = b.put(true)
	put.Deadline = b.now.Mono + 100*ms // during the first attempt
	b.submit(put)
	b.pass(200 * ms)
	if calls, attempts := b.failures("c"); calls != 0 || attempts != 0 {
		t.Errorf("a deadline during the first attempt: %d failed calls, %d attempts", calls, attempts)
	}
}

// A refusal does not count as a failed call, because the peer has answered.
func TestRefusalsAreNoFailures(t *testing.T) {
	for _, why := range []core.Refusal{core.RefusedInvalid, core.RefusedOverloaded, core.RefusedHintsFull, core.RefusedStale} {
		b := newBench(t, "a", 3)
		b.submit(b.put(true))
		b.answer(b.take("b"), &core.Refused{Why: why})
		for range 4 {
			b.pass(b.config.PeerTimeout)
			for _, e := range slices.Clone(b.sent) {
				if e.To == "b" {
					b.answer(b.take("b"), &core.Refused{Why: why})
				}
			}
		}
		if calls, attempts := b.failures("b"); calls != 0 || attempts != 0 {
			t.Errorf("%v: %d failed calls, %d attempts", why, calls, attempts)
		}
	}
}

// An owner that fails is replaced by a fallback at once. The owner is retried as well.
func TestRetryDelaysNoFallback(t *testing.T) {
	b := newBench(t, "a", 5)
	put := b.put(true)
	owners := b.peers(put.Key.Name())
	b.submit(put)
	b.refuse(b.take(owners[0]))
	if got := b.targets(); len(got) != 2 || slices.Contains(got, owners[0]) {
		t.Fatalf("after a failed send asked %v; want the other owner and a fallback", got)
	}
	b.pass(150 * ms)
	if !slices.Contains(b.targets(), owners[0]) {
		t.Errorf("the owner is not asked again: %v", b.targets())
	}
}

func TestRetryOff(t *testing.T) {
	b := newBench(t, "a", 3)
	b.configure(func(c *Config) { c.Retry.Retries = 0 })
	b.submit(b.put(true))
	b.refuse(b.take("b"))
	b.pass(b.config.PeerTimeout * 3)
	if slices.Contains(b.targets(), "b") {
		t.Errorf("asked %v", b.targets())
	}
}

// configure replaces the coordinator with one that has another configuration.
func (b *bench) configure(change func(*Config)) {
	view, config := b.Coordinator.view, b.config
	change(&config)
	b.Coordinator = New(config, b.shard, b.replica)
	b.SetView(b.now, view, &b.out)
	b.collect()
}

func TestReadFromAllOwners(t *testing.T) {
	b := newBench(t, "a", 3)
	b.configure(func(c *Config) { c.ReadAll = true })
	key := b.key(true)
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(key)})
	if got := b.targets(); len(got) != 2 {
		t.Fatalf("asked %v at once", got)
	}
	b.answer(b.take("c"), &core.ReadReply{})
	if r := b.result(); r.Code != contract.CodeNotFound || r.Acknowledged != 2 {
		t.Errorf("%+v; want the answers of any R owners", r)
	}
	b.sent = nil
	b.open("c")
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(key)})
	if got := b.targets(); !slices.Equal(got, []id.Node{"b"}) {
		t.Errorf("asked %v; the breaker of c is open", got)
	}
}

func TestHedgingOff(t *testing.T) {
	b := newBench(t, "a", 3)
	b.configure(func(c *Config) { c.ReadHedge = false })
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(b.key(true))})
	b.pass(b.config.PeerTimeout - ms)
	if got := b.targets(); len(got) != 1 {
		t.Errorf("asked %v", got)
	}
	b.pass(ms)
	if got := b.targets(); len(got) != 2 {
		t.Errorf("after the timeout asked %v", got)
	}
}

func TestSelectionOff(t *testing.T) {
	b := newBench(t, "f", 6)
	b.configure(func(c *Config) { c.Select = false })
	put := b.put(false)
	owners := b.peers(put.Key.Name())
	b.prefer(owners[2], owners[1], owners[0])
	b.submit(put)
	b.submit(clientop.Request{Op: clientop.OpGet, Key: put.Key})
	if got, want := b.targets(), []id.Node{owners[0], owners[0], owners[1]}; !slices.Equal(got, want) {
		t.Errorf("asked %v; want %v, in the order of the preference list", got, want)
	}
}

// A probe is a read beside a request. Its answer is only used for the latency of the peer.
func TestProbesKeepLatenciesFresh(t *testing.T) {
	b := newBench(t, "f", 6)
	b.configure(func(c *Config) { c.ProbeShare = 1 })
	put := b.put(false)
	owners := b.peers(put.Key.Name())
	b.prefer(owners...)
	b.submit(put)
	b.take(owners[0])
	if len(b.sent) != 1 {
		t.Fatalf("beside the forward asked %v; want one other owner", b.targets())
	}
	probe := b.take(b.sent[0].To)
	if m, ok := probe.Msg.(*core.Read); !ok || m.Hints || probe.To == owners[0] || b.Active() != 2 {
		t.Fatalf("the probe is %+v; %d requests are under way", probe, b.Active())
	}
	b.now.Mono += 7 * ms
	b.answer(probe, &core.ReadReply{})
	if i := slices.IndexFunc(b.reports, func(r core.PeerReport) bool { return r.Peer == probe.To && r.Latency == 7*ms && r.Calls.OK == 1 }); i < 0 {
		t.Errorf("reports %+v", b.reports)
	}
	b.silent()
	if b.Active() != 1 {
		t.Errorf("%d requests are under way; want the forward", b.Active())
	}
	b.submit(put)
	silent := b.sent[1]
	b.pass(b.config.PeerTimeout)
	if calls, _ := b.failures(silent.To); calls != 1 {
		t.Errorf("an unanswered probe is reported as %d failed calls; want 1", calls)
	}
}

// A node that only forwards does not know the latencies of the owners. It probes them more
// often.
func TestUnknownLatenciesAreProbedMoreOften(t *testing.T) {
	b := newBench(t, "f", 6)
	b.configure(func(c *Config) { c.ProbeShare = 1e-9 })
	put := b.put(false)
	owners := b.peers(put.Key.Name())
	probed := func(requests int) (nodes []id.Node) {
		for range requests {
			b.submit(b.put(false))
		}
		for _, e := range b.sent {
			if _, ok := e.Msg.(*core.Read); ok && !slices.Contains(nodes, e.To) {
				nodes = append(nodes, e.To)
			}
		}
		b.sent = nil
		return nodes
	}
	if got := probed(300); len(got) != len(owners) {
		t.Errorf("probed %v; want all of %v, whose latencies are unknown", got, owners)
	}
	b.pass(b.config.PeerTimeout * 10)
	b.sent = nil
	b.prefer(owners[1], owners[2])
	if got := probed(300); !slices.Equal(got, owners[:1]) {
		t.Errorf("probed %v; only the latency of %v is unknown", got, owners[:1])
	}
}

func TestNoProbeWithoutAnUnaskedOwner(t *testing.T) {
	b := newBench(t, "a", 3)
	b.configure(func(c *Config) { c.ProbeShare, c.ReadAll = 1, true })
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(b.key(true))})
	if len(b.sent) != 2 {
		t.Errorf("asked %v; want no probe, because the read asks all owners", b.targets())
	}
	b.sent = nil
	b.configure(func(c *Config) { c.Select, c.ReadAll = false, false })
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(b.key(true))})
	if len(b.sent) != 1 {
		t.Errorf("asked %v; want no probe without selection by latency", b.targets())
	}
}

// A retry of a large write waits until the first attempt had time to cross a slow link. Small
// writes are retried sooner.
func TestLargeWritesAreNotSentAgainTooSoon(t *testing.T) {
	for size, want := range map[int]int{100: 4, 1 << 20: 2} {
		b := newBench(t, "a", 3)
		r := b.put(true)
		r.Value, r.Deadline = make([]byte, size), b.now.Mono+10*time.Second
		b.submit(r)
		b.commit()
		b.pass(b.config.PeerTimeout * 3)
		if len(b.sent) < want || size > 100 && len(b.sent) > want {
			t.Errorf("%d bytes were sent %d times to two owners", size, len(b.sent))
		}
	}
}

// setTrips sets the round trip to all peers.
func (b *bench) setTrips(trip time.Duration) {
	for i := range b.Coordinator.view.Peers {
		b.Coordinator.view.Peers[i].Trip = trip
	}
}

func TestPeersGetTheirRoundTripBesideTheTimeout(t *testing.T) {
	b := newBench(t, "a", 3)
	b.setTrips(324 * ms)
	b.submit(b.put(true))
	b.commit()
	b.pass(623 * ms)
	if len(b.reports) > 0 {
		t.Errorf("before their time is over, the peers are reported with %+v", b.reports)
	}
	b.pass(ms)
	if len(b.reports) != 2 {
		t.Errorf("after their time, the peers are reported with %+v", b.reports)
	}
}

// A node that takes all others for dead asks them once, and refuses its client soon.
func TestIsolatedNodeRefusesSoon(t *testing.T) {
	for _, nodes := range []int{3, 6} {
		for _, quorum := range []clientop.Quorum{clientop.QuorumSloppy, clientop.QuorumStrict} {
			for _, op := range []clientop.Op{clientop.OpGet, clientop.OpPut, clientop.OpDelete, clientop.OpUpdate} {
				b := newBench(t, "a", nodes)
				b.believe(core.Dead, "b", "c", "d", "e", "f")
				r := b.put(nodes == 3)
				r.Op, r.Options.Quorum, r.Options.Overwrite = op, quorum, op != clientop.OpGet
				if op == clientop.OpUpdate {
					r.Value, r.Update = nil, increment(1)
				}
				b.submit(r)
				b.commit()
				b.pass(100 * ms)
				if len(b.replies) != 1 || b.replies[0].Result.Code != contract.CodeQuorum || len(b.sent) == 0 {
					t.Errorf("%d nodes, quorum %d, %v: it has asked %v, and answered %+v", nodes, quorum, op, b.targets(), b.replies)
				}
			}
		}
	}
}

package coordinator

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/calc/remoteclock"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

const ms = time.Millisecond

// Settings of the bench clusters: the number of partitions, and the space for hints on each
// node.
const (
	benchPartitions = 8
	benchHints      = 64 << 10
)

// bench has one coordinator. The test plays its peers.
type bench struct {
	*Coordinator
	t       *testing.T
	replica *replica.Replica
	store   *coretest.Store
	now     core.Now
	out     core.Out
	sent    []core.Envelope // taken from out, oldest first
	held    []core.Envelope // that wait for the next batch
	replies []clientop.Reply
	reports []core.PeerReport
	traced  []core.Span
	ids     byte
	fills   uint64 // number of space measurements
	// asksClocks is set if the coordinator must ask for the clocks of its peers. Otherwise it knows them.
	asksClocks bool
}

// newBench returns a coordinator on node self. The cluster has this number of nodes, named a, b,
// c and so on, with N=3 and R=W=2.
func newBench(t *testing.T, self id.Node, nodes int) *bench {
	b := &bench{t: t, store: coretest.NewStore()}
	b.replica = replica.New(replica.Config{Self: self, Start: 1, Shard: 0, Shards: 1, MaxHintBytes: benchHints}, b.store)
	b.replica.OpenHints(benchPartitions, &b.out)
	b.Coordinator = New(Config{
		R: 2, W: 2, PeerTimeout: 300 * ms, Retry: backoff.Default(), ReadHedge: true, Select: true,
	}, Shard{Self: self, Start: 1, Seed: 1, Count: 1}, b.replica)
	b.now = core.Now{Mono: time.Second, Wall: time.Hour}
	b.view(layout(t, nodes))
	return b
}

func layout(t *testing.T, nodes int) *ring.Layout {
	t.Helper()
	var members []ring.Member
	for i := range nodes {
		members = append(members, ring.Member{ID: id.Node(rune('a' + i)), Weight: 1})
	}
	l, err := ring.Form(benchPartitions, 3, members)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func (b *bench) view(live ...*ring.Layout) {
	v := &core.View{Self: b.shard.Self, Cluster: 1, Agreed: core.FormatNewest, Layouts: core.LayoutState{Live: live, Phase: core.PhaseDone}}
	if len(live) > 1 {
		v.Layouts.Phase = core.PhaseCopy
	}
	b.setView(v)
}

func (b *bench) setView(v *core.View) {
	for _, m := range v.Layouts.Live[len(v.Layouts.Live)-1].Members() {
		if m.ID != b.shard.Self {
			v.Peers = append(v.Peers, core.Peer{ID: m.ID, Addr: string(m.ID), Start: 1, Status: core.Alive})
		}
	}
	b.SetView(b.now, v, &b.out)
	b.collect()
}

// key returns a key that this node owns, or does not own.
func (b *bench) key(owned bool) []byte {
	l := b.Coordinator.view.ReadLayout()
	for i := range 1000 {
		key := fmt.Appendf(nil, "key-%d", i)
		if l.Owns(b.shard.Self, l.Partition(key)) == owned {
			return key
		}
	}
	b.t.Fatal("no such key")
	return nil
}

func (b *bench) collect() {
	b.sent = append(b.sent, b.out.Sends...)
	b.held = append(b.held, b.out.SendsHeld...)
	b.replies = append(b.replies, b.out.Replies...)
	b.reports = append(b.reports, b.out.Reports...)
	b.traced = append(b.traced, b.out.Spans...)
	writes := slices.Clone(b.out.Writes)
	b.out.Reset()
	b.out.Writes = append(b.out.Writes, writes...)
}

func (b *bench) submit(r clientop.Request) {
	b.t.Helper()
	if r.Deadline == 0 {
		r.Deadline = b.now.Mono + 2*time.Second
	}
	r.Arrived = b.now.Mono
	if !b.asksClocks {
		for _, p := range b.Coordinator.view.Peers {
			b.clocks.Add(p.ID, p.Start, remoteclock.Reading{At: b.now.Mono, Remote: b.peerClock()})
		}
	}
	b.Submit(b.now, &r, &b.out)
	b.collect()
}

// peerClock returns the Mono of all peers, which have started an hour earlier.
func (b *bench) peerClock() time.Duration { return b.now.Mono + time.Hour }

// batch makes this node's own writes durable.
func (b *bench) commit() {
	n := b.replica.EndBatch()
	b.store.Commit(b.out.Writes)
	b.out.Reset()
	b.replica.Durable(n)
	b.Durable(b.now, n, &b.out)
	b.collect()
}

// take removes the oldest message sent to a peer and returns it.
func (b *bench) take(to id.Node) core.Envelope {
	b.t.Helper()
	for i, e := range b.sent {
		if e.To == to {
			b.sent = slices.Delete(b.sent, i, i+1)
			return e
		}
	}
	b.t.Fatalf("nothing was sent to %s; there is %v", to, b.targets())
	return core.Envelope{}
}

// targets returns the receivers of the messages that were not taken.
func (b *bench) targets() []id.Node {
	var to []id.Node
	for _, e := range b.sent {
		to = append(to, e.To)
	}
	return to
}

func (b *bench) answer(e core.Envelope, m core.Message) {
	b.Deliver(b.now, &core.Envelope{From: e.To, To: e.From, Req: e.Req, Reply: true, Stamp: e.Stamp, Msg: m}, &b.out)
	b.collect()
}

func (b *bench) refuse(e core.Envelope) {
	b.SendFailed(b.now, &e, &b.out)
	b.collect()
}

// pass advances the time, and runs each timer that is due.
func (b *bench) pass(d time.Duration) {
	end := b.now.Mono + d
	for {
		at, ok := b.Next()
		if !ok || at > end {
			break
		}
		b.now.Mono = max(b.now.Mono, at)
		b.Tick(b.now, &b.out)
		b.collect()
	}
	b.now.Mono = end
}

// result returns the only reply.
func (b *bench) result() clientop.Result {
	b.t.Helper()
	if len(b.replies) != 1 {
		b.t.Fatalf("%d replies, want 1", len(b.replies))
	}
	r := b.replies[0].Result
	b.replies = nil
	return r
}

// silent fails if there is a reply.
func (b *bench) silent() {
	b.t.Helper()
	if len(b.replies) != 0 {
		b.t.Fatalf("a reply with %v before the quorum", b.replies[0].Result.Code)
	}
}

func (b *bench) put(owned bool) clientop.Request {
	b.ids++
	return clientop.Request{Op: clientop.OpPut, Key: newKey(b.key(owned)), Value: []byte("v"), Options: clientop.Options{WriteID: version.WriteID{b.ids}}}
}

func TestPutWithoutPeersIsNeverASuccess(t *testing.T) {
	b := newBench(t, "a", 3)
	b.submit(b.put(true))
	b.commit()
	for range 4 { // the first try and three retries
		b.refuse(b.take("b"))
		b.refuse(b.take("c"))
		b.pass(600 * ms)
	}
	r := b.result()
	if r.Code != contract.CodeQuorum || r.Outcome != clientop.Unknown || r.Acknowledged != 1 || r.Required != 2 {
		t.Errorf("%+v", r)
	}
}

func TestSilentPeersAreTriedAgainUntilTheDeadline(t *testing.T) {
	b := newBench(t, "a", 3)
	r := b.put(true)
	r.Deadline = b.now.Mono + 700*ms
	b.submit(r)
	b.commit()
	b.pass(650 * ms)
	b.silent()
	b.take("b")
	if second := b.take("b"); second.Deadline != r.Deadline {
		t.Errorf("retried with the deadline %v, want the request's %v", second.Deadline, r.Deadline)
	}
	b.pass(50 * ms)
	if got := b.result(); got.Code != contract.CodeTimeout || got.Outcome != clientop.Unknown || got.Acknowledged != 1 {
		t.Errorf("%+v", got)
	}
	if b.Active() != 0 {
		t.Error("the slot is still open after the deadline")
	}
}

func TestExplicitQuorumAboveTheOwnersIsNotWritten(t *testing.T) {
	b := newBench(t, "a", 2)
	r := b.put(true)
	r.Options.W = 3
	b.submit(r)
	if got := b.result(); got.Code != contract.CodeQuorum || got.Outcome != clientop.NotWritten || got.Required != 3 {
		t.Errorf("%+v", got)
	}
	if len(b.out.Writes) != 0 || len(b.sent) != 0 {
		t.Error("the write was stored or sent")
	}
}

// A read waits for the batch of its own key, but not for later batches.
func TestGetWaitsForTheBatchOfItsKeyAlone(t *testing.T) {
	b := newBench(t, "a", 3)
	first := b.put(true)
	b.submit(first)
	batch := b.replica.EndBatch() // not durable yet
	next := b.put(true)
	next.Key = newKey(first.Key.String() + "+")
	b.submit(next)
	b.submit(clientop.Request{Op: clientop.OpGet, Key: first.Key, Options: clientop.Options{R: 1}})
	b.silent()
	b.replica.Durable(batch)
	b.Durable(b.now, batch, &b.out)
	b.collect()
	if r := b.result(); r.Code != contract.CodeOK || len(r.Set.Versions) != 1 {
		t.Errorf("%+v", r)
	}
}

func TestGetAsksTheFastestOwnerFirst(t *testing.T) {
	b := newBench(t, "a", 3)
	key := b.key(true)
	v := *b.Coordinator.view
	v.Peers = []core.Peer{
		{ID: "b", Start: 1, Status: core.Alive, P95: 9 * ms, P99: 9 * ms},
		{ID: "c", Start: 1, Status: core.Alive, P95: 2 * ms, P99: 2 * ms},
	}
	b.SetView(b.now, &v, &b.out)
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(key)})
	b.take("c")
	b.pass(2 * ms)
	b.take("b")
}

func TestConflictingAnswerDoesNotCount(t *testing.T) {
	b := newBench(t, "a", 3)
	put := b.put(true)
	b.submit(put)
	b.commit()
	b.sent = nil
	set, _ := b.replica.Read(put.Key, &b.out)
	forged := version.Siblings{Clock: set.Clock, Versions: slices.Clone(set.Versions)}
	forged.Versions[0].Data = []byte("forged")
	b.submit(clientop.Request{Op: clientop.OpGet, Key: put.Key})
	wrong := b.take(b.sent[0].To)
	b.answer(wrong, &core.ReadReply{Set: forged})
	b.silent()
	right := b.take(b.sent[0].To)
	b.answer(right, &core.ReadReply{Set: set})
	if r := b.result(); r.Code != contract.CodeOK || !bytes.Equal(r.Set.Versions[0].Data, []byte("v")) {
		t.Errorf("%+v", r)
	}
	if got := b.replica.Alarms().Conflicts; got != 1 {
		t.Errorf("%d conflicts counted", got)
	}
}

func TestWritesMeetWInEachLiveLayout(t *testing.T) {
	b := newBench(t, "a", 3)
	old := b.Coordinator.view.ReadLayout()
	six := layout(t, 6)
	next, err := old.Plan(2, six.Members(), 3)
	if err != nil {
		t.Fatal(err)
	}
	// Find a partition with two new owners.
	var key []byte
	for i := range 1000 {
		k := fmt.Appendf(nil, "key-%d", i)
		p := old.Partition(k)
		gained := 0
		for _, o := range next.Owners(p) {
			if !old.Owns(o, p) {
				gained++
			}
		}
		if gained >= 2 {
			key = k
		}
	}
	if key == nil {
		t.Fatal("no partition gains two owners")
	}
	b.view(old, next)
	r := b.put(true)
	r.Key = newKey(key)
	b.submit(r)
	b.commit()
	p := old.Partition(key)
	for _, owner := range old.Owners(p) {
		if owner != "a" {
			b.answer(b.take(owner), &core.Applied{})
		}
	}
	acked := 0
	for _, owner := range next.Owners(p) {
		if old.Owns(owner, p) {
			acked++
		}
	}
	for _, owner := range next.Owners(p) {
		if old.Owns(owner, p) {
			continue
		}
		if acked < 2 {
			b.silent()
		}
		b.answer(b.take(owner), &core.Applied{})
		acked++
	}
	if got := b.result(); got.Outcome != clientop.Written {
		t.Errorf("%+v", got)
	}
}

func TestStaleRefusalWaitsForTheNextView(t *testing.T) {
	b := newBench(t, "a", 3)
	b.submit(b.put(true))
	b.commit()
	e := b.take("b")
	b.Deliver(b.now, &core.Envelope{
		From: "b", Req: e.Req, Reply: true, Msg: &core.Refused{Why: core.RefusedStale},
		Stamp: core.Stamp{Layout: ring.Name{Number: 2}, Phase: core.PhaseCopy},
	}, &b.out)
	if len(b.out.Reports) == 0 || b.out.Reports[len(b.out.Reports)-1].Ahead.Layout.Number != 2 {
		t.Errorf("the newer layout is not reported to Control: %+v", b.out.Reports)
	}
	b.collect()
	next, err := b.Coordinator.view.ReadLayout().Plan(2, layout(t, 3).Members(), 3)
	if err != nil {
		t.Fatal(err)
	}
	b.view(b.Coordinator.view.ReadLayout(), next)
	again := b.take("b")
	if again.Stamp.Layout.Number != 2 {
		t.Errorf("asked again with the stamp %v", again.Stamp)
	}
	b.answer(again, &core.Applied{})
	if got := b.result(); got.Outcome != clientop.Written {
		t.Errorf("%+v", got)
	}
}

func TestNotReadyWithoutALayout(t *testing.T) {
	b := newBench(t, "a", 3)
	key := b.key(true)
	c := New(b.config, b.shard, b.replica)
	c.Submit(b.now, &clientop.Request{Op: clientop.OpGet, Key: newKey(key)}, &b.out)
	b.collect()
	if r := b.result(); r.Code != contract.CodeNotReady {
		t.Errorf("%+v", r)
	}
}

func TestTooManyRequestsAreOverloaded(t *testing.T) {
	long.Only(t)
	b := newBench(t, "a", 3)
	key := b.key(true)
	const most = admission.IdleRunning + admission.MaxWaiting
	for range most {
		b.Submit(b.now, &clientop.Request{Op: clientop.OpGet, Key: newKey(key), Arrived: b.now.Mono, Deadline: b.now.Mono + time.Second}, &b.out)
	}
	b.collect()
	b.silent()
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(key)})
	if r := b.result(); r.Code != contract.CodeOverloaded || r.Outcome != clientop.NotWritten {
		t.Errorf("%+v", r)
	}
	b.pass(time.Second)
	if len(b.replies) != most || b.Active() != 0 {
		t.Errorf("%d replies, %d slots open", len(b.replies), b.Active())
	}
}

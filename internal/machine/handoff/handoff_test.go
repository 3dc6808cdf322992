package handoff

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// bench is the Handoff and the Replica of one node. The test plays its peers.
type bench struct {
	*Handoff
	t       *testing.T
	replica *replica.Replica
	store   *coretest.Disk
	now     core.Now
	out     core.Out
	sent    []core.Envelope
	reports []core.ShardReport
	ingest  []kvstore.Write // is not in the store until endIngest
}

func newBench(t *testing.T, self id.Node) *bench {
	b := &bench{t: t, store: coretest.NewDisk(), now: core.Now{Mono: time.Second}}
	b.replica = replica.New(replica.Config{Self: self, Start: 1, Shard: 0, Shards: 1, MaxHintBytes: 4 << 20}, b.store)
	b.Handoff = New(Config{Self: self, Shard: 0, Shards: 1, R: 2, W: 2, Seed: 1}, b.replica, new(admission.SlotPool))
	return b
}

func members(names ...id.Node) []ring.Member {
	var all []ring.Member
	for _, n := range names {
		all = append(all, ring.Member{ID: n, Weight: 1})
	}
	return all
}

// layouts returns a layout of a, b and c, and the next one, which d has joined.
func layouts(t *testing.T) (old, next *ring.Layout) {
	t.Helper()
	old, err := ring.Form(8, 3, members("a", "b", "c"))
	if err != nil {
		t.Fatal(err)
	}
	next, err = old.Plan(2, members("a", "b", "c", "d"), 3)
	if err != nil {
		t.Fatal(err)
	}
	return old, next
}

func (b *bench) view(phase core.Phase, live ...*ring.Layout) {
	b.SetView(b.now, &core.View{Self: b.config.Self, Cluster: 1, Layouts: core.LayoutState{Live: live, Phase: phase}}, &b.out)
	b.collect()
}

// collect applies all effects. Writes are durable at once.
func (b *bench) collect() {
	for len(b.out.Writes)+len(b.out.Sends)+len(b.out.SendsHeld)+len(b.out.Shards)+len(b.out.Ingest) > 0 {
		b.ingest = append(b.ingest, b.out.Ingest...)
		b.reports = append(b.reports, b.out.Shards...)
		n := b.replica.EndBatch()
		sends, _ := b.store.Execute(&b.out)
		b.sent = append(b.sent, sends...)
		b.out.Reset()
		b.replica.Durable(n)
		b.Durable(b.now, n, &b.out)
	}
}

// endIngest makes the ingest durable. Its effects are not collected yet.
func (b *bench) endIngest() {
	b.store.Commit(b.ingest)
	b.ingest = nil
	b.replica.Ingested(&b.out)
	b.Ingested(b.now, &b.out)
}

func (b *bench) tick(d time.Duration) {
	b.now.Mono += d
	b.Tick(b.now, &b.out)
	b.Ingest(b.now, &b.out)
	b.collect()
}

// answerAll answers all sent messages by f, including those that the answers cause.
func (b *bench) answerAll(f func(e core.Envelope) core.Message) {
	for len(b.sent) > 0 {
		e := b.sent[0]
		b.sent = b.sent[1:]
		if m := f(e); m != nil {
			b.reply(e, m)
		}
	}
}

// answerChunks is answerAll for peers without hints. f answers only the other requests.
func (b *bench) answerChunks(f func(e core.Envelope) core.Message) {
	b.answerAll(func(e core.Envelope) core.Message {
		if m, ok := e.Msg.(*core.Pull); ok && m.Hints {
			return emptyChunk(e)
		}
		return f(e)
	})
}

// Deliver delivers a message that has just been sent.
func (b *bench) Deliver(now core.Now, e *core.Envelope, out *core.Out) {
	fresh := *e
	fresh.Deadline = now.Mono + id.MaxMessageAge
	b.Handoff.Deliver(now, &fresh, out)
}

// reply delivers a peer's reply to e.
func (b *bench) reply(e core.Envelope, m core.Message) {
	b.Deliver(b.now, &core.Envelope{From: e.To, To: e.From, Req: e.Req, Reply: true, Msg: m}, &b.out)
	b.collect()
}

// applied answers like an owner that lists no keys, and acknowledges each set.
func applied(e core.Envelope) core.Message {
	if _, lists := e.Msg.(*core.BucketAsk); lists {
		return &core.BucketReply{}
	}
	return &core.Applied{}
}

// emptyChunk answers a pull from a partition without keys.
func emptyChunk(core.Envelope) core.Message { return &core.PullReply{Done: true} }

// last returns the last report.
func (b *bench) last() core.ShardReport {
	b.t.Helper()
	if len(b.reports) == 0 {
		b.t.Fatal("no report")
	}
	return b.reports[len(b.reports)-1]
}

// countKeys returns how many keys of clients the node stores.
func (b *bench) countKeys() int {
	items, _, _ := b.replica.Chunk(0, ^ring.Position(0), kvstore.Key{}, kvstore.Limit{Keys: 1 << 20, Bytes: 1 << 30}, &b.out)
	return len(items)
}

// keysIn returns n keys of a partition.
func keysIn(l *ring.Layout, p ring.Partition, n int) [][]byte {
	var keys [][]byte
	for i := 0; len(keys) < n; i++ {
		if k := fmt.Appendf(nil, "key-%d", i); l.Partition(k) == p {
			keys = append(keys, k)
		}
	}
	return keys
}

func setOf(node id.Node, value string) version.Siblings {
	set, _ := version.Siblings{}.Put(version.Clock{}, version.Actor{Node: node, Epoch: version.Epoch{Start: 9, Seq: 1}},
		version.Write{ID: version.WriteID{1}, Data: []byte(value)})
	return set
}

// gained returns a partition that d gains.
func gained(t *testing.T, next *ring.Layout) ring.Partition {
	t.Helper()
	for p := range ring.Partition(8) {
		if next.Owns("d", p) {
			return p
		}
	}
	t.Fatal("d gains nothing")
	return 0
}

// TestNewOwnerPullsFromEnoughOldOwners plays the scenario read-gap-pull. One old owner may
// have missed an acknowledged write, so a new owner pulls from N−W+1.
func TestNewOwnerPullsFromEnoughOldOwners(t *testing.T) {
	if bad := readGapPull(t); bad != "" {
		t.Error(bad)
	}
}

// readGapPull plays the scenario read-gap-pull, in which one old owner has missed an
// acknowledged write. It returns what went wrong, if anything.
func readGapPull(t *testing.T) string {
	t.Helper()
	old, next := layouts(t)
	b := newBench(t, "d")
	b.view(core.PhaseCopy, old, next)
	if r := b.last(); r.Pulls == 0 || r.PullsLeft != r.Pulls || !r.Synced.IsZero() {
		t.Fatalf("before any pull: %+v", r)
	}
	p := gained(t, next)
	key := keysIn(old, p, 1)[0]
	sources := map[ring.Partition][]id.Node{}
	first := id.Node("")
	b.answerChunks(func(e core.Envelope) core.Message {
		if !slices.Contains(sources[e.Partition], e.To) {
			sources[e.Partition] = append(sources[e.Partition], e.To)
		}
		reply := &core.PullReply{Done: true}
		if e.Partition == p && first == "" {
			first = e.To // it missed the write, which the second one has
		} else if e.Partition == p && e.To != first {
			reply.Items = []clientop.Item{{Key: newKey(key), Set: setOf("a", "v")}}
		}
		return reply
	})
	for partition, from := range sources {
		if len(from) != 2 {
			return fmt.Sprintf("partition %d was pulled from %v, want N−W+1 = 2 owners", partition, from)
		}
	}
	if set, _ := b.replica.Read(newKey(key), &b.out); len(set.Versions) != 1 {
		return "the acknowledged write is missing"
	}
	if r := b.last(); r.PullsLeft != 0 || r.Synced != next.Name() {
		return fmt.Sprintf("at the end: %+v", r)
	}
	return ""
}

// TestPullRefusesKeysOfOtherPartitions checks that a chunk with a key of another partition is
// refused. The key may belong to another shard, and only that shard may write it.
func TestPullRefusesKeysOfOtherPartitions(t *testing.T) {
	old, next := layouts(t)
	b := newBench(t, "d")
	b.view(core.PhaseCopy, old, next)
	p, owners := gained(t, next), old.Owners(gained(t, next))
	foreign := keysIn(old, (p+1)%8, 1)[0]
	b.answerChunks(func(e core.Envelope) core.Message {
		if e.Partition != p || !slices.Contains(owners, e.To) {
			return nil
		}
		return &core.PullReply{Items: []clientop.Item{{Key: newKey(foreign), Set: setOf("a", "v")}}, Done: true}
	})
	if n := b.countKeys(); n != 0 {
		t.Errorf("%d keys of another partition were stored", n)
	}
	if r := b.last(); r.PullsLeft != r.Pulls {
		t.Errorf("a refused chunk counts as a pull: %+v", r)
	}
}

// TestRefusedLateChunkEndsNoPull checks that a pull waits until its last chunk is durable, also if a late chunk of another
// source is refused meanwhile.
func TestRefusedLateChunkEndsNoPull(t *testing.T) {
	old, next := layouts(t)
	b := newBench(t, "d")
	b.view(core.PhaseCopy, old, next)
	p := gained(t, next)
	var asked []core.Envelope
	answerSecondSource := func(e core.Envelope) core.Message {
		if e.Partition == p {
			if asked = append(asked, e); len(asked) != 2 {
				return nil
			}
		}
		return emptyChunk(e)
	}
	for range 3 {
		b.answerChunks(answerSecondSource)
		if len(asked) < 3 {
			b.tick(chunkTimeout)
		}
	}
	deliver := func(e core.Envelope, keyOf ring.Partition) {
		chunk := &core.PullReply{Items: []clientop.Item{{Key: newKey(keysIn(old, keyOf, 1)[0]), Set: setOf("a", "v")}}, Done: true}
		b.Deliver(b.now, &core.Envelope{From: e.To, To: e.From, Req: e.Req, Reply: true, Msg: chunk}, &b.out)
	}
	deliver(asked[2], p)
	deliver(asked[0], (p+1)%8)
	b.now.Mono += retryPause
	b.Tick(b.now, &b.out)
	if len(b.puller.pulls) != 1 {
		t.Fatal("the pull has ended before its last chunk is durable")
	}
	b.collect()
	if r := b.last(); r.Synced != next.Name() {
		t.Errorf("when the chunk is durable: %+v", r)
	}
}

func TestPullContinuesAfterFailures(t *testing.T) {
	old, next := layouts(t)
	b := newBench(t, "d")
	b.view(core.PhaseCopy, old, next)
	b.answerAll(func(core.Envelope) core.Message { return &core.Refused{Why: core.RefusedBehind} })
	b.tick(retryPause)
	for _, e := range b.sent {
		b.SendFailed(b.now, &e, &b.out)
	}
	b.sent = nil
	b.collect()
	b.tick(retryPause)
	b.sent = nil // no answer
	b.tick(chunkTimeout)
	b.tick(chunkTimeout)
	if b.last().PullsLeft == 0 {
		t.Fatal("a pull is complete without an answer")
	}
	for range 4 { // fewer are requested at once
		b.answerAll(emptyChunk)
		b.tick(0)
	}
	if r := b.last(); r.Synced != next.Name() {
		t.Errorf("at the end: %+v", r)
	}
}

// chunkFrom returns the answer of an old owner that has these keys of a partition, in chunks
// of two.
func chunkFrom(keys [][]byte, after []byte) *core.PullReply {
	sorted := slices.SortedFunc(slices.Values(keys), func(a, b []byte) int { return bytes.Compare(newKey(a).Data(), newKey(b).Data()) })
	from := 0
	if after != nil {
		from = slices.IndexFunc(sorted, func(k []byte) bool { return bytes.Equal(k, after) }) + 1
	}
	to := min(from+2, len(sorted))
	reply := &core.PullReply{Done: to == len(sorted)}
	for _, k := range sorted[from:to] {
		reply.Items = append(reply.Items, clientop.Item{Key: newKey(k), Set: setOf("a", "v")})
		reply.Through = newKey(k)
	}
	return reply
}

// TestPullsTakeWholePartitions checks that each source's partition is pulled to its end in
// several chunks, that a late chunk counts, and that no chunk is requested twice.
func TestPullsTakeWholePartitions(t *testing.T) {
	old, next := layouts(t)
	b := newBench(t, "d")
	b.view(core.PhaseCopy, old, next)
	p := gained(t, next)
	keys := keysIn(old, p, 7)
	var late *core.Envelope
	asked := map[id.Node][]string{}
	answer := func(e core.Envelope) core.Message {
		m := e.Msg.(*core.Pull)
		if e.Partition != p {
			return &core.PullReply{Done: true}
		}
		asked[e.To] = append(asked[e.To], m.After.String())
		reply := chunkFrom(keys, m.After.Bytes())
		if !m.After.IsZero() && late == nil {
			late = &core.Envelope{From: e.To, To: e.From, Req: e.Req, Reply: true, Msg: reply}
			return nil
		}
		return reply
	}
	b.answerChunks(answer)
	if late == nil || b.countKeys() != 2 || len(b.puller.pulls) != 1 {
		t.Fatalf("%d keys after the first chunk, %d pulls", b.countKeys(), len(b.puller.pulls))
	}
	b.tick(chunkTimeout)
	b.tick(chunkTimeout - 1)
	if len(b.sent) != 0 {
		t.Fatalf("%d chunks are requested while one may still arrive", len(b.sent))
	}
	for range 2 { // the second one is a duplicate
		b.Deliver(b.now, late, &b.out)
		b.collect()
	}
	if len(b.sent) != 1 || b.sent[0].To != late.From {
		t.Fatalf("after the late chunk these messages are sent: %v", b.sent)
	}
	b.answerChunks(answer)
	if r := b.last(); r.Synced != next.Name() || b.countKeys() != len(keys) || len(asked) != 2 {
		t.Errorf("%d of %d keys from %d sources: %+v", b.countKeys(), len(keys), len(asked), r)
	}
	for from, after := range asked {
		if all := len(after); after[0] != "" || len(slices.Compact(slices.Sorted(slices.Values(after)))) != all {
			t.Errorf("%s got requests for the chunks after %q", from, after)
		}
	}
}

// TestPullsWaitForLargeChunks checks that a partition is pulled from a source that needs ten
// seconds for a large set, and that the other partitions do not wait.
func TestPullsWaitForLargeChunks(t *testing.T) {
	old, next := layouts(t)
	b := newBench(t, "d")
	b.view(core.PhaseCopy, old, next)
	p := gained(t, next)
	key := keysIn(old, p, 1)[0]
	type arrival struct {
		at    time.Duration
		reply core.Envelope
	}
	var slow []arrival
	began := b.now.Mono
	for len(b.puller.pulls) > 0 && b.now.Mono < began+time.Minute {
		b.answerAll(func(e core.Envelope) core.Message {
			if e.Partition != p {
				return &core.PullReply{Done: true}
			}
			reply := core.Envelope{From: e.To, To: e.From, Req: e.Req, Reply: true}
			reply.Msg = &core.PullReply{Items: []clientop.Item{{Key: newKey(key), Set: setOf("a", "large")}}, Done: true}
			slow = append(slow, arrival{b.now.Mono + 10*time.Second, reply})
			return nil
		})
		if b.now.Mono == began+5*time.Second && len(b.puller.pulls) != 1 {
			t.Errorf("%d other partitions wait for the large set", len(b.puller.pulls)-1)
		}
		b.tick(100 * time.Millisecond)
		for len(slow) > 0 && slow[0].at <= b.now.Mono {
			b.Deliver(b.now, &slow[0].reply, &b.out)
			b.collect()
			slow = slow[1:]
		}
	}
	if r := b.last(); r.Synced != next.Name() || len(slow) > 1 {
		t.Errorf("after %v: %+v; %d large sets still arrive", b.now.Mono-began, r, len(slow))
	}
}

// TestNextChunkWaitsForTheDisk checks that a chunk is requested only when the previous one is
// durable. Otherwise a crash could leave a gap.
func TestNextChunkWaitsForTheDisk(t *testing.T) {
	old, next := layouts(t)
	b := newBench(t, "d")
	b.view(core.PhaseCopy, old, next)
	p := gained(t, next)
	i := slices.IndexFunc(b.sent, func(e core.Envelope) bool { return e.Partition == p })
	asked := b.sent[i]
	b.sent = nil
	b.Deliver(b.now, &core.Envelope{From: asked.To, Req: asked.Req, Reply: true, Msg: chunkFrom(keysIn(old, p, 3), nil)}, &b.out)
	if len(b.out.Sends) != 0 {
		t.Fatalf("the next chunk is requested before the last one is durable")
	}
	b.collect()
	if len(b.sent) != 1 || b.sent[0].Partition != p || b.sent[0].Msg.(*core.Pull).After.IsZero() {
		t.Errorf("after that these messages are sent: %+v", b.sent)
	}
}

func TestServeSendsChunksAfterAdoption(t *testing.T) {
	old, next := layouts(t)
	b := newBench(t, "a")
	p := ring.Partition(0)
	keys := keysIn(old, p, 2*chunkKeys+3)
	for _, k := range keys {
		b.replica.Apply(newKey(k), setOf("a", "v"), &b.out)
	}
	b.view(core.PhaseDone, old)
	ask := func(after kvstore.Key) core.Message {
		b.Serve(b.now, &core.Envelope{From: "d", Partition: p, Msg: &core.Pull{Layout: next.Name(), After: after}}, &b.out)
		sent := b.out.Sends[len(b.out.Sends)-1]
		b.out.Reset()
		return sent.Msg
	}
	if m, ok := ask(kvstore.Key{}).(*core.Refused); !ok || m.Why != core.RefusedBehind {
		t.Fatal("a chunk is served before the node has adopted the layout")
	}
	b.view(core.PhaseCopy, old, next)
	got, chunks := 0, 0
	var after kvstore.Key
	for done := false; !done; chunks++ {
		m := ask(after).(*core.PullReply)
		got += len(m.Items)
		done = m.Done
		if len(m.Items) > 0 {
			after = m.Items[len(m.Items)-1].Key
		}
	}
	if got != len(keys) || chunks < 3 {
		t.Errorf("%d keys in %d chunks, want %d in 3", got, chunks, len(keys))
	}
}

// TestUnownedKeysArePushedUntilAcknowledged plays a part of the scenario two-layouts-six. An
// unowned key is removed only when every owner has acknowledged it.
func TestUnownedKeysArePushedUntilAcknowledged(t *testing.T) {
	old, _ := layouts(t)
	b := newBench(t, "d")
	p := ring.Partition(3)
	keys := keysIn(old, p, pushWindow+5)
	for _, k := range keys {
		b.replica.Apply(newKey(k), setOf("d", "unowned"), &b.out)
	}
	b.collect()
	b.view(core.PhaseDone, old)
	if r := b.last(); r.UnownedPartitions != 1 {
		t.Fatalf("%+v", r)
	}
	silent := true
	b.answerAll(func(e core.Envelope) core.Message {
		if silent && e.To == "c" {
			return nil
		}
		return applied(e)
	})
	if b.store.Len() != len(keys) {
		t.Fatalf("%d of %d keys remain although c has none of them", b.store.Len(), len(keys))
	}
	silent = false
	for range 4 {
		b.tick(chunkTimeout)
		b.answerAll(applied)
	}
	if b.store.Len() != 0 || b.last().UnownedPartitions != 0 {
		t.Errorf("%d keys remain: %+v", b.store.Len(), b.last())
	}
}

func TestChangedUnownedKeyIsPushedAgain(t *testing.T) {
	old, _ := layouts(t)
	b := newBench(t, "d")
	key := keysIn(old, 3, 1)[0]
	b.replica.Apply(newKey(key), setOf("d", "1"), &b.out)
	b.collect()
	b.view(core.PhaseDone, old)
	changed := false
	pushed := map[int]bool{}
	answer := func(e core.Envelope) core.Message {
		if !changed {
			changed = true
			b.replica.Apply(newKey(key), setOf("e", "2"), &b.out)
			b.Stored(3)
			b.collect()
		}
		pushed[len(e.Msg.(*core.Apply).Set.Versions)] = true
		return &core.Applied{}
	}
	b.answerAll(answer)
	if b.store.Len() != 1 {
		t.Fatal("a version was removed that no owner has acknowledged")
	}
	for range 4 {
		b.tick(retryPause)
		b.answerAll(answer)
	}
	if b.store.Len() != 0 || !pushed[2] {
		t.Errorf("%d keys remain, sets of %v versions were pushed", b.store.Len(), pushed)
	}
}

// TestReturnedUnownedKeyIsPushedAgain checks that a key is pushed again if a late message
// stores it after it was pushed and removed, while other keys of its partition are still being
// pushed (simulator seed 1177).
func TestReturnedUnownedKeyIsPushedAgain(t *testing.T) {
	old, _ := layouts(t)
	b := newBench(t, "d")
	keys := keysIn(old, 3, 2)
	for _, key := range keys {
		b.replica.Apply(newKey(key), setOf("d", "1"), &b.out)
	}
	b.collect()
	b.view(core.PhaseDone, old)
	first := keys[0]
	b.answerAll(func(e core.Envelope) core.Message {
		if !bytes.Equal(e.Msg.(*core.Apply).Key.Name(), first) {
			return nil
		}
		return &core.Applied{}
	})
	if b.store.Len() != 1 {
		t.Fatalf("%d keys remain; want the one that no owner has acknowledged", b.store.Len())
	}
	b.replica.Apply(newKey(first), setOf("d", "1"), &b.out)
	b.Stored(3)
	b.collect()
	for range 4 {
		b.tick(chunkTimeout)
		b.answerAll(applied)
	}
	if b.store.Len() != 0 || b.last().UnownedPartitions != 0 {
		t.Errorf("%d keys remain: %+v", b.store.Len(), b.last())
	}
}

// TestPushesAreRepeated checks that a push is repeated after a pause if it was refused or not
// sent, and that unrelated messages do not complete it.
func TestPushesAreRepeated(t *testing.T) {
	old, _ := layouts(t)
	b := newBench(t, "d")
	key := keysIn(old, 3, 1)[0]
	b.replica.Apply(newKey(key), setOf("d", "unowned"), &b.out)
	b.collect()
	b.view(core.PhaseDone, old)
	newer := core.Stamp{Layout: ring.Name{Number: 9}}
	sent := b.sent
	b.sent = nil
	for i, e := range sent {
		reply := core.Envelope{From: e.To, To: "d", Req: e.Req, Reply: true}
		switch i {
		case 0:
			reply.Msg, reply.Stamp = &core.Refused{Why: core.RefusedBehind}, newer
			b.Deliver(b.now, &reply, &b.out)
			if r := b.out.Reports; len(r) != 1 || r[0].Ahead != newer {
				t.Errorf("a refusal with a newer stamp is reported as %+v", r)
			}
		case 1:
			b.SendFailed(b.now, &e, &b.out)
			b.SendFailed(b.now, &e, &b.out) // the second report is about an earlier try
		default:
			for _, m := range []core.Message{&core.Hinted{}, &core.Applied{}, &core.Refused{}} { // only Applied counts, and only once
				reply.Msg = m
				b.Deliver(b.now, &reply, &b.out)
			}
			reply.From = "stranger"
			b.Deliver(b.now, &reply, &b.out)
		}
	}
	b.collect()
	if b.store.Len() != 1 {
		t.Fatal("the key was removed although one owner has refused it and another did not get it")
	}
	b.tick(retryPause)
	if len(b.sent) != 2 || b.sent[0].To == sent[2].To || b.sent[1].To == sent[2].To {
		t.Fatalf("%d pushes are repeated; want the ones to %s and %s", len(b.sent), sent[0].To, sent[1].To)
	}
	b.answerAll(applied)
	if b.store.Len() != 0 || b.last().UnownedPartitions != 0 {
		t.Errorf("%d keys remain: %+v", b.store.Len(), b.last())
	}
	b.SendFailed(b.now, &sent[1], &b.out) // after the push is complete
	if r := b.out.Reports; len(r) == 0 || r[len(r)-1].Peer != sent[1].To || r[len(r)-1].Failed != 1 {
		t.Errorf("a failed message of an earlier window is reported as %+v", r)
	}
}

// TestGenerationsWrap checks that an answer finds its request, and no earlier one, even if the
// number of the request has more bits than a request ID can store.
func TestGenerationsWrap(t *testing.T) {
	for _, serial := range []uint64{7, 1<<28 - 2, 1<<28 - 1, 1<<32 - 2, 1<<32 - 1} {
		f := newFallback(t)
		f.sweeper.Serial = serial - 1
		earlier := f.sweeper.newID()
		f.storeHint(f.key(1), setOf("a", "1"), "b")
		f.advance(0)
		if f.reply(core.Envelope{To: "b", Req: earlier}, &core.Applied{}); f.hintCount() != 1 {
			t.Errorf("the answer to request %d removes the hint of the next request", serial)
		}
		if f.answerAll(applied); f.hintCount() != 0 {
			t.Errorf("the answer to the request after %d does not remove its hint", serial)
		}
	}
}

// TestIdleHandoffAllocatesNothing checks the calls that each drain of a shard makes.
func TestIdleHandoffAllocatesNothing(t *testing.T) {
	old, _ := layouts(t)
	b := newBench(t, "a")
	b.view(core.PhaseDone, old)
	allocs := testing.AllocsPerRun(10, func() {
		b.Durable(b.now, 1, &b.out)
		b.Tick(b.now, &b.out)
		b.Ingest(b.now, &b.out)
		b.Next()
	})
	if allocs != 0 {
		t.Errorf("a drain allocates %v times", allocs)
	}
}

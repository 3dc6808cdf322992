package coordinator

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// list lists the partition of a key.
func (b *bench) list(p ring.Partition, after kvstore.Key, o clientop.Options, l clientop.ListOptions) {
	b.t.Helper()
	first, last := b.Coordinator.view.ReadLayout().Range(p)
	b.SubmitBulk(&clientop.Request{
		Op: clientop.OpList, Range: &clientop.Range{First: first, Last: last, After: after}, List: &l, Options: o,
		Arrived: b.now.Mono, Deadline: b.now.Mono + 2*time.Second,
	}, &b.out)
	b.collect()
	b.pass(0)
}

// keysOf returns n keys of the partition of a key, in the order of the store.
func (b *bench) keysOf(like []byte, n int) (p ring.Partition, keys []kvstore.Key) {
	l := b.Coordinator.view.ReadLayout()
	p = l.Partition(like)
	for i := 0; len(keys) < n; i++ {
		if key := fmt.Appendf(nil, "k%d", i); l.Partition(key) == p {
			keys = append(keys, newKey(key))
		}
	}
	slices.SortFunc(keys, kvstore.Key.Compare)
	return p, keys
}

// value returns the set of a key with one value.
func value(text string) version.Siblings {
	a := version.Actor{Node: "z", Epoch: version.Epoch{Start: 1, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, a, version.Write{Data: []byte(text)})
	return set
}

// hold stores a value of some keys on this node.
func (b *bench) hold(keys ...kvstore.Key) {
	for _, key := range keys {
		b.replica.Apply(key, value(key.String()), &b.out)
	}
	b.commit()
}

// listed returns an answer with these keys. It covers the keys through the last one, or all if done.
func listed(done bool, keys ...kvstore.Key) *core.Listed {
	page := clientop.Page{Done: done, Through: keys[len(keys)-1]}
	for _, key := range keys {
		page.Items = append(page.Items, clientop.Item{Key: key, Set: value(key.String()).Shape()})
	}
	return &core.Listed{Page: page}
}

// wantPage checks the only reply, which is a page with these keys.
func (b *bench) wantPage(done bool, through kvstore.Key, want ...kvstore.Key) clientop.Result {
	b.t.Helper()
	r := b.result()
	if r.Code != contract.CodeOK {
		b.t.Fatalf("%+v", r)
	}
	var got []kvstore.Key
	for _, it := range r.Page.Items {
		got = append(got, it.Key)
	}
	if !slices.EqualFunc(got, want, kvstore.Key.Equal) || r.Page.Done != done || !done && !r.Page.Through.Equal(through) {
		b.t.Errorf("the page has %v through %v, done %v; want %v through %v", got, r.Page.Through, r.Page.Done, want, through)
	}
	return r
}

// A page has the keys that only one of the answers has, and covers only what both cover.
func TestListMergesWhatBothAnswersCover(t *testing.T) {
	b := newBench(t, "a", 3)
	p, k := b.keysOf(b.key(true), 7)
	b.hold(k[0], k[2], k[3], k[5])
	b.list(p, kvstore.Key{}, clientop.Options{}, clientop.ListOptions{Limit: kvstore.Limit{Keys: 3}}) // this node covers k[3]
	e := b.take(b.sent[0].To)
	if m := e.Msg.(*core.List); m.Limit.Keys != 3 || m.Hints || e.Partition != p {
		t.Fatalf("asked for %+v", m)
	}
	b.silent()
	b.answer(e, listed(false, k[0], k[1], k[4])) // it misses k[2] and k[3], and k[4] is beyond
	b.wantPage(false, k[3], k[0], k[1], k[2], k[3])

	b.list(p, k[3], clientop.Options{}, clientop.ListOptions{})
	b.answer(b.take(b.sent[0].To), listed(false, k[4])) // k[5] comes with the next page
	b.wantPage(false, k[4], k[4])
	b.list(p, k[4], clientop.Options{}, clientop.ListOptions{})
	b.answer(b.take(b.sent[0].To), listed(true, k[6]))
	if r := b.wantPage(true, kvstore.Key{}, k[5], k[6]); len(r.Page.Items[0].Set.Versions[0].Data) > 0 {
		t.Error("the page has values")
	}
	if b.Active() != 0 || b.Answered() {
		t.Errorf("%d slots are open, or the list counts among the latencies: %v", b.Active(), b.Answered())
	}
}

// A write that only a fallback has is in a sloppy list, as a get would find it.
func TestListShowsHintsForADeadOwner(t *testing.T) {
	b := newBench(t, "a", 6)
	like := b.key(true)
	owners, fallbacks := b.preference(like)
	b.believe(core.Dead, owners...)
	p, k := b.keysOf(like, 2)
	b.hold(k[0])
	b.list(p, kvstore.Key{}, clientop.Options{Quorum: clientop.QuorumSloppy}, clientop.ListOptions{Prefix: []byte("k")})
	e := b.take(fallbacks[0])
	if m := e.Msg.(*core.List); !m.Hints || string(m.Prefix) != "k" {
		t.Fatalf("the fallback is asked for %+v", m)
	}
	b.answer(e, listed(true, k[1]))
	if r := b.wantPage(true, kvstore.Key{}, k...); r.Fallbacks != 1 || r.Acknowledged != 2 {
		t.Errorf("%+v", r)
	}
}

// An owner that is not filled does not make up the quorum of a list, unless it is sloppy and no other owner is left.
func TestListNeedsFilledOwners(t *testing.T) {
	for _, quorum := range []clientop.Quorum{clientop.QuorumDefault, clientop.QuorumStrict, clientop.QuorumSloppy} {
		for _, answers := range []bool{true, false} {
			b := newBench(t, "a", 3)
			p, k := b.keysOf(b.key(true), 2)
			b.hold(k[0])
			b.list(p, kvstore.Key{}, clientop.Options{Quorum: quorum}, clientop.ListOptions{})
			b.answer(b.take(b.sent[0].To), &core.Listed{Unfilled: true, Done: true})
			third := b.take(b.sent[0].To)
			if answers {
				b.answer(third, listed(true, k[1]))
				if r := b.wantPage(true, kvstore.Key{}, k...); r.Unfilled != 0 {
					t.Errorf("%v, with two filled owners: %+v", quorum, r)
				}
				continue
			}
			b.answer(third, &core.Refused{Why: core.RefusedInvalid})
			r := b.result()
			if strict := quorum != clientop.QuorumSloppy; strict && r.Code != contract.CodeQuorum || !strict && (!r.Incomplete || r.Unfilled != 1) {
				t.Errorf("%v, with one filled owner: %+v", quorum, r)
			}
		}
	}
}

// A node that is no owner shows its own hints if it is the next fallback.
func TestListShowsOwnHints(t *testing.T) {
	b := newBench(t, "a", 4)
	like := b.key(false)
	owners, _ := b.preference(like)
	p, k := b.keysOf(like, 3)
	for _, key := range k[:2] {
		b.replica.Hint(b.now, &core.Hint{Key: key, Set: value("hinted"), Owner: owners[0]}, false, &b.out)
	}
	b.believe(core.Dead, owners[:2]...)
	b.list(p, kvstore.Key{}, clientop.Options{Quorum: clientop.QuorumSloppy}, clientop.ListOptions{})
	b.answer(b.take(owners[2]), listed(true, k[2]))
	b.silent() // the hints are not durable yet
	b.commit()
	b.wantPage(true, kvstore.Key{}, k...)
}

// An owner with an equal hash tree need not send its keys, unless this node's replicas change meanwhile.
func TestListOfEqualOwners(t *testing.T) {
	b := newBench(t, "a", 3)
	p, k := b.keysOf(b.key(true), 4)
	b.replica.SetView(b.Coordinator.view)
	b.hold(k[:3]...)
	for b.replica.BuildTrees(kvstore.Limit{Keys: 100, Bytes: 1 << 20}, &b.out) > 0 {
		continue
	}
	b.list(p, kvstore.Key{}, clientop.Options{}, clientop.ListOptions{Limit: kvstore.Limit{Keys: 2}})
	e := b.take(b.sent[0].To)
	if root, _ := b.replica.Content(p); e.Msg.(*core.List).Root != root || root == (core.TreeHash{}) {
		t.Fatalf("asked for %+v; the root is %v", e.Msg, root)
	}
	b.answer(e, &core.Listed{Same: true})
	b.wantPage(false, k[1], k[:2]...)

	b.list(p, k[1], clientop.Options{}, clientop.ListOptions{})
	e = b.take(b.sent[0].To)
	b.hold(k[3])
	b.answer(e, &core.Listed{Same: true})
	b.silent()
	again := b.take(e.To)
	if again.Msg.(*core.List).Root != (core.TreeHash{}) {
		t.Error("the owner is asked again whether it has the same")
	}
	b.answer(again, &core.Listed{Same: true}) // a copy of the first answer
	b.silent()
	b.answer(again, listed(true, k[2:]...))
	b.wantPage(true, kvstore.Key{}, k[2:]...)

	for b.replica.BuildTrees(kvstore.Limit{Keys: 100, Bytes: 1 << 20}, &b.out) > 0 {
		continue
	}
	b.list(p, kvstore.Key{}, clientop.Options{}, clientop.ListOptions{})
	e = b.take(b.sent[0].To)
	b.replica.Damaged(core.Damage{More: true}, &b.out) // the list may lack a key that the tree still has
	b.answer(e, &core.Listed{Same: true})
	b.silent()
	b.answer(b.take(e.To), listed(true, k...))
	b.wantPage(true, kvstore.Key{}, k...)
}

func TestListWithoutAQuorumFails(t *testing.T) {
	b := newBench(t, "a", 3)
	p, k := b.keysOf(b.key(true), 1)
	b.hold(k...)
	b.list(p, kvstore.Key{}, clientop.Options{Quorum: clientop.QuorumStrict}, clientop.ListOptions{})
	for b.pass(0); len(b.replies) == 0; b.pass(600 * ms) {
		for len(b.sent) > 0 {
			b.refuse(b.take(b.sent[0].To))
		}
	}
	if r := b.result(); r.Code != contract.CodeQuorum || r.Page != nil || r.Acknowledged != 1 || r.Required != 2 {
		t.Errorf("%+v", r)
	}
	b.list(p, kvstore.Key{}, clientop.Options{R: 4}, clientop.ListOptions{})
	if r := b.result(); r.Code != contract.CodeQuorum || r.Required != 4 {
		t.Errorf("with R=4: %+v", r)
	}
	b.list(p, kvstore.Key{}, clientop.Options{}, clientop.ListOptions{})
	b.pass(2 * time.Second)
	if r := b.result(); r.Code != contract.CodeTimeout || r.Acknowledged != 1 {
		t.Errorf("without an answer: %+v", r)
	}
}

// An answer that is not about the partition, or does not go on, does not count.
func TestInvalidAnswerToAListDoesNotCount(t *testing.T) {
	b := newBench(t, "a", 3)
	p, k := b.keysOf(b.key(true), 3)
	_, other := b.keysOf(b.key(true), 1)
	for i := 0; b.Coordinator.view.ReadLayout().At(other[0].Position()) == p; i++ {
		other[0] = newKey(fmt.Sprint("other-", i))
	}
	for what, m := range map[string]*core.Listed{
		"unsorted":          listed(true, k[2], k[1]),
		"another partition": listed(true, other[0]),
		"no progress":       {Page: clientop.Page{Through: k[0]}},
		"old keys":          listed(true, k[0], k[1]),
	} {
		b.list(p, k[0], clientop.Options{}, clientop.ListOptions{})
		b.answer(b.take(b.sent[0].To), m)
		if len(b.replies) > 0 {
			t.Fatalf("%s: %+v", what, b.replies[0].Result)
		}
		b.answer(b.take(b.sent[0].To), listed(true, k[1:]...))
		b.wantPage(true, kvstore.Key{}, k[1:]...)
	}
}

// A page begins again when the owners may have changed.
func TestListStartsOverWithANewLayout(t *testing.T) {
	b := newBench(t, "a", 3)
	p, k := b.keysOf(b.key(true), 2)
	b.list(p, kvstore.Key{}, clientop.Options{}, clientop.ListOptions{})
	before := b.take(b.sent[0].To)
	old := b.Coordinator.view.ReadLayout()
	next, err := old.Plan(2, layout(t, 6).Members(), 3)
	if err != nil {
		t.Fatal(err)
	}
	b.view(old, next)
	if len(b.sent) > 0 {
		t.Errorf("asked %v although the owners for reads are the same", b.targets())
	}
	b.view(next)
	after := b.sent
	b.answer(before, listed(true, k[0]))
	b.silent()
	for _, e := range after {
		if !next.Owns(e.To, p) {
			t.Errorf("%s is asked, which is no owner", e.To)
		}
		b.answer(e, listed(true, k[1]))
	}
	b.wantPage(true, kvstore.Key{}, k[1])
}

func TestListNeedsALayout(t *testing.T) {
	b := newBench(t, "a", 3)
	b.Coordinator.view = &core.View{Self: "a"}
	b.SubmitBulk(&clientop.Request{Op: clientop.OpList}, &b.out)
	b.collect()
	if r := b.result(); r.Code != contract.CodeNotReady {
		t.Errorf("without a layout: %+v", r)
	}
}

// Lists wait for a background slot, and for their rate, and no longer than their deadline.
func TestListWaitsForASlot(t *testing.T) {
	b := newBench(t, "a", 3)
	pool := &admission.SlotPool{}
	pool.Limit(b.now.Mono, 1, 1<<20)
	b.bulk = bulk{pool: pool}
	p, k := b.keysOf(b.key(true), 1)
	for range 3 {
		b.list(p, kvstore.Key{}, clientop.Options{}, clientop.ListOptions{})
	}
	if len(b.sent) != 1 || pool.InUse() != 1 {
		t.Fatalf("asked %v with one slot", b.targets())
	}
	b.answer(b.take(b.sent[0].To), listed(false, k[0])) // a full page, which takes 18 ms of the slot
	b.pass(10 * ms)
	if b.wantPage(false, k[0], k[0]); len(b.sent) != 0 {
		t.Fatal("the next list begins before the slot is paid for")
	}
	b.pass(30 * ms)
	if len(b.sent) != 1 {
		t.Fatal("the next list does not begin")
	}
	b.pass(1959 * ms)
	b.silent()
	b.pass(2 * ms)
	if len(b.replies) != 2 || b.replies[0].Result.Code != contract.CodeTimeout || b.replies[1].Result.Code != contract.CodeOverloaded {
		t.Errorf("at their deadlines: %+v", b.replies)
	}
	b.replies = nil
	b.pass(100 * ms)
	for range maxWaitingBulk + 2 {
		b.list(p, kvstore.Key{}, clientop.Options{}, clientop.ListOptions{})
	}
	if r := b.result(); r.Code != contract.CodeOverloaded {
		t.Errorf("above the limit: %+v", r)
	}
	b.Abandon(&b.out)
	if n := len(b.out.Replies); n != maxWaitingBulk+1 {
		t.Errorf("%d lists are answered when the node stops; want %d", n, maxWaitingBulk+1)
	}
}

// peerReplica is another owner in TestListsHaveEachKeyOnce.
type peerReplica struct {
	*replica.Replica
	store *coretest.Store
}

// A list in pages of random sizes has each key exactly once, if each was written to two of three owners.
func TestListsHaveEachKeyOnce(t *testing.T) {
	b := newBench(t, "a", 3)
	p, keys := b.keysOf(b.key(true), 200)
	peers := map[id.Node]peerReplica{}
	for _, n := range []id.Node{"b", "c"} {
		store := coretest.NewStore()
		peers[n] = peerReplica{replica.New(replica.Config{Self: n, Start: 1, Shards: 1}, store), store}
	}
	rng := rand.New(rand.NewPCG(1, 2))
	var out core.Out
	for _, key := range keys {
		misses := []id.Node{"a", "b", "c", "-"}[rng.IntN(4)]
		if misses != "a" {
			b.replica.Apply(key, value("v"), &b.out)
		}
		for _, n := range slices.Sorted(maps.Keys(peers)) {
			if n != misses {
				peers[n].Apply(key, value("v"), &out)
				peers[n].store.Commit(out.Writes)
				out.Reset()
			}
		}
	}
	b.commit()
	for range 20 {
		var found []kvstore.Key
		for after, done := (kvstore.Key{}), false; !done; {
			b.list(p, after, clientop.Options{}, clientop.ListOptions{Limit: kvstore.Limit{Keys: 1 + rng.IntN(40)}})
			e := b.take(b.sent[0].To)
			first, last := b.Coordinator.view.ReadLayout().Range(p)
			page, _ := peers[e.To].List(first, last, e.Msg.(*core.List), &out)
			b.answer(e, &core.Listed{Page: page})
			r := b.result()
			for _, it := range r.Page.Items {
				found = append(found, it.Key)
			}
			after, done = r.Page.Through, r.Page.Done
		}
		if !slices.EqualFunc(found, keys, kvstore.Key.Equal) {
			t.Fatalf("%d keys are listed; want each of %d once", len(found), len(keys))
		}
	}
}

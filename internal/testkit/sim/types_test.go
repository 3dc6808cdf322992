package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/retry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// add has n1 execute an acknowledged increment of a counter.
func (s *story) add(set version.Siblings) version.Siblings {
	s.t.Helper()
	return s.addAt("n1", 1, set).Set
}

// addAt has a start of a node execute an acknowledged increment of a counter.
func (s *story) addAt(n id.Node, start uint64, set version.Siblings) types.Result {
	s.t.Helper()
	s.w.now += time.Second
	o := s.w.clients[0].update(s.w, s.k)
	r := s.execute(o, n, start, set)
	s.updated(o, &r)
	return r
}

// execute has a start of a node execute an update.
func (s *story) execute(o *operation, n id.Node, start uint64, set version.Siblings) types.Result {
	s.t.Helper()
	stamp := types.Stamp{ID: o.write.id, Actor: version.Actor{Node: n, Epoch: version.Epoch{Start: start, Seq: 1}}, Wall: int64(epoch + s.w.now)}
	r, code := o.write.update.Apply(set, stamp)
	if code != contract.CodeOK {
		s.t.Fatal(code)
	}
	s.w.history.records++
	v, _ := r.Set.Find(o.write.id)
	s.w.history.noteMint(s.w.nodes[peerIndex(n)], s.k, &r.Set, &v)
	return r
}

// updated acknowledges an update.
func (s *story) updated(o *operation, r *types.Result) {
	resultChecker{s.w.facts}.writeDone(o, &clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Context: r.Set.Clock, Number: r.Number})
}

func newCounterStory(t *testing.T) *story {
	t.Helper()
	s := newStory(t)
	s.k = s.w.history.keys[s.w.plan.Keys]
	return s
}

func TestCorrectCounterPasses(t *testing.T) {
	s := newCounterStory(t)
	set := s.add(s.add(version.Siblings{}))
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, copies(set, set, set))
	s.expect()
	if n := s.w.report.Stats.Types.Counted; n != 2 {
		t.Errorf("%d increments count, want 2", n)
	}
}

// The second share lacks what the first one has counted, although its clock covers that.
func TestCounterWithoutAnIncrement(t *testing.T) {
	s := newCounterStory(t)
	first := s.add(version.Siblings{})
	second := s.add(version.Siblings{Clock: first.Clock})
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, copies(second, second, second))
	s.expect("types")
}

// A clock that covers an increment by a receipt does not show that a later delete has seen its amount.
func TestModelLeavesOutIncrementsThatOnlyAReceiptNames(t *testing.T) {
	for _, isNamed := range []bool{true, false} {
		s := newCounterStory(t)
		s.add(version.Siblings{})
		removal := &write{key: s.k}
		removal.covered.Add(0)
		s.k.mixed = &mixedKey{writes: []*write{s.k.mints[0].write, removal}}
		if isNamed {
			s.k.namedByReceipt.Add(0)
		}
		if seen := (modelChecker{facts: s.w.facts}).seenBy(1, removal); seen.Has(0) == isNamed {
			t.Errorf("named by a receipt: %v; the delete has seen the increment: %v", isNamed, seen.Has(0))
		}
	}
}

// A delete covers the first increment without finding it, and n1 adds to its total. Only a receipt can explain such a delete.
func TestDeleteThatLacksAnAmount(t *testing.T) {
	for _, hasReceipt := range []bool{true, false} {
		s := newCounterStory(t)
		first := s.add(version.Siblings{})
		o := s.w.clients[0].overwrite(s.w, s.k, true)
		if o.write.remembers = hasReceipt; hasReceipt {
			o.write.receipt = new(retry.Receipt{}.After(retry.Write{Acknowledged: true, Context: first.Clock}))
		}
		fallback := version.Actor{Node: "n2", Epoch: version.Epoch{Start: 1, Seq: 1}}
		deleted, _ := version.Siblings{}.Put(first.Clock, fallback, version.Write{ID: o.write.id, Tombstone: true})
		s.w.history.noteMint(s.w.nodes[1], s.k, &deleted, &deleted.Versions[0])
		s.k.noteNamedByReceipt(version.Clock{})

		merged, _ := version.Merge(deleted, s.add(first))
		replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, copies(merged, merged, merged))
		if hasReceipt {
			s.expect()
		} else {
			s.expect("types")
		}
	}
}

// A round has removed the expired content of a life. A late addition to that life stays, and only it may get a TTL.
func TestExtensionOfRemovedLife(t *testing.T) {
	actor := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 1, Seq: 1}}
	part := func(counter uint64) version.Version {
		return version.Version{Dot: version.Dot{Actor: actor, Counter: counter}, Kind: version.Part, Life: 7, Born: 1}
	}
	expired, late := part(1), part(2)
	extension := version.Version{Dot: version.Dot{Actor: actor, Counter: 3}, Kind: version.Expiry, Tombstone: true, Life: 7}
	for want, content := range map[string]version.Version{"expiry": expired, "": late} {
		s := newCounterStory(t)
		s.k.lives.removed = map[version.Life]version.Clock{7: version.DotClock(expired.Dot)}
		old := version.Siblings{Clock: version.DotClock(expired.Dot).With(late.Dot), Versions: []version.Version{content}}
		livesChecker{s.w.facts}.checkMint(s.w.nodes[0], s.k, old, old, &extension)
		s.expect(strings.Fields(want)...)
	}
}

func TestRemovedIncrement(t *testing.T) {
	s := newCounterStory(t)
	s.w.history.markRemoved(s.k, s.add(version.Siblings{}))
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, nil)
	s.expect("increments")
}

// putAndAdd has n2 put a field of a map, and then add to it. The client gets both answers.
func (s *story) putAndAdd() (put *operation, set version.Siblings) {
	s.t.Helper()
	s.k = s.w.history.keys[s.w.plan.Keys+1]
	for _, c := range []types.Change{
		{Action: types.Put, Field: []byte("n"), Value: []byte("5")},
		{Action: types.Add, Field: []byte("n"), Number: 1},
	} {
		s.w.now += time.Second
		o := s.w.clients[0].newWrite(s.w, s.k, false)
		o.op, o.write.update = clientop.OpUpdate, &types.Update{Type: types.Map, Changes: []types.Change{c}}
		r := s.execute(o, "n2", 1, set)
		s.updated(o, &r)
		set = r.Set
		if put == nil {
			put = o
		}
	}
	s.w.now += time.Second
	return put, set
}

func TestRemovedIncrementAfterAPut(t *testing.T) {
	s := newStory(t)
	_, set := s.putAndAdd()
	s.w.history.markRemoved(s.k, set)
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, nil)
	s.expect("increments")
}

// The put was first forwarded to n1, which was slow. So n1 executes it after n2 has done so, and replaces the increment.
// The checker of late writes finds that.
func TestLatePutReplacesAnIncrement(t *testing.T) {
	s := newStory(t)
	put, set := s.putAndAdd()
	set = s.execute(put, "n1", 1, set).Set
	replicaChecker{s.w.facts}.checkKey(s.layouts(), s.k, copies(set, set, set))
	s.expect("late")
}

// The owner has missed the second of three increments, and has got only the changes of the third one.
func TestPartOfCounter(t *testing.T) {
	s := newCounterStory(t)
	first := s.add(s.addAt("n2", 1, version.Siblings{}).Set)
	second := s.add(first)
	got, err := version.Merge(first, s.addAt("n2", 2, second).Set.Since(second))
	if err != nil {
		t.Fatal(err)
	}
	o := s.w.clients[0].get(s.w, s.k)
	o.options.Typed = true
	s.w.emit(finished{o, &clientop.Result{Code: contract.CodeOK, Set: got, Context: got.Clock}})
	s.expect("false sibling")
}

// A receipt names the first increment of a start, which then counts on. A later start lacks that total, and a removal sees its increment.
func TestKeptTotalOfAnEarlierStart(t *testing.T) {
	k := &keyHistory{}
	e := &expectation{}
	for i, start := range []uint64{1, 1, 2, 2} {
		update := &types.Update{Type: types.Value, Changes: []types.Change{{Action: types.Add, Number: 1 << i}}}
		k.mints = append(k.mints, mint{dot: version.Dot{Actor: version.Actor{Node: "n1", Epoch: version.Epoch{Start: start}}}, write: &write{update: update}})
		if i%2 == 0 {
			e.removed.Add(i)
		} else {
			e.counted.Add(i)
		}
	}
	k.namedByReceipt.Add(0)
	for shown, isRight := range map[string]bool{"11": true, "14": false, "15": false} {
		e.fields = map[string]string{"": "10"}
		if k.acceptKeptTotals(e, "", shown); (e.fields[""] == shown) != isRight {
			t.Errorf("the counter shows %s, and the checker expects %s", shown, e.fields[""])
		}
	}
}

func TestDotsThatOneWriteHasReplaced(t *testing.T) {
	actor := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 1}}
	for secondRecord, want := range map[uint64]uint64{1: 1, 2: 0} {
		k := &keyHistory{mints: []mint{
			{dot: version.Dot{Actor: actor, Counter: 1}, record: 1},
			{dot: version.Dot{Actor: actor, Counter: 3}, record: secondRecord},
		}}
		if got := k.replacedAtOnce(version.RangeClock(actor, 1, 4)); got != want {
			t.Errorf("with the third dot in record %d, %d dots count as replaced; want %d", secondRecord, got, want)
		}
	}
}

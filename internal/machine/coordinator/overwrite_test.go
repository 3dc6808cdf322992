package coordinator

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

func (b *bench) overwrite() clientop.Request {
	r := b.put(true)
	r.Options.Overwrite = true
	return r
}

// applyAt answers an Apply as an owner with this set does. It returns the owner's set afterwards.
func (b *bench) applyAt(e core.Envelope, had version.Siblings) version.Siblings {
	b.t.Helper()
	m := e.Msg.(*core.Apply)
	merged, err := version.Merge(had, m.Set)
	if err != nil {
		b.t.Fatal(err)
	}
	if m.Compare && !m.Set.Covers(had) {
		b.answer(e, &core.ReadReply{Set: had})
	} else {
		b.answer(e, &core.Applied{})
	}
	return merged
}

// settleAt lets the owner b answer until the client has its result, and returns that owner's set.
func (b *bench) settleAt(had version.Siblings) (version.Siblings, clientop.Result) {
	b.t.Helper()
	for b.commit(); len(b.replies) == 0; b.commit() {
		had = b.applyAt(b.take("b"), had)
	}
	return had, b.result()
}

func TestOverwriteThatMissesNothingHasOneRoundTrip(t *testing.T) {
	b := newBench(t, "a", 3)
	r := b.overwrite()
	b.replica.Apply(r.Key, setOf("old"), &b.out)
	b.submit(r)
	b.commit()
	b.applyAt(b.take("b"), setOf("old"))
	if got := b.result(); got.Outcome != clientop.Written || len(b.sent) != 1 {
		t.Errorf("%+v; open are %v", got, b.targets())
	}
}

// C has minted an overwrite beside an older value, and has stopped before the second version.
func TestRepeatCompletesAnOverwrite(t *testing.T) {
	for _, c := range []struct {
		repeat clientop.Repeat
		other  int64 // the timestamp of the other value; that of the overwrite is 2
		want   string
	}{
		{clientop.RepeatUnanswered, 1, "[v]"},
		{clientop.RepeatUnanswered, 3, "[v]"}, // a clock was ahead
		{clientop.RepeatNamed, 1, "[v]"},
		{clientop.RepeatNamed, 3, "[other v]"}, // it may have been written after the overwrite was acknowledged
	} {
		b := newBench(t, "a", 3)
		r := b.overwrite()
		r.Options.Repeat = c.repeat
		set := mintedBy('b', version.Siblings{}, version.Clock{}, version.Write{Timestamp: c.other, Data: []byte("other")})
		set = mintedBy('c', set, version.Clock{}, version.Write{ID: r.Options.WriteID, Timestamp: 2, Data: r.Value})
		b.submit(r)
		b.answer(b.take("b"), &core.ReadReply{Set: set})
		if _, got := b.settleAt(set); got.Outcome != clientop.Written || b.values(r.Key) != c.want {
			t.Errorf("%+v: %+v; the key has %s", c, got, b.values(r.Key))
		}
	}
}

// C has minted an overwrite and has stopped. B has it beside an increment, whose time is wrong.
func TestRepeatTellsByLivesWhatHasFollowed(t *testing.T) {
	for _, c := range []struct {
		builtOn bool // the increment has seen the overwrite
		at      int64
		want    string
	}{{false, 3, "100"}, {true, 1, "105"}} {
		b := newBench(t, "a", 3)
		r := b.overwrite()
		r.Value, r.Options.Repeat = []byte("100"), clientop.RepeatUnanswered
		add := func(set version.Siblings, by id.Node) version.Siblings {
			actor := version.Actor{Node: by, Epoch: version.Epoch{Start: 1, Seq: 1}}
			res, _ := increment(5).Apply(set, types.Stamp{Actor: actor, Wall: c.at})
			return res.Set
		}
		old := add(version.Siblings{}, "d")
		writes := types.Replace(old, old.Clock, version.Write{ID: r.Options.WriteID, Timestamp: 2, Life: version.OwnLife, Data: r.Value})
		set := mintedBy('c', old, old.Clock, writes[0])
		if c.builtOn {
			set = add(set, "b")
		} else {
			set, _ = version.Merge(set, add(old, "b"))
		}
		b.submit(r)
		b.answer(b.take("b"), &core.ReadReply{Set: set})
		set, _ = b.settleAt(set)
		if _, fields := types.Read(set, int64(b.now.Wall)); len(fields) != 1 || string(fields[0].Value) != c.want {
			t.Errorf("%+v: the counter has %q", c, fields)
		}
	}
}

// incremented returns a set after another node has added 5.
func incremented(t *testing.T, set version.Siblings, at time.Duration) version.Siblings {
	t.Helper()
	r, code := increment(5).Apply(set, types.Stamp{Actor: version.Actor{Node: "b", Epoch: version.Epoch{Start: 1, Seq: 1}}, Wall: int64(at)})
	if code != contract.CodeOK {
		t.Fatal(code)
	}
	return r.Set
}

func TestOverwriteOfACounter(t *testing.T) {
	for _, c := range []struct {
		name string
		// atB returns what B has when the first version arrives.
		atB  func(b *bench, first version.Siblings) version.Siblings
		want string
	}{
		{"removes increments that it has missed", func(b *bench, _ version.Siblings) version.Siblings {
			return incremented(t, version.Siblings{}, b.now.Wall+5*time.Second) // a clock is ahead
		}, "0"},
		{"keeps increments that have seen it", func(b *bench, first version.Siblings) version.Siblings {
			return incremented(t, first, b.now.Wall+ms)
		}, "5"},
	} {
		b := newBench(t, "a", 3)
		r := b.overwrite()
		r.Value = []byte("0")
		b.submit(r)
		set, _ := b.settleAt(c.atB(b, b.sent[0].Msg.(*core.Apply).Set))
		if _, fields := types.Read(set, int64(b.now.Wall)); len(fields) != 1 || string(fields[0].Value) != c.want {
			t.Errorf("%s: the counter has %q; want %s", c.name, fields, c.want)
		}
	}
}

func TestOverwriteOfAKnownCounterReadsFirst(t *testing.T) {
	b := newBench(t, "a", 3)
	r := b.overwrite()
	known := incremented(t, version.Siblings{}, b.now.Wall)
	b.replica.Apply(r.Key, known, &b.out)
	b.commit()
	b.submit(r)
	b.answer(b.take("b"), &core.ReadReply{Set: incremented(t, known, b.now.Wall)})
	m := b.take("b").Msg.(*core.Apply)
	if _, fields := types.Read(m.Set, int64(b.now.Wall)); m.Compare || string(fields[0].Value) != "v" {
		t.Errorf("it sends %q, and compares: %t", fields, m.Compare)
	}
}

func TestOverwriteWaitsForROwnersWhileTheyMayAnswer(t *testing.T) {
	for _, reached := range []bool{true, false} {
		b := newBench(t, "a", 3)
		r := b.overwrite()
		r.Options.W = 1
		b.submit(r)
		b.commit()
		b.silent()
		if reached {
			b.applyAt(b.take("b"), setOf("old"))
			b.commit()
		} else {
			b.pass(300 * ms)
		}
		if got := b.result(); got.Outcome != clientop.Written || reached != got.Context.Dominates(setOf("old").Clock) {
			t.Errorf("owners are reached: %t: %+v", reached, got)
		}
	}
}

func (b *bench) getOwned() clientop.Request {
	return clientop.Request{Op: clientop.OpGet, Key: newKey(b.key(true))}
}

func (b *bench) mintedAtC(set version.Siblings, context version.Clock) version.Siblings {
	actor := version.Actor{Node: "c", Epoch: version.Epoch{Start: 1, Seq: 1}}
	set, _ = set.Put(context, actor, version.Write{Timestamp: int64(b.now.Wall), Data: []byte("0")})
	return set
}

// C has minted an overwrite without the value that A and B have. A client reads both at A.
func TestGetWaitsForTheSecondVersion(t *testing.T) {
	for name, c := range map[string]struct {
		old   version.Siblings
		typed bool
	}{"a value": {setOf("old"), false}, "a counter": {incremented(t, version.Siblings{}, 0), true}} {
		b := newBench(t, "a", 3)
		both, r := b.mintedAtC(c.old, version.Clock{}), b.getOwned()
		r.Options.Typed = c.typed
		b.replica.Apply(r.Key, both, &b.out)
		b.commit()
		b.submit(r)
		b.answer(b.take("b"), &core.ReadReply{Set: both})
		b.answer(b.take("c"), &core.ReadReply{Set: both, Comparing: true})
		b.pass(firstPause)
		second := b.mintedAtC(both, both.Clock)
		b.answer(b.take("c"), &core.ReadReply{Set: second})
		if got := b.result(); !got.Set.Equal(second) {
			t.Errorf("%s: the get shows %+v", name, got.Set)
		}
	}
}

// The get has searched all members for what its client has seen, and finds the first version meanwhile.
func TestGetWaitsForTheSecondVersionAfterASearch(t *testing.T) {
	b := newBench(t, "a", 3)
	key, old := b.key(true), setOf("old")
	both := b.mintedAtC(old, version.Clock{})
	b.getSeen(key, old, clientop.Options{})
	for range 4 { // the other owners, and then their hints
		b.answer(b.take(b.sent[0].To), &core.ReadReply{})
	}
	b.take("b")
	b.answer(b.take("c"), &core.ReadReply{Set: both, Comparing: true})
	b.silent()
	b.answer(b.take("c"), &core.ReadReply{Set: both, Comparing: true})
	b.pass(firstPause)
	second := b.mintedAtC(both, both.Clock)
	b.answer(b.take("c"), &core.ReadReply{Set: second})
	if got := b.result(); !got.Set.Equal(second) {
		t.Errorf("the get shows %+v", got.Set)
	}
}

// A value that has expired is no third sibling, because the get does not show it.
func TestGetWaitsBesideAnExpiredValue(t *testing.T) {
	b := newBench(t, "a", 3)
	actor := version.Actor{Node: "b", Epoch: version.Epoch{Start: 1, Seq: 1}}
	old, _ := setOf("old").Put(version.Clock{}, actor, version.Write{Expires: int64(b.now.Wall) - 1, Data: []byte("expired")})
	all := b.mintedAtC(expiry.Drop(old, int64(b.now.Wall)), version.Clock{})
	b.submit(b.getOwned())
	b.answer(b.take("b"), &core.ReadReply{Set: all})
	second := b.mintedAtC(all, all.Clock)
	b.answer(b.take("c"), &core.ReadReply{Set: second})
	if got := b.result(); !got.Set.Equal(second) {
		t.Errorf("the get shows %+v", got.Set)
	}
}

// C is suspected, but has just said that its overwrite is not finished.
func TestGetWaitsForASuspectedNodeThatAnswers(t *testing.T) {
	b := newBench(t, "a", 3)
	b.believe(core.Suspected, "b", "c")
	both, r := b.mintedAtC(setOf("old"), version.Clock{}), b.getOwned()
	r.Options.R, r.Options.Quorum = 3, clientop.QuorumStrict
	b.submit(r)
	b.answer(b.take("b"), &core.ReadReply{Set: both})
	b.answer(b.take("c"), &core.ReadReply{Set: both, Comparing: true})
	b.pass(firstPause)
	second := b.mintedAtC(both, both.Clock)
	b.answer(b.take("c"), &core.ReadReply{Set: second})
	if got := b.result(); !got.Set.Equal(second) {
		t.Errorf("the get shows %+v", got.Set)
	}
}

func TestGetShowsSiblingsThatStay(t *testing.T) {
	for name, then := range map[string]func(b *bench, both version.Siblings){
		"their node has finished":    func(b *bench, both version.Siblings) { b.answer(b.take("c"), &core.ReadReply{Set: both}) },
		"their node does not answer": func(b *bench, _ version.Siblings) { b.pass(b.config.PeerTimeout) },
	} {
		b := newBench(t, "a", 3)
		both := b.mintedAtC(setOf("old"), version.Clock{})
		b.submit(b.getOwned())
		b.answer(b.take("b"), &core.ReadReply{Set: both})
		then(b, both)
		if got := b.result(); got.Code != contract.CodeOK || len(got.Set.Versions) != 2 {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestOverwriteComparesUntilItEnds(t *testing.T) {
	for name, end := range map[string]func(b *bench){
		"with answers":    func(b *bench) { b.settleAt(setOf("old")) },
		"at its deadline": func(b *bench) { b.pass(time.Minute) },
	} {
		b := newBench(t, "a", 3)
		r := b.overwrite()
		b.submit(r)
		during := b.IsComparing(r.Key)
		if end(b); !during || len(b.comparing) > 0 {
			t.Errorf("%s: it compares meanwhile: %t; then %v", name, during, b.comparing)
		}
	}
}

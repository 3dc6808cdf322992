package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// lifeScenarios are the scenarios of the lives of keys.
func lifeScenarios() []coretest.Scenario {
	return append([]coretest.Scenario{
		{Name: "expiry-beside-count", Bug: "end-writes-again", Run: expiryBesideCount},
		{Name: "expiry-beside-delete", Bug: "end-writes-again", Run: expiryBesideDelete},
		{Name: "expiry-of-siblings", Bug: "end-writes-again", Run: expiryOfSiblings},
		{Name: "put-after-expiry", Bug: "end-writes-again", Run: putAfterExpiry},
		{Name: "new-life", Bug: "one-life", Run: newLife},
		{Name: "expiry-stays", Bug: "replace-ends", Run: expiryStays},
		{Name: "later-expiry-unheard", Bug: "remove-ended-at-once", Run: laterExpiryUnheard},
		{Name: "expiry-without-value", Bug: "difference-unchecked", Run: expiryWithoutValue},
		{Name: "expired-by-lone-clock", Bug: "trust-uncompared-clock", Run: expiredByLoneClock},
	}, slices.Concat(hiddenScenarios(), lateScenarios())...)
}

func TestLifeScenarios(t *testing.T) { coretest.RunScenarios(t, lifeScenarios()) }

// owner is an owner of the key k.
type owner struct {
	*harness
	wall   int64
	unsure bool // it has not compared its clock
}

// twoOwners returns two owners, of which the first has a due index.
func twoOwners(t *testing.T) (a, b *owner) {
	t.Helper()
	a, b = &owner{harness: newHintHarness(t, largeLimit), wall: 1}, &owner{harness: newHarness(t), wall: 1}
	b.Replica, b.ids = New(Config{Self: "b", Start: 2, Shards: 1}, b.store), 128
	return a, b
}

// try executes a write that may fail.
func (o *owner) try(w core.LocalWrite) core.LocalResult {
	o.ids++
	o.wall++
	w.Key, w.Wall, w.ReplaceExpired = newKey("k"), o.wall, !o.unsure
	w.Write.ID, w.Write.Timestamp = version.WriteID{o.ids}, o.wall
	return o.Write(w, &o.out)
}

// do executes a write, and returns what the other owners get.
func (o *owner) do(w core.LocalWrite) version.Siblings {
	o.t.Helper()
	res := o.try(w)
	if res.Code != contract.CodeOK {
		o.t.Fatal(res.Code)
	}
	o.commit()
	return res.Set
}

func (o *owner) change(typ types.Type, c types.Change) version.Siblings {
	return o.do(core.LocalWrite{Update: &types.Update{Type: typ, Changes: []types.Change{c}}})
}

func (o *owner) incr() { o.change(types.Value, types.Change{Action: types.Add, Number: 1}) }

func (o *owner) sadd(member string) version.Siblings {
	return o.change(types.Set, types.Change{Action: types.Put, Field: []byte(member)})
}

func (o *owner) srem(member string) {
	o.change(types.Set, types.Change{Action: types.Remove, Field: []byte(member)})
}

// expire sets the expiry, or removes it if at is 0.
func (o *owner) expire(at int64) version.Siblings {
	return o.do(core.LocalWrite{Write: version.Write{Expires: at}, Update: &types.Update{Changes: []types.Change{{Action: types.Expire}}}})
}

func (o *owner) set(value string, expires int64) {
	o.do(core.LocalWrite{Overwrite: true, Write: version.Write{Data: []byte(value), Expires: expires}})
}

func (o *owner) putWith(context version.Clock, value string) {
	o.do(core.LocalWrite{Context: context, Write: version.Write{Data: []byte(value)}})
}

func (o *owner) del() { o.do(core.LocalWrite{Overwrite: true, Write: version.Write{Tombstone: true}}) }

// exchange lets two owners merge their replicas.
func (o *owner) exchange(other *owner) {
	o.apply(other.read())
	other.apply(o.read())
	o.commit()
	other.commit()
}

// differs says how the key differs at a time from want: its values or members, and its expiry unless it has none.
func (o *owner) differs(at int64, want string) string {
	set := o.read()
	var got []string
	if values, typ := types.AsValues(set, at); typ == types.Value {
		for _, v := range values.Live() {
			got = append(got, string(v.Data))
		}
	} else {
		_, fields := types.Read(set, at)
		for _, f := range fields {
			got = append(got, string(f.Name))
		}
	}
	slices.Sort(got)
	if exists := len(got) > 0; expiry.Exists(set.Shape(), at) != exists || expiry.IsGone(set, at) == exists {
		return fmt.Sprintf("at %d the key is %q, but lists of keys or removal see it otherwise", at, got)
	}
	if expires := types.ExpiryOf(set, at); expires != 0 {
		got = append(got, fmt.Sprint("until ", expires))
	}
	if text := strings.Join(got, " "); text != want {
		return fmt.Sprintf("at %d the key is %q, want %q. ", at, text, want)
	}
	return ""
}

// A sends B only the new expiry of a value. B may store it only while it has the data of that value.
func expiryWithoutValue(t *testing.T) string {
	a, b := twoOwners(t)
	b.set("x", 100)
	isStored := func() bool {
		before := b.read()
		after := b.expire(200)
		_, ok := a.Complete(newKey("k"), after.Since(before), core.DigestOf(after), &a.out)
		return ok
	}
	if isStored() {
		return "A votes for the expiry of a value that it has missed"
	}
	if a.apply(b.read()); !isStored() {
		return "A refuses the expiry of a value that it has"
	}
	a.apply(b.read())
	a.commit()
	if a.drop(200); isStored() {
		return "A votes for the expiry of a value whose data it has dropped"
	}
	return ""
}

// A and B count and set the expiry, without hearing of each other.
func expiryBesideCount(t *testing.T) string {
	a, b := twoOwners(t)
	a.incr()
	a.exchange(b)
	a.incr()
	a.expire(200)
	b.incr()
	b.expire(100)
	a.exchange(b)
	return a.differs(50, "3 until 200") + a.differs(200, "")
}

// A deletes a session while B extends it.
func expiryBesideDelete(t *testing.T) string {
	a, b := twoOwners(t)
	a.set("Ada", 100)
	a.exchange(b)
	a.del()
	b.expire(200)
	a.exchange(b)
	return a.differs(50, "")
}

func expiryOfSiblings(t *testing.T) string {
	a, b := twoOwners(t)
	a.putWith(version.Clock{}, "tea")
	b.putWith(version.Clock{}, "milk")
	a.exchange(b)
	a.expire(100)
	return a.differs(50, "milk tea until 100") + a.differs(100, "")
}

// A client reads x. Another one sets its expiry. The first one replaces x by y, which has no expiry.
func putAfterExpiry(t *testing.T) string {
	a, _ := twoOwners(t)
	a.set("x", 0)
	context := a.read().Clock
	a.expire(100)
	a.putWith(context, "y")
	return a.differs(50, "y") + a.differs(100, "y")
}

// The last member of a set with an expiry is removed. The next one begins a set without an expiry.
func newLife(t *testing.T) string {
	a, _ := twoOwners(t)
	a.sadd("x")
	a.expire(100)
	a.srem("x")
	a.sadd("y")
	return a.differs(100, "y")
}

// A sets the expiry of a set, and deletes the key later. B adds a member without having heard of either.
func expiryStays(t *testing.T) string {
	a, b := twoOwners(t)
	a.sadd("x")
	a.exchange(b)
	a.expire(100)
	a.del()
	b.sadd("late")
	a.exchange(b)
	return a.differs(200, "")
}

// B removes the expiry of x. A has not heard of it: it drops the data at the expiry, and gets a put without a context.
func laterExpiryUnheard(t *testing.T) string {
	a, b := twoOwners(t)
	a.set("x", 100)
	a.exchange(b)
	b.expire(0)
	a.wall = 150
	a.putWith(version.Clock{}, "y")
	a.drop(150)
	a.exchange(b)
	return a.differs(200, "x y")
}

// The clock of B is ahead, and B has reached nobody to compare it. It adds to a counter that has expired only by its clock. The
// counter is from release 0.2, so it is not hidden.
func expiredByLoneClock(t *testing.T) string {
	a, b := twoOwners(t)
	a.incr()
	a.upgrade(withOldTTL(a.read(), 100))
	a.exchange(b)
	b.wall, b.unsure = int64(time.Hour), true
	b.incr()
	a.exchange(b)
	return a.differs(50, "2")
}

// runWithTwoOwners runs subtests that return what is wrong.
func runWithTwoOwners(t *testing.T, tests map[string]func(a, b *owner) string) {
	t.Helper()
	for name, run := range tests {
		t.Run(name, func(t *testing.T) {
			if bad := run(twoOwners(t)); bad != "" {
				t.Error(bad)
			}
		})
	}
}

func TestLives(t *testing.T) {
	runWithTwoOwners(t, map[string]func(a, b *owner) string{
		"a counter that two nodes begin at once expires as a whole": func(a, b *owner) string {
			a.incr()
			a.expire(100)
			b.incr()
			a.exchange(b)
			return a.differs(50, "2 until 100") + a.differs(100, "")
		},
		"a count beside a put with an expiry expires with it": func(a, b *owner) string {
			a.set("0", 0)
			a.exchange(b)
			a.set("10", 100)
			b.incr()
			a.exchange(b)
			return a.differs(50, "11 until 100") + a.differs(100, "")
		},
		"a set that two nodes begin at once expires as a whole": func(a, b *owner) string {
			a.sadd("x")
			a.expire(100)
			b.sadd("y")
			a.exchange(b)
			a.sadd("z")
			return a.differs(50, "x y z until 100") + a.differs(100, "")
		},
		"the removal of an expiry holds for a concurrent count": func(a, b *owner) string {
			a.set("5", 100)
			a.exchange(b)
			a.expire(0)
			b.incr()
			a.exchange(b)
			return a.differs(150, "6")
		},
		"an expiry can be moved forward": func(a, _ *owner) string {
			a.sadd("x")
			a.expire(200)
			a.sadd("y")
			a.expire(100)
			return a.differs(50, "x y until 100") + a.differs(100, "")
		},
		"what remains of counters hides no sibling": func(a, _ *owner) string {
			a.change(types.Map, types.Change{Action: types.Add, Field: []byte("n"), Number: 1})
			a.del()
			a.putWith(version.Clock{}, "x")
			a.putWith(version.Clock{}, "y")
			return a.differs(50, "x y")
		},
	})
}

// The data of a life is dropped at the expiry that holds, and not at the one in its versions.
func TestDataIsDroppedWhenItsLifeExpires(t *testing.T) {
	a, _ := twoOwners(t)
	a.set("x", 100)
	a.expire(200)
	if a.drop(150); len(a.read().Live()) != 1 || a.NextExpiry() != 200 {
		t.Errorf("before the end: %v, the next expiry is %d", a.read(), a.NextExpiry())
	}
	a.drop(200)
	if d := dueOf(newKey("k").Data(), &record{set: a.read()}); len(a.read().Live()) != 0 || d != (due{never, never, 200, never, never, never}) {
		t.Errorf("after the end: %v, due %+v", a.read(), d)
	}
}

// A key that is always in use is never removed, and must not grow with each of its lives.
func TestExpiriesOfPastLivesAreLimited(t *testing.T) {
	for name, begin := range map[string]func(*owner){
		"counter": func(o *owner) { o.del(); o.incr() },
		"set":     func(o *owner) { o.del(); o.sadd("x") },
		"value":   func(o *owner) { o.set("x", 0) },
	} {
		a, _ := twoOwners(t)
		for range 30 {
			begin(a)
			a.expire(a.wall + 5)
			a.wall += 10
		}
		if n := len(a.read().Versions); n > expiry.MaxPastExpiries+2 {
			t.Errorf("a %s has %d versions", name, n)
		}
	}
}

// Ends stay beside later values. A repeated overwrite has the same context in spite of them.
func TestOverwriteBesideExpiries(t *testing.T) {
	a, _ := twoOwners(t)
	a.set("x", 0)
	a.expire(100)
	w := core.LocalWrite{Key: newKey("k"), Overwrite: true, Write: version.Write{ID: version.WriteID{99}, Data: []byte("y")}}
	first := a.Write(w, &a.out)
	if again := a.Write(w, &a.out); first.Code != contract.CodeOK || !again.Context.Equal(first.Context) {
		t.Errorf("%v with the context %v, and %v when it is repeated", first.Code, first.Context, again.Context)
	}
}

// A key that has as many members or siblings as it may have can get an expiry.
func TestFullKeyGetsAnExpiry(t *testing.T) {
	a, b := twoOwners(t)
	u := types.Update{Type: types.Set}
	for i := range types.MaxFields {
		u.Changes = append(u.Changes, types.Change{Action: types.Put, Field: fmt.Append(nil, i)})
	}
	a.do(core.LocalWrite{Update: &u})
	for range id.MaxSiblings {
		b.putWith(version.Clock{}, "x")
	}
	for _, o := range []*owner{a, b} {
		if o.expire(500); !expiry.IsGone(o.read(), 500) {
			t.Error("the key does not end")
		}
	}
}

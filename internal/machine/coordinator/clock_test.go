package coordinator

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// clockView installs a view with a state of this node's clock.
func (b *bench) clockView(clock core.ClockState) {
	v := *b.Coordinator.view
	v.Peers = nil
	v.Clock = core.Clock{State: clock, Origin: b.now.Wall - b.now.Mono}
	b.setView(&v)
}

// answerReads answers all reads with the number 100, which expires at a time. 0 means never.
func (b *bench) answerReads(expires time.Duration) {
	actor := version.Actor{Node: "b", Epoch: version.Epoch{Start: 1, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, actor, version.Write{Data: []byte("100"), Expires: int64(expires)})
	for _, n := range b.targets() {
		b.answer(b.take(n), &core.ReadReply{Set: set})
	}
}

func TestUncomparedClock(t *testing.T) {
	for name, c := range map[string]struct {
		then func(b *bench)
		want contract.Code // CodeOK: the write begins
	}{
		"is right":         {func(b *bench) { b.clockView(core.ClockRight) }, contract.CodeOK},
		"stays unknown":    {func(b *bench) { b.pass(compareWithin) }, contract.CodeNotReady},
		"is set meanwhile": {func(b *bench) { b.now.Wall += time.Hour; b.clockView(core.ClockRight) }, contract.CodeNotReady},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, "a", 3)
			b.clockView(core.ClockUnknown)
			b.submit(b.expiring())
			if c.then(b); c.want == contract.CodeOK {
				b.take("b")
			} else if r := b.result(); r.Code != c.want || r.Outcome != clientop.NotWritten {
				t.Errorf("%+v", r)
			}
		})
	}
}

// Only keys with an expiry need the clock. A node that cannot compare it accepts all writes after some time.
func TestChangesAndTheClock(t *testing.T) {
	for name, c := range map[string]struct {
		clock   core.ClockState
		after   time.Duration
		expires bool
		want    contract.Code // CodeOK: the write is sent to the others
	}{
		"wrong, without an end":   {core.ClockWrong, 0, false, contract.CodeOK},
		"wrong for long":          {core.ClockWrong, compareWithin, true, contract.CodeWrongClock},
		"unknown, without an end": {core.ClockUnknown, 0, false, contract.CodeOK},
		"unknown for long":        {core.ClockUnknown, compareWithin, true, contract.CodeOK},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, "a", 3)
			b.clockView(c.clock)
			b.pass(c.after)
			b.submit(b.increment())
			var expires time.Duration
			if c.expires {
				expires = b.now.Wall + time.Minute
			}
			if b.answerReads(expires); c.want == contract.CodeOK {
				b.take("b")
			} else if r := b.result(); r.Code != c.want {
				t.Errorf("%+v", r)
			}
		})
	}
}

// Commands of Redis read a key, or the clock, and decide by that what they write.
func TestWrongClockDecidesNothing(t *testing.T) {
	b := newBench(t, "a", 3)
	b.clockView(core.ClockWrong)
	r := b.put(true)
	r.Op, r.Value, r.Options.ByClock = clientop.OpDelete, nil, true
	b.submit(r)
	if r := b.result(); r.Code != contract.CodeWrongClock {
		t.Errorf("a delete because a time has passed: %+v", r)
	}
	for expires, want := range map[time.Duration]contract.Code{0: contract.CodeOK, b.now.Wall - time.Minute: contract.CodeWrongClock} {
		b := newBench(t, "a", 3)
		b.clockView(core.ClockWrong)
		b.get(b.key(true), clientop.Options{ByClock: true})
		b.answerReads(expires)
		if r := b.result(); r.Code != want {
			t.Errorf("a get of a key that ends at %v: %+v", expires, r)
		}
	}
}

// A count with the time of a clock that is behind would expire with a value that has expired long ago.
func TestChangeByAWrongClockHasTheTimeOfTheOthers(t *testing.T) {
	b := newBench(t, "a", 3)
	b.clockView(core.ClockWrong)
	b.Coordinator.view.Clock.Offset = -5 * time.Hour
	b.submit(b.increment())
	b.answer(b.take("b"), &core.ReadReply{})
	if got := time.Duration(b.take("b").Msg.(*core.Apply).Set.Versions[0].Timestamp); got != b.now.Wall+5*time.Hour {
		t.Errorf("the count has the time %v, and the own clock shows %v", got, b.now.Wall)
	}
}

// Without a life, the receiver of a change with a TTL would write the whole key again, which can undo concurrent changes.
func TestForwardedChangeWithTTLHasALife(t *testing.T) {
	b := newBench(t, "a", 3)
	b.clockView(core.ClockRight)
	m := b.forwardOf()
	m.Op, m.Value, m.Update = clientop.OpUpdate, nil, increment(1)
	m.Options.Overwrite, m.Options.Expires = true, int64(b.now.Wall+time.Minute)
	b.forward(m, 1)
	b.answerReads(0)
	if set := b.take("b").Msg.(*core.Apply).Set; set.CountExpiries() != 1 {
		t.Errorf("the key is %+v; want its expiry as a version of its own", set)
	}
}

// Whether these requests depend on the clock shows only when they have read their key.
func TestRequestsThatFindATTLWaitForTheClock(t *testing.T) {
	requests := map[string]func(b *bench){
		"increment":              func(b *bench) { b.submit(b.increment()) },
		"get of a Redis command": func(b *bench) { b.get(b.key(true), clientop.Options{ByClock: true}) },
		"delete if the key exists": func(b *bench) {
			r := b.put(true)
			r.Op, r.Value, r.Options.Overwrite, r.Options.IfExists = clientop.OpDelete, nil, true, true
			b.submit(r)
		},
	}
	events := map[string]struct {
		then func(b *bench)
		want contract.Code
	}{
		"is right":         {func(b *bench) { b.clockView(core.ClockRight) }, contract.CodeOK},
		"is wrong":         {func(b *bench) { b.clockView(core.ClockWrong) }, contract.CodeWrongClock},
		"stays unknown":    {func(b *bench) { b.pass(1600 * time.Millisecond) }, contract.CodeNotReady},
		"is set meanwhile": {func(b *bench) { b.now.Wall += time.Hour; b.clockView(core.ClockRight) }, contract.CodeNotReady},
	}
	for request, submit := range requests {
		for event, c := range events {
			t.Run(request+", the clock "+event, func(t *testing.T) {
				b := newBench(t, "a", 3)
				b.clockView(core.ClockUnknown)
				expires := b.now.Wall + 2*time.Hour
				submit(b)
				b.answerReads(expires)
				const longestRound = 1200 * time.Millisecond // of gossip, with the default interval
				b.pass(longestRound)
				b.now.Wall += longestRound
				if !b.HasClients() {
					t.Fatalf("the request does not wait: %+v", b.result())
				}
				c.then(b)
				if c.want != contract.CodeNotReady {
					b.answerReads(expires)
				}
				b.commit()
				for _, n := range b.targets() {
					if e := b.take(n); b.HasClients() {
						b.answer(e, &core.Applied{})
					}
				}
				if r := b.result(); r.Code != c.want {
					t.Errorf("%+v; want %v", r, c.want)
				}
			})
		}
	}
}

// A node that reaches no peer stops waiting for the comparison, although no view tells it so.
func TestWaitingEndsWhenTheComparisonIsGivenUp(t *testing.T) {
	b := newBench(t, "a", 3)
	b.clockView(core.ClockUnknown)
	b.pass(compareWithin - time.Second)
	b.submit(b.expiring())
	b.pass(time.Second)
	b.take("b")
}

// After a slow request, the limiter lets others wait for only half of their time. The wait for the comparison may be longer.
func TestWaitForTheComparisonIsNoOverload(t *testing.T) {
	b := newBench(t, "a", 3)
	b.clockView(core.ClockUnknown)
	b.submit(b.expiring())
	timeout := b.clock.uncompared.waiting[0].Deadline - b.now.Mono
	b.submit(b.getOwned())
	b.now.Mono, b.now.Wall = b.now.Mono+timeout*7/10, b.now.Wall+timeout*7/10
	b.answerReads(0)
	b.result()

	b.clockView(core.ClockRight)
	b.take("b")
}

package guarded

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

func TestWaitingWritesShareARound(t *testing.T) {
	c := newCluster(t, "abc")
	var all []*reply
	for i := range 100 {
		all = append(all, c.write("a", clientop.GuardedWrite{Value: value(fmt.Sprint(i))}))
	}
	c.Deliver(among("abc"))
	latest := uint64(0)
	for i, r := range all {
		if !r.won() || r.Guarded.Version <= latest {
			t.Fatalf("write %d has ended with %v and %+v, after version %d", i, r.Code, r.Guarded, latest)
		}
		latest = r.Guarded.Version
	}
	if rounds := c.nodes["a"].counters.Rounds; rounds != 2 {
		t.Errorf("%d rounds; want one for the first writes and one for the rest", rounds)
	}
}

func TestTheWriteWithMoreLossesGoesFirst(t *testing.T) {
	c := newCluster(t, "abc")
	fresh, old := c.create("a", "x"), c.write("a", clientop.GuardedWrite{If: clientop.IfMissing, Value: value("y"), Losses: 1})
	if c.Deliver(among("abc")); !old.won() || fresh.Code != contract.CodeConditionFailed || fresh.Guarded.Version != old.Guarded.Version {
		t.Errorf("the results are %+v and %+v", fresh, old)
	}
}

func TestRoundTrips(t *testing.T) {
	c := newCluster(t, "abc")
	if c.set("abc", value("x")); c.sent != 8 {
		t.Errorf("a write takes %d messages; want two questions to two peers, and their answers", c.sent)
	}
	c.sent = 0
	if got := c.read("abc"); got != "x" || c.sent != 4 {
		t.Errorf("a read returns %s after %d messages; want one question", got, c.sent)
	}
}

func TestMinorityRefusesAtOnce(t *testing.T) {
	c := newCluster(t, "abc")
	c.judge("a", "bc", core.Dead)
	if r := c.create("a", "x"); r.Code != contract.CodeNoMajority || r.Outcome != clientop.NotWritten || len(c.Queue) > 0 {
		t.Errorf("the result is %v and %v, after %d messages", r.Code, r.Outcome, len(c.Queue))
	}
}

func TestSilentOwnerCostsOnePause(t *testing.T) {
	c := newCluster(t, "abc")
	x, _, second, third := c.forward()
	if c.run("d"+second+third, minPatience); !x.won() {
		t.Fatalf("the write has no result after %v", minPatience)
	}
	y := c.create("d", "y")
	if c.Deliver(among("d" + second + third)); y.Code != contract.CodeConditionFailed {
		t.Errorf("the next write has the code %v before any time has passed", y.Code)
	}
}

// An overloaded node gets all answers late, including those to its pings. As long as answers arrive, its peers are not silent.
func TestLateAnswersKeepTheMajority(t *testing.T) {
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	first := c.guard.Live[0].Owners(c.guard.At(kvstore.NewKey(c.key).Position()))[0].Node
	y := c.write(first, clientop.GuardedWrite{Value: value("y")})
	c.run(string(first), peerTimeout*3/2)
	c.Deliver(func(e *core.Envelope) bool {
		_, isPing := e.Msg.(*core.Propose)
		return !isPing && without[*core.Accept]("abc")(e)
	})
	c.run(string(first), peerTimeout)
	if c.run("abc", time.Second); !y.won() {
		t.Errorf("the write has ended with %v", y.Code)
	}
}

// A stopping owner finishes the proposal that it has begun, and sends the next one on to another owner without a pause.
func TestStoppingOwnerAnswersEachProposal(t *testing.T) {
	c := newCluster(t, "abc")
	x, first, _, _ := c.forward()
	owner := c.nodes[each(first)[0]]
	c.Deliver(among("d" + first))
	c.setView(each(first)[0], func(v *core.View) { v.Shutdown = core.ShutdownFinishing })
	if !owner.ProposesForPeers() {
		t.Error("the owner does not report its running proposal")
	}
	if c.Deliver(among("abcd")); !x.won() {
		t.Fatalf("the running write has the code %v", x.Code)
	}
	rounds := owner.counters.Rounds
	y := c.create("d", "y")
	if c.Deliver(among("abcd")); y.Code != contract.CodeConditionFailed {
		t.Errorf("the next write has the code %v before any time has passed", y.Code)
	}
	if owner.counters.Rounds != rounds || owner.ProposesForPeers() {
		t.Error("the stopping owner has taken the next write")
	}
}

func TestOutcomeOfATimeout(t *testing.T) {
	c := newCluster(t, "abc")
	early := c.create("a", "x")
	c.run("a", 4*time.Second)
	c.Queue = nil
	late := c.create("b", "y")
	c.Deliver(without[*core.Accept]("abc"))
	if c.run("b", 4*time.Second); early.Outcome != clientop.NotWritten || late.Outcome != clientop.Unknown {
		t.Errorf("the outcomes are %v before the second question and %v after it", early.Outcome, late.Outcome)
	}
}

func TestExpiredKeyIsErasedAndVersionsGoOn(t *testing.T) {
	c := newCluster(t, "abc")
	x := value("x")
	x.Expires = int64(c.Now + 5*time.Second)
	before := c.set("abc", x)
	c.run("abc", 6*time.Minute)
	for _, name := range each("abc") {
		if n := c.countRecords(name, isNoTree); n != 2 {
			t.Errorf("%v has %d records; want only those of the partition and the clock", name, n)
		}
		c.restart(name)
	}
	if after := c.set("dab", value("y")); after <= before {
		t.Errorf("version %d follows on %d", after, before)
	}
}

func TestRestoredVersionNeedsANewerGuard(t *testing.T) {
	c := newCluster(t, "abc")
	above := uint64(core.FirstBallot(7)) + 5
	r := c.write("a", clientop.GuardedWrite{Value: value("x"), Above: above})
	c.run("abc", 100*time.Millisecond)
	needs := c.nodes["a"].Report(core.Now{Mono: c.Now}).Needs
	c.adopt(names, decision.NewGuard(needs, false, c.guard.Live...))
	if c.run("abc", time.Second); needs != 8 || !r.won() || r.Guarded.Version <= above {
		t.Errorf("guard %d was needed, and the result is %v with %+v", needs, r.Code, r.Guarded)
	}
}

func TestFullOwnersStillRenewReleaseAndErase(t *testing.T) {
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	for _, name := range each("abc") {
		c.nodes[name].full = true
	}
	r := c.write("c", clientop.GuardedWrite{Value: value("larger")})
	if c.run("abc", time.Second); r.Code != contract.CodeStorageFull {
		t.Errorf("a put ends with %v", r.Code)
	}
	c.set("abc", value("y"))
	c.set("abc", clientop.GuardedValue{})
	r = c.create("c", "z")
	if c.run("abc", 10*time.Minute); r.Code != contract.CodeStorageFull || r.Outcome != clientop.NotWritten || c.nodes["a"].counters.Erased != 1 {
		t.Errorf("a put after the delete ends with %v and %v; a has erased %d records", r.Code, r.Outcome, c.nodes["a"].counters.Erased)
	}
}

func TestDeleteFreesTheValue(t *testing.T) {
	c := newCluster(t, "abc")
	const size = 100_000
	c.set("abc", value(string(make([]byte, size))))
	c.nodes["b"].freed = 0
	if c.set("abc", clientop.GuardedValue{}); c.nodes["b"].freed < size*9/10 {
		t.Errorf("the delete of %d bytes frees %d", size, c.nodes["b"].freed)
	}
}

func TestIsolatedOwnerRefusesSoon(t *testing.T) {
	c := newCluster(t, "abc")
	first := c.create("a", "x")
	if c.run("a", 2*peerTimeout+10*time.Millisecond); first.Code != contract.CodeNoMajority || first.Outcome != clientop.NotWritten {
		t.Fatalf("after two peer timeouts the result is %v and %v", first.Code, first.Outcome)
	}
	if next := c.create("a", "y"); next.Code != contract.CodeNoMajority {
		t.Errorf("the next write has the code %v before any time has passed", next.Code)
	}
	c.Queue = nil
	c.run("abc", peerTimeout)
	c.set("abc", value("z"))
}

func TestSlowDisksAreNoCut(t *testing.T) {
	c := newCluster(t, "abc")
	c.nodes["b"].store.Slow, c.nodes["c"].store.Slow = true, true
	x := c.create("a", "x")
	c.run("abc", time.Second)
	c.nodes["b"].store.Slow = false
	if c.run("abc", 2*time.Second); !x.won() {
		t.Errorf("the write has ended with %v", x.Code)
	}
}

// A change needs 40 ms for each try, while another client changes the key each millisecond.
func TestSlowChangeGetsItsTurn(t *testing.T) {
	c := newCluster(t, "abc")
	seen, fast := c.set("abc", value("x")), c.write("a", clientop.GuardedWrite{Value: value("fast")})
	for losses := range uint32(4) {
		for range 40 {
			if c.run("abc", time.Millisecond); fast.Code != 0 {
				fast = c.write("a", clientop.GuardedWrite{Value: value("fast")})
			}
		}
		c.Deliver(among("abc"))
		slow := c.write("a", clientop.GuardedWrite{If: clientop.IfVersion, Version: seen, Value: value("slow"), Losses: losses})
		if c.Deliver(among("abc")); slow.won() {
			if !fast.won() {
				t.Errorf("the write that was held has the code %v", fast.Code)
			}
			return
		}
		seen = slow.Guarded.Version
	}
	t.Error("the slow change has lost four times")
}

func TestOwnerCatchesUp(t *testing.T) {
	c := newCluster(t, "abc")
	const keys = 3 * repairKeys
	for i := range keys {
		c.key = fmt.Sprint("k", i)
		c.write("a", clientop.GuardedWrite{Value: value("x")})
	}
	c.Deliver(among("ab"))
	c.Queue, c.compare, c.nodes["c"].full = nil, time.Minute, true
	c.restart("c")
	lag := func() core.Lag { return c.nodes["c"].Report(core.Now{Mono: c.Now}).Lag }
	if !lag().Comparing {
		t.Error("c does not say that it compares its keys")
	}
	if c.run("abc", 10*time.Second); lag() != (core.Lag{Keys: keys}) {
		t.Errorf("without space c reports %+v; want %d keys", lag(), keys)
	}
	c.nodes["c"].full = false
	if c.run("abc", time.Minute); lag() != (core.Lag{}) || c.countRecords("c", kvstore.IsGuardedKey) != keys {
		t.Errorf("c reports %+v, and has %d records", lag(), c.countRecords("c", kvstore.IsGuardedKey))
	}
}

func TestTTLIsOverAlthoughNodesRestart(t *testing.T) {
	c := newCluster(t, "abc")
	c.setLasting(time.Hour)
	for range 5 {
		c.run("abc", 11*time.Minute)
		for _, name := range each("abc") {
			c.restart(name)
		}
	}
	if c.read("abc") != "x" {
		t.Error("the value is gone after 55 minutes")
	}
	if c.run("abc", 5*time.Minute+5*saveInterval); c.read("abc") != missing {
		t.Error("the value is still there after an hour")
	}
}

func TestWriteKeepsTheAge(t *testing.T) {
	c := newCluster(t, "abc")
	x := c.setLasting(10 * time.Second)
	c.run("abc", 4*time.Second)
	c.write("a", clientop.GuardedWrite{If: clientop.IfVersion, Version: x.Version, Value: clientop.GuardedValue{Type: x.Type, Data: []byte("y"), Expires: x.Expires}})
	c.Deliver(among("abc"))
	c.move("cde", names)
	c.nodes["d"].skew = time.Hour
	r := c.submit("d", &clientop.Request{Op: clientop.OpGuardedGet, Guarded: &clientop.Guarded{}})
	if c.Deliver(among("de")); !r.won() || string(r.Guarded.Data) != "y" || r.Guarded.Left != 4*time.Second {
		t.Errorf("after 6 of 10 seconds a read returns %v and %+v", r.Code, r.Guarded)
	}
}

func TestDamagedRecordTakesTheVote(t *testing.T) {
	c := newCluster(t, "abc")
	c.set("ab", value("x"))
	c.nodes["b"].store.Damage(kvstore.NewGuardedKey(1, kvstore.NewKey(c.key)).Data())
	c.restart("b") // it has the record in memory
	if got := c.read("cb"); got == missing || c.nodes["b"].Report(core.Now{}).Damaged != 1 {
		t.Fatalf("b and c read %s, and b reports %+v", got, c.nodes["b"].Report(core.Now{}))
	}
	c.setView("b", func(v *core.View) { v.Acceptor = 2 })
	c.move("abc", "abc")
	if bad := c.mustRead("bc", "x"); bad != "" {
		t.Error(bad)
	}
}

func TestMemoryDoesNotHideReportedDamage(t *testing.T) {
	c := newCluster(t, "abc")
	c.set("ab", value("x"))
	b, key := c.nodes["b"], kvstore.NewGuardedKey(1, kvstore.NewKey(c.key)).Data()
	b.store.Damage(key)
	c.step("b", func(now core.Now, out *core.Out) { b.Damaged(now, core.Damage{Keys: [][]byte{key}}, out) })
	if report := b.Report(core.Now{}); report.Damaged != 1 {
		t.Errorf("b reports %+v", report)
	}
}

func TestAcceptedLossKeepsWhatIsLeft(t *testing.T) {
	c := newCluster(t, "a")
	before := c.set("a", value("x"))
	c.setView("a", func(v *core.View) { v.Acceptor = 2 })
	c.run("a", 10*time.Minute)
	c.change(names, "a")
	if c.run("a", 10*time.Minute); c.finish() {
		t.Fatal("the change has ended without an operator")
	}
	c.adopt(names, decision.NewGuard(c.guard.Name.Number+1, true, c.guard.Live...))
	if c.run("a", time.Second); !c.finish() || c.read("a") != "x" || c.set("a", value("y")) <= before {
		t.Error("the value is gone, or its version has not grown")
	}
}

func TestListAndCopyGoPageByPage(t *testing.T) {
	c := newCluster(t, "abc")
	const keys = 60
	for i := range keys {
		c.key = fmt.Sprint("k", i)
		c.set([]string{"ab", "bc", "ca"}[i%3], value(string(bytes.Repeat([]byte{'x'}, 10<<10))))
	}
	c.set("ab", clientop.GuardedValue{})
	c.move("cde", "acde")
	found, pages := 0, 0
	for page := new(clientop.GuardedPage); !page.Done; pages++ {
		r := c.submit("d", &clientop.Request{Op: clientop.OpGuardedList, Guarded: &clientop.Guarded{After: page.Through}, List: &clientop.ListOptions{}})
		if c.run("de", time.Second); !r.won() {
			t.Fatal(r.Code)
		}
		page = r.GuardedPage
		found += len(page.Items)
	}
	if found != keys-1 || pages < 2 {
		t.Errorf("%d keys in %d pages; want %d in several", found, pages, keys-1)
	}
}

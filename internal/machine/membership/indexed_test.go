package membership_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// TestIndexed checks since which start all programs have kept the index of records.
func TestIndexed(t *testing.T) {
	w, n := formCluster(t)
	identity, indexed := string(kvstore.ControlKey("identity")), string(kvstore.ControlKey("indexed"))
	incarnation := func() uint64 { return n.machine.Status().Members[0].Incarnation }
	expect := func(when string, want uint64) {
		t.Helper()
		w.run(100 * time.Millisecond)
		if n.view.Indexed != want {
			t.Errorf("%s: since the incarnation %d; want %d", when, n.view.Indexed, want)
		}
	}
	useOlderProgram := func() {
		n.crash()
		b := n.store.saved[identity]
		n.store.saved[identity] = append(b[:len(b)-1:len(b)-1], b[len(b)-1]+1)
		n.store.crash()
	}
	expect("an empty store", 1)
	n.restart(t)
	expect("the second start", 1)

	earlier := record("n1")
	earlier.Incarnation = incarnation() + 7
	e := n.gossip(record("n2"), core.LayoutState{})
	stateOf(e).Members = append(stateOf(e).Members, earlier)
	n.deliver(e)
	w.run(100 * time.Millisecond)
	if incarnation() <= earlier.Incarnation {
		t.Fatalf("the incarnation is %d", incarnation())
	}
	n.restart(t)
	w.run(time.Second)
	expect("after a refutation", 1)

	useOlderProgram()
	n.restart(t)
	w.run(time.Second)
	since := incarnation()
	expect("an older program in between", since)
	n.restart(t)
	w.run(time.Second)
	expect("the start after it", since)

	delete(n.store.saved, indexed)
	delete(n.store.saved, identity)
	n.step(func(now core.Now, out *core.Out) { n.machine.Restore(now, out) })
	w.run(100 * time.Millisecond)
	n.restart(t)
	w.run(time.Second)
	expect("after the records were lost", since)

	n.crash()
	delete(n.store.saved, indexed)
	n.store.crash()
	n.restart(t)
	w.run(time.Second)
	expect("the first start after an older release", incarnation())
}

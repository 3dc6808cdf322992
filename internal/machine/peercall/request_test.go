package peercall_test

import (
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

func TestTableAwaitsOnlyMissingAnswers(t *testing.T) {
	b := newBench(t, steady())
	s := peercall.Sender{Caller: b.Caller, Machine: core.MachineHandoff}
	r := peercall.NewRequest(1, []id.Node{"n2", "n3"})
	r.ID = s.NewID(0)
	table := peercall.Table[*peercall.Request]{&r}
	s.Send(&r, r.Target("n2"), 10*ms, &core.Read{}, &b.out)
	s.Send(&r, r.Target("n3"), 20*ms, &core.Read{}, &b.out)
	if _, target := table.Awaited(s.NewID(0), "n2"); target != nil {
		t.Error("the answer to another request is awaited")
	}
	for _, e := range b.out.Sends {
		_, target := table.Awaited(e.Req, e.To)
		if target == nil || table.NextDue() != e.Deadline {
			t.Fatalf("%s has target %v, and the table is due at %v; want %v", e.To, target, table.NextDue(), e.Deadline)
		}
		s.Acknowledge(core.Now{}, target, &b.out)
		if _, target := table.Awaited(e.Req, e.To); target != nil {
			t.Errorf("a second answer of %s is awaited", e.To)
		}
	}
	if r.Pending() || table.NextDue() != never {
		t.Errorf("the request is pending after all answers: %+v", r)
	}
}

func TestLoopMayRemoveRequests(t *testing.T) {
	first, second := peercall.NewRequest(1, []id.Node{"n2", "n3"}), peercall.NewRequest(1, []id.Node{"n4"})
	table := peercall.Table[*peercall.Request]{&first, &second}
	var got []id.Node
	for r, target := range table.Unacked() {
		got = append(got, target.Node)
		table.Remove(r)
	}
	if want := []id.Node{"n2", "n4"}; !slices.Equal(got, want) {
		t.Errorf("the loop got %v; want %v", got, want)
	}
}

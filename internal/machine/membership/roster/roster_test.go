package roster_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/membertest"
)

func TestRevisionsOfChangedRecords(t *testing.T) {
	for name, test := range map[string]struct {
		peer   id.Node
		change func(*core.Member)
		want   roster.Revisions // the increase
	}{
		"heartbeat":  {"b", func(m *core.Member) { m.Changed = 0 }, roster.Revisions{}},
		"progress":   {"b", func(m *core.Member) { m.Synced.Number++ }, roster.Revisions{Records: 1}},
		"refutation": {"b", func(m *core.Member) { m.Incarnation++ }, roster.Revisions{Records: 1, Stored: 1}},
		"address":    {"b", func(m *core.Member) { m.Addr = "b:2" }, roster.Revisions{Records: 1, Stored: 1, Members: 1}},
		"state":      {"b", func(m *core.Member) { m.State = core.Left }, roster.Revisions{Records: 1, Stored: 1, Members: 1}},
		"weight":     {"b", func(m *core.Member) { m.Weight++ }, roster.Revisions{Records: 1, Stored: 1, Members: 1}},
		"new member": {"c", func(*core.Member) {}, roster.Revisions{Records: 1, Stored: 1, Members: 1, News: 1}},
		"invalid":    {"c", func(m *core.Member) { m.Weight = 0 }, roster.Revisions{}},
		"own record": {"a", func(m *core.Member) { m.Start++ }, roster.Revisions{Records: 1, Identity: 1, News: 1}},
	} {
		n := membertest.Start(t, "a", "b")
		before := n.Roster.Revision
		n.Hear(core.Now{}, test.peer, test.change)
		r := n.Roster.Revision
		got := roster.Revisions{
			Records: r.Records - before.Records, Stored: r.Stored - before.Stored, Members: r.Members - before.Members,
			Identity: r.Identity - before.Identity, News: r.News - before.News,
		}
		if got != test.want {
			t.Errorf("%s: the revisions grow by %+v; want %+v", name, got, test.want)
		}
		if want := test.want.Identity == 0; n.Roster.CanSend() != want {
			t.Errorf("%s: CanSend is %t", name, !want)
		}
	}
}

func TestDigestFindsNewerRecordsOnBothSides(t *testing.T) {
	here, there, now := membertest.Start(t, "a", "b", "c"), membertest.Start(t, "a", "b", "c"), core.Now{}
	here.Hear(now, "b", func(m *core.Member) { m.Delivered = true })
	there.Hear(now, "c", func(m *core.Member) { m.Delivered = true })
	digest := here.Roster.Digest(true)
	answer := there.Roster.AnswerDigest(now, &digest)
	toSend, toRequest := here.Roster.HandleDigestAnswer(now, &answer)
	requested := there.Roster.Requested(toRequest)
	if len(toSend) != 1 || toSend[0].ID != "b" || len(requested) != 1 || requested[0].ID != "c" {
		t.Errorf("sends %v and requests %v; want b and c", toSend, requested)
	}
}

func TestRemovedDiskIsForgottenAndRefused(t *testing.T) {
	n := membertest.Start(t, "a", "b")
	removed := n.Topology.Decisions.WithRemoved(decision.Removal{Disk: n.Roster.Peers[0].Record.Disk()})
	n.Topology.Learn(&removed)
	n.Roster.Obey(core.Now{}, &removed, nil)
	if n.Hear(core.Now{}, "b", func(*core.Member) {}); !n.Roster.IsGone("b", n.Topology.Layouts.Newest()) {
		t.Error("the removed disk is a member")
	}
	if n.Hear(core.Now{}, "b", func(m *core.Member) { m.Instance++ }); !n.Roster.IsKnown("b") {
		t.Error("the node is refused with a new disk")
	}
}

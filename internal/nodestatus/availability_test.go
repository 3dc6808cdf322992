package nodestatus_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/decision"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

// clusterOf returns the status of n1 in a cluster with N=3 and R=W=2. Each word of the datacentres has a letter for each
// node: a is alive, d is dead, and r refills. If there are several, they have their own copies.
func clusterOf(t *testing.T, datacentres ...string) *core.ClusterStatus {
	t.Helper()
	st := &core.ClusterStatus{Self: "n1", Serving: true, Quorums: ring.Quorums{R: 2, W: 2}}
	for i, letters := range datacentres {
		var members []ring.Member
		for _, letter := range letters {
			m := core.MemberStatus{Member: core.Member{ID: id.Node(fmt.Sprint("n", len(st.Members)+1)), Instance: 7, State: core.Active}, Status: core.Alive}
			switch letter {
			case 'd':
				m.Status = core.Dead
			case 'r':
				m.Fill = core.Fill{Partitions: 16, Left: 4}
			}
			st.Members, members = append(st.Members, m), append(members, ring.Member{ID: m.ID, Weight: 1})
		}
		l, err := ring.Form(16, 3, members)
		if err != nil {
			t.Fatal(err)
		}
		layouts := core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}
		if i == 0 {
			st.Layouts = layouts
		} else {
			st.Sites, st.Decisions.Home = append(st.Sites, core.NewSite("us", layouts)), "eu"
		}
	}
	return st
}

func withGuard(st *core.ClusterStatus) *core.ClusterStatus {
	layouts := st.Layouts.Live
	var disks []decision.Disk
	for _, m := range st.Members {
		disks = append(disks, m.Acceptor())
	}
	for _, s := range st.Sites {
		layouts = slices.Concat(layouts, s.Layouts.Live)
	}
	st.Guard = decision.NewGuard(1, false, decision.NewGroup(layouts, disks))
	return st
}

func TestAvailability(t *testing.T) {
	sloppy, strict := nodestatus.Policy{}, nodestatus.Policy{Strict: true}
	full, waiting := clusterOf(t, "a"), clusterOf(t, "aaa")
	full.Space.State, waiting.Serving = core.SpaceFull, false
	const can = "clients can read and write; "
	for _, c := range []struct {
		st        *core.ClusterStatus
		policy    nodestatus.Policy
		available bool
		want      string
	}{
		{clusterOf(t, "a"), sloppy, true, can + "0 more nodes may fail"},
		{clusterOf(t, "aaa"), sloppy, true, can + "1 more node may fail"},
		{clusterOf(t, "aad"), sloppy, true, can + "0 more nodes may fail"},
		{clusterOf(t, "add"), sloppy, false, "clients cannot read or write: requests fail in all partitions"},
		{clusterOf(t, "add"), nodestatus.Policy{MinW: 1}, false, "clients can write, but reads fail or miss keys in all partitions"},
		{
			clusterOf(t, "add"), nodestatus.Policy{MinR: 1, MinW: 1}, true,
			"clients can read and write, but only with reduced quorums; 0 more nodes may fail; strict quorums fail in all partitions",
		},
		{clusterOf(t, "aar"), sloppy, true, can + "1 more node may fail (0 for strict quorums)"},
		{clusterOf(t, "aar"), strict, true, can + "0 more nodes may fail"},
		{clusterOf(t, "adr"), sloppy, true, can + "0 more nodes may fail; strict quorums fail in all partitions"},
		{clusterOf(t, "adr"), strict, false, "clients can write, but reads fail or miss keys in all partitions"},
		{clusterOf(t, "rdr"), sloppy, false, "clients can write, but reads fail or miss keys in all partitions"},
		{withGuard(clusterOf(t, "aaaaaaa")), sloppy, true, can + "2 more nodes may fail (1 for strict quorums, 1 for guarded keys)"},
		{clusterOf(t, "aadd"), sloppy, true, can + "0 more nodes may fail; strict quorums fail in 8 of 16 partitions"},
		{clusterOf(t, "aadd"), strict, false, "clients cannot read or write: requests fail in 8 of 16 partitions"},
		{clusterOf(t, "aaa", "aad"), sloppy, true, "clients in eu can read and write; 1 more node may fail (0 for quorums in each datacentre)"},
		{clusterOf(t, "aaa", "ddd"), nodestatus.Policy{Each: true}, false, "clients in eu cannot read or write: requests fail in all partitions"},
		{
			withGuard(clusterOf(t, "aaa", "ddd")), sloppy, false,
			"clients in eu can read and write; 1 more node may fail; quorums in each datacentre fail in all partitions; guarded keys fail in all partitions",
		},
		{full, sloppy, false, "clients can read, but writes fail in all partitions"},
		{waiting, sloppy, false, "clients cannot read or write through this node"},
	} {
		if got := nodestatus.AvailabilityOf(c.st, c.policy); got.Summary != c.want || got.Available != c.available {
			t.Errorf("with %+v: %v, %q\nwant %v, %q", c.policy, got.Available, got.Summary, c.available, c.want)
		}
	}
}

func TestRefillNotes(t *testing.T) {
	running := core.Fill{Partitions: 16, Left: 4, Bytes: 3 << 30, BytesLeft: 1 << 30, Rate: 10 << 20}
	for want, c := range map[nodestatus.Note]struct {
		fill   core.Fill
		status core.Status
	}{
		{Text: "n3 refills its disk: 4 of 16 partitions left, about 1.0 GiB or 1m43s at 10.0 MiB/s"}: {running, core.Alive},
		{Text: "n3 refills its disk: 4 of 16 partitions left, about 1.0 GiB"}:                        {running, core.Dead},
		{Text: "n3 refills its disk: 16 of 16 partitions left; it waits for n2, which does not answer", Urgent: true}: {
			core.Fill{Partitions: 16, Left: 16, WaitsFor: "n2"}, core.Alive,
		},
		{Text: "data may be lost: n3 has copied 1 partition from too few filled owners", Urgent: true}: {core.Fill{Partitions: 16, Incomplete: 1}, core.Alive},
	} {
		st := clusterOf(t, "aaa")
		st.Members[2].Fill, st.Members[2].Status = c.fill, c.status
		status := nodestatus.Of(*st, time.UTC)
		if got := status.Notes(time.Now()); !slices.Contains(got, want) {
			t.Errorf("the notes are %+v; want %+v", got, want)
		}
	}
}

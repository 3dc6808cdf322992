package operator_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// groupOf returns the group of the newest layouts and the present disks.
func groupOf(st *telemetry.ClusterStatus) *decision.Group {
	layouts := []*ring.Layout{st.Layouts.Newest()}
	for i := range st.OtherDatacentres {
		layouts = append(layouts, st.OtherDatacentres[i].Layouts.Newest())
	}
	var disks []decision.Disk
	for i := range st.Members {
		disks = append(disks, st.Members[i].Acceptor())
	}
	return decision.NewGroup(layouts, disks)
}

// guarded is coretest.Status for a cluster that has guarded keys.
func guarded(t *testing.T, datacentres ...string) *telemetry.ClusterStatus {
	t.Helper()
	st := coretest.Status(t, datacentres...)
	for i := range st.Members {
		m := &st.Members[i]
		m.Stamp, m.Delivered, m.Datacentre = st.Layouts.Stamp(), true, st.Decisions.Home
		if i >= len(datacentres[0]) {
			m.HomeID, m.Datacentre, st.OtherDatacentres[0].Decisions.Home = "us", "us", "us"
		}
	}
	st.Guard = decision.NewGuard(1, false, groupOf(st))
	return st
}

// renewed gives members new disks, of which the guard does not know yet.
func renewed(st *telemetry.ClusterStatus, nodes ...id.Node) *telemetry.ClusterStatus {
	for _, n := range nodes {
		st.Member(n).Instance++
	}
	return st
}

// changing lets the present disks copy.
func changing(st *telemetry.ClusterStatus) *telemetry.ClusterStatus {
	st.Guard = decision.NewGuard(2, false, st.Guard.Live[0], groupOf(st))
	return st
}

func TestWaitsForGuardedKeys(t *testing.T) {
	withoutUS := guarded(t, "aaa", "ddd")
	withoutUS.OtherDatacentres, withoutUS.Members = nil, withoutUS.Members[:3]
	leaves := guarded(t, "aaaa")
	leaves.Layouts.Live = []*ring.Layout{layoutOf(t, leaves.Layouts.Newest(), 3, "n1", "n2", "n3")}
	leaves.Decisions = leaves.Decisions.WithLeaving(decision.Leaving{Disk: leaves.Member("n4").Disk()})
	const decides = "n1: it is deciding on the next owners of guarded keys"
	for name, c := range map[string]struct {
		st   *telemetry.ClusterStatus
		want []string
	}{
		"nothing moves":            {guarded(t, "aad"), nil},
		"a cut":                    {guarded(t, "aaa", "ddd"), nil},
		"a new disk":               {renewed(guarded(t, "aaa"), "n3"), []string{decides}},
		"a datacentre was removed": {withoutUS, []string{decides}},
		"a node leaves":            {leaves, []string{"n4: it votes on guarded keys until they have moved", decides}},
		"a disk copies":            {changing(renewed(guarded(t, "aaa"), "n3")), []string{"n3: it is copying guarded keys"}},
		"a source is dead": {
			changing(renewed(guarded(t, "ada"), "n3")),
			[]string{"n3: it is copying guarded keys", "n2: it does not answer, and has guarded keys that others must copy"},
		},
		"too many disks are lost": {
			changing(renewed(guarded(t, "ada"), "n2", "n3")),
			[]string{
				"n2: it does not answer, and has not copied its guarded keys",
				"n3: it cannot copy guarded keys, because too many disks of their owners are lost",
			},
		},
	} {
		var got []string
		for _, w := range operator.Waits(c.st) {
			got = append(got, fmt.Sprint(w.Node, ": ", w.Why))
		}
		if stable := c.st.ShownPhase() == core.PhaseDone; !slices.Equal(got, c.want) || stable != (c.want == nil) {
			t.Errorf("%s: the phase is %v, and the waits are %q; want %q", name, c.st.ShownPhase(), got, c.want)
		}
	}
}

func TestGuardedKeysLimitChanges(t *testing.T) {
	stop := clientop.Change{Kind: clientop.StopNode, Nodes: []id.Node{"n2"}}
	remove := clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{"n2"}}
	for name, c := range map[string]struct {
		st            *telemetry.ClusterStatus
		change        clientop.Change
		refusal, note string
	}{
		"all vote":                    {st: guarded(t, "aaa"), change: stop},
		"a cut without a majority":    {st: guarded(t, "aaa", "ddd"), change: stop},
		"the node has no vote":        {st: renewed(guarded(t, "aaa", "ddd"), "n2"), change: stop},
		"the majority is large":       {st: guarded(t, "aaa", "aad"), change: stop},
		"the majority is just there":  {guarded(t, "aaa", "add"), stop, "would lose their majority without n2, because n5 does not answer, and n6", ""},
		"another disk is new":         {renewed(guarded(t, "aaa"), "n3"), stop, "would lose their majority without n2, because n3 has not copied", ""},
		"a new disk during a cut":     {renewed(guarded(t, "aaa", "ddd"), "n3"), stop, "might never get one back without n2, because n3 has not copied", ""},
		"a removal":                   {st: guarded(t, "adaa"), change: remove},
		"a removal beside a new disk": {renewed(guarded(t, "ada"), "n3"), remove, "the guarded keys of 16 partitions lose too many disks", ""},
		"a datacentre is removed beside a new disk": {
			renewed(guarded(t, "aaa", "ddd"), "n3"),
			clientop.Change{Kind: clientop.RemoveNodes, Datacentre: "us", Force: true},
			"", "the guarded keys of 16 partitions lose too many disks",
		},
		"a node leaves during a cut": {
			guarded(t, "aaaa", "ddd"), clientop.Change{Kind: clientop.LeaveNode, Nodes: []id.Node{"n2"}}, "", "if us is permanently lost, remove it first",
		},
	} {
		_, notes, refusal := operator.Apply(c.st, 0, &c.change, c.st.Decisions)
		has := func(got, want string) bool { return strings.Contains(got, want) && (got == "") == (want == "") }
		if !has(refusal, c.refusal) || !has(strings.Join(notes, "\n"), c.note) {
			t.Errorf("%s: the refusal is %q, and the notes are %q", name, refusal, notes)
		}
	}
}

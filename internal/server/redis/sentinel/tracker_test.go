package sentinel

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// status is coretest.Status with members that have last said that they are ready.
func status(t *testing.T, datacentres ...string) *telemetry.ClusterStatus {
	st := coretest.Status(t, datacentres...)
	for i := range st.Members {
		m := &st.Members[i]
		m.Addr = string(m.ID) + ":7171"
		m.Changed = 1
		m.Redis.Readiness = core.ReadinessFull
		if i >= len(datacentres[0]) {
			m.Datacentre = "us"
		}
	}
	return st
}

// named returns the nodes for which any name stands.
func named(d *Directory) string {
	var nodes []string
	for _, m := range d.Masters {
		nodes = append(nodes, string(m.ID))
	}
	slices.Sort(nodes)
	return strings.Join(slices.Compact(nodes), " ")
}

func TestWhichNodesAreNamed(t *testing.T) {
	peersSay := func(r core.Readiness) func(*telemetry.ClusterStatus) {
		return func(st *telemetry.ClusterStatus) {
			st.Member("n2").Redis.Readiness = r
			st.Member("n3").Redis.Readiness = r
		}
	}
	wrongClock := func(st *telemetry.ClusterStatus) { st.Clock = core.ClockWrong }
	leaves := func(st *telemetry.ClusterStatus) {
		st.Decisions.Leaving = []decision.Leaving{{Disk: st.Members[0].Disk()}}
	}
	drained := func(st *telemetry.ClusterStatus) { st.Serving = false }
	writesToAll := func(st *telemetry.ClusterStatus) { st.Quorums.W = 3 }
	guarded := func(st *telemetry.ClusterStatus) { st.Database0.Meaning = decision.Guarded }
	noMajority := peersSay(core.ReadinessNoMajority)
	type changes = []func(*telemetry.ClusterStatus)
	for name, test := range map[string]struct {
		members string // see coretest.Status; the first one is asked
		local   Local
		changes changes
		want    string
	}{
		"healthy":                      {members: "aaa aaa", want: "n1 n2 n3"},
		"dead peer":                    {members: "ada", want: "n1 n3"},
		"unresponsive peer":            {members: "aaa", changes: changes{func(st *telemetry.ClusterStatus) { st.Members[1].Unresponsive = true }}, want: "n1 n3"},
		"stopping":                     {members: "aaa", local: Local{Refuses: true}, want: "n2 n3"},
		"leaving":                      {members: "aaa", changes: changes{leaves}, want: "n2 n3"},
		"wrong clock":                  {members: "aaa", changes: changes{wrongClock}, want: "n2 n3"},
		"all have wrong clocks":        {members: "aaa aaa", changes: changes{wrongClock, peersSay(core.ReadinessLastChoice)}, want: "n1 n2 n3"},
		"starting peers":               {members: "aaa", changes: changes{peersSay(core.ReadinessUnknown)}, want: "n1"},
		"stopping with starting peers": {members: "aaa", local: Local{Refuses: true}, changes: changes{peersSay(core.ReadinessUnknown)}, want: "n2 n3"},
		"cut off":                      {members: "add ddd", want: "n2 n3"},
		"cut off, but writable":        {members: "add", local: Local{Policy: nodestatus.Policy{MinR: 1, MinW: 1}}, want: "n1"},
		"cut between datacentres":      {members: "aaa ddd", want: "n1 n2 n3"},
		"peers have stopped":           {members: "add", changes: changes{peersSay(core.ReadinessNotServing)}, want: "n1"},
		"some partitions fail":         {members: "aaadd", local: Local{Policy: nodestatus.Policy{Strict: true}}, want: "n1 n2 n3"},
		"majority without a quorum":    {members: "aad", changes: changes{writesToAll, func(st *telemetry.ClusterStatus) { st.Members[1].Redis.Readiness = core.ReadinessNoQuorum }}, want: "n1 n2"},
		"datacentre without quorum":    {members: "add dad", want: "n5"},
		"drained":                      {members: "aaa dda", changes: changes{drained, peersSay(core.ReadinessNotServing)}, want: "n6"},
		"peer has a majority":          {members: "aaddd", changes: changes{guarded}, want: "n2"},
		"peers lack a majority":        {members: "aaaaa", changes: changes{guarded, noMajority}, want: "n1 n4 n5"},
		"smaller side":                 {members: "aaddd", changes: changes{guarded, noMajority}, want: "n1 n2"},
		"no majority is needed":        {members: "aaddd", want: "n1 n2"},
		"nobody serves":                {members: "add", local: Local{Refuses: true}, want: ""},
	} {
		st := status(t, strings.Fields(test.members)...)
		for _, change := range test.changes {
			change(st)
		}
		if got := named(new(Tracker).Update(st, test.local)); got != test.want {
			t.Errorf("%s: the names stand for %q; want %q", name, got, test.want)
		}
	}
}

func TestOnlyANodeThatCanServeKeepsItsNamesUntilItHasAnswered(t *testing.T) {
	for members, waits := range map[string]bool{"aaa": true, "add": false} {
		var tracker Tracker
		tracker.Update(status(t, "aaa"), Local{})
		d := tracker.Update(status(t, members), Local{Stops: true, OwesAnswers: true})
		if keepsNames := strings.Contains(named(d), "n1"); keepsNames != waits || d.AwaitsAnswers != waits {
			t.Errorf("%s: the names stand for %q, and the node waits: %v", members, named(d), d.AwaitsAnswers)
		}
		if d = tracker.Update(status(t, members), Local{Stops: true}); d.Offer.Readiness != core.ReadinessNotServing {
			t.Errorf("%s: after its answers the node offers %v", members, d.Offer.Readiness)
		}
	}
}

func TestNodesAgreeAndMoveOnlyTheNamesOfADeadNode(t *testing.T) {
	healthy := new(Tracker).Update(status(t, "aaaaa"), Local{})
	st := status(t, "aadaa")
	first := new(Tracker).Update(st, Local{})
	for _, self := range []id.Node{"n2", "n4", "n5"} {
		st.Self = self
		if d := new(Tracker).Update(st, Local{}); !slices.Equal(d.Masters, first.Masters) || d.Redirects {
			t.Errorf("%s names %v, and n1 names %v", self, d.Masters, first.Masters)
		}
	}
	switches := first.switchesSince(healthy.Masters)
	if len(switches) == 0 || slices.ContainsFunc(switches, func(s Switch) bool { return s.From.ID != "n3" }) {
		t.Errorf("the switches are %v", switches)
	}
}

func TestShortSuspicionMovesNothing(t *testing.T) {
	var tracker Tracker
	for i, step := range [][2]string{{"asa", "n1 n2 n3 true"}, {"aaa", "n1 n2 n3 false"}, {"asa", "n1 n2 n3 true"}, {"asa", "n1 n3 false"}} {
		st := status(t, step[0])
		st.Mono = time.Duration(i) * suspicionGrace
		d := tracker.Update(st, Local{})
		if got := fmt.Sprint(named(d), " ", d.Provisional); got != step[1] {
			t.Errorf("step %d: got %s; want %s", i, got, step[1])
		}
	}
}

func TestCutNodeSkipsPeersThatDiedEarlier(t *testing.T) {
	var tracker Tracker
	tracker.Update(status(t, "adaaa"), Local{})
	st := status(t, "adddd")
	st.Mono = time.Hour
	d := tracker.Update(st, Local{})
	if named(d) != "n3 n4 n5" || !d.Sentinels[0].Down || d.Sentinels[1].Down {
		t.Errorf("the directory is %+v", d)
	}
}

func TestNames(t *testing.T) {
	st := status(t, "aaa", "aaa")
	st.Decisions.Removed = []decision.Removal{{Node: "gone"}, {Node: "n2"}}
	st.Member("n2").Redis.Addr = "[::1]:6379"
	st.Member("n6").Redis.SentinelUsed = true
	if got := fmt.Sprint(namesIn(st, "", []string{"cache"})); got != "[cache gone mymaster n1 n2 n3]" {
		t.Errorf("the names are %s", got)
	}
	d := new(Tracker).Update(st, Local{})
	if m, _ := d.Master("n2"); m.Host != "::1" || m.Port != "6379" || len(d.Sentinels) != 2 || !d.InUse || d.Offer.SentinelUsed {
		t.Errorf("the directory is %+v", d)
	}
}

package nodestatus_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// twoDatacentres returns the status of n1 in eu. n2 and n3 in us have been dead for an hour.
func twoDatacentres(t *testing.T) *telemetry.ClusterStatus {
	t.Helper()
	layoutOf := func(members ...ring.Member) core.LayoutState {
		l, err := ring.Form(8, 1, members)
		if err != nil {
			t.Fatal(err)
		}
		return core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}
	}
	us := core.NewDatacentre("us", layoutOf(ring.Member{ID: "n2", Weight: 1}, ring.Member{ID: "n3", Weight: 1}))
	us.Decisions.Home = "us"
	return &telemetry.ClusterStatus{
		Self: "n1", Serving: true, Layouts: layoutOf(ring.Member{ID: "n1", Weight: 1}), Decisions: decision.State{Home: "eu"},
		OtherDatacentres: []core.Datacentre{us}, Mono: time.Hour, Links: []core.Link{{Source: "us", Measured: true}, {Target: "us", Measured: true}},
		Members: []telemetry.MemberStatus{
			{ID: "n1", Datacentre: "eu", State: core.Active, Status: core.Alive},
			{ID: "n2", Datacentre: "us", HomeID: "us", State: core.Active, Status: core.Dead},
			{ID: "n3", Datacentre: "us", HomeID: "us", State: core.Active, Status: core.Dead},
		},
	}
}

func TestNotesAboutAnotherDatacentre(t *testing.T) {
	const silent, euLacks, usLacks = "no node in datacentre us answers; repair", "eu may lack", "us may lack"
	for name, tt := range map[string]struct {
		drain, confirmed uint64
		oneRuns          bool
		want             []string // the beginning of each note
	}{
		"cut off":                       {want: []string{silent, euLacks, usLacks}},
		"one node is dead":              {oneRuns: true, want: []string{"n2 is dead; start it", euLacks, usLacks}},
		"drained and stopped":           {drain: 5, confirmed: 5, want: []string{"no node in datacentre us answers; us is drained"}},
		"drained, partly stopped":       {drain: 5, confirmed: 5, oneRuns: true, want: []string{"us is leaving and refuses"}},
		"stopped too early":             {drain: 5, want: []string{silent, "us is leaving, but", euLacks, usLacks}},
		"an earlier drain was complete": {drain: 5, confirmed: 3, want: []string{silent, "us is leaving, but", euLacks, usLacks}},
	} {
		st := twoDatacentres(t)
		st.OtherDatacentres[0].Decisions.Drain, st.Links[0].Drained = tt.drain, tt.confirmed
		if tt.oneRuns {
			st.Members[2].Status = core.Alive
		}
		status := nodestatus.Of(*st, time.UTC)
		status.Advice = nodestatus.AdviceOf(st, func(*clientop.Change) bool { return !tt.oneRuns })
		got := status.Notes(time.Now())
		if !slices.EqualFunc(got, tt.want, func(n nodestatus.Note, begin string) bool { return strings.HasPrefix(n.Text, begin) }) {
			t.Errorf("%s: the notes are %+v; want %q", name, got, tt.want)
		}
	}
}

func TestHomeOfMovingMember(t *testing.T) {
	st := twoDatacentres(t)
	st.Members[2].Datacentre = "eu"
	status := nodestatus.Of(*st, time.UTC)
	if own, moving := status.Home(), status.Members[2].Home(); own != "eu" || moving != "us" {
		t.Errorf("this node uses %q, and the one that moves from us %q", own, moving)
	}
}

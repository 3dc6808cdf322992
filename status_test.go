package dynamo

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

func publicStatus(st telemetry.ClusterStatus) Status {
	return convertStatus(new(operator.StatusOf(&st, nodestatus.Policy{}, time.Local)))
}

func TestStatusShowsBreakers(t *testing.T) {
	st := telemetry.ClusterStatus{Self: "n1", Members: []telemetry.MemberStatus{
		{ID: "n1"}, {ID: "n2", Circuit: core.Circuit{State: core.CircuitOpen}},
	}}
	if got := publicStatus(st).Members; got[0].Breaker != "" || got[1].Breaker != "open" {
		t.Errorf("members %+v", got)
	}
}

func TestStatusShowsBackgroundWork(t *testing.T) {
	st := telemetry.ClusterStatus{Background: telemetry.Background{
		Limited: true, Slots: 2, MaxSlots: 10, Held: 1, Wanted: 3, BytesPerSecond: 4, P99: time.Second,
	}}
	want := Background{Throttled: true, Slots: 2, Held: 1, Wanted: 3, BytesPerSecond: 4, P99: time.Second}
	if got := publicStatus(st).Background; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// JSON has these durations in milliseconds.
func TestStatusKeepsNanoseconds(t *testing.T) {
	for _, d := range []time.Duration{0, 1, 1_000_001, 4_350_000, time.Hour + 7} {
		got := publicStatus(telemetry.ClusterStatus{Background: telemetry.Background{P99: d}, Caches: []telemetry.CacheStatus{{Delay: d}}})
		if got.Background.P99 != d || got.Caches[0].WriteDelay != d {
			t.Errorf("%v becomes the p99 %v and the write delay %v", d, got.Background.P99, got.Caches[0].WriteDelay)
		}
	}
}

func TestStatusShowsWhatBlocksTheLayout(t *testing.T) {
	st := telemetry.ClusterStatus{Layouts: core.LayoutState{Phase: core.PhaseCopy}, Blocking: []id.Node{"n2"}}
	if got := publicStatus(st).Layout; got.Stable || !slices.Equal(got.Blocked, []string{"n2"}) {
		t.Errorf("got %+v while the copying waits for n2", got)
	}
	if got := publicStatus(telemetry.ClusterStatus{Layouts: core.LayoutState{Phase: core.PhaseDone}}).Layout; !got.Stable || got.Blocked != nil {
		t.Errorf("got %+v without a change", got)
	}
}

func TestStatusShowsTheRoom(t *testing.T) {
	st := telemetry.ClusterStatus{Space: telemetry.SpaceStatus{Measured: true, State: core.SpaceLow, Left: 1, Total: 2, Low: 3, Full: 4}}
	want := Room{State: "low", Free: 1, Total: 2, LowAt: 3, FullAt: 4}
	if got := publicStatus(st).Room; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := publicStatus(telemetry.ClusterStatus{}).Room; got != (Room{}) {
		t.Errorf("got %+v where nobody measures", got)
	}
}

func TestStatusShowsOverdueKeys(t *testing.T) {
	st := telemetry.ClusterStatus{Removal: core.Removal{OverdueSince: time.Minute, OverdueFor: "n2", Pause: core.PausedForLayout}}
	if got := publicStatus(st).Forgetting; got.OverdueSince.Unix() != 60 || got.OverdueFor != "n2" || got.Paused != "layout" {
		t.Errorf("%+v", got)
	}
}

func TestStatusShowsRemoval(t *testing.T) {
	st := telemetry.ClusterStatus{Removal: core.Removal{Keys: 1, ClockEntries: 2, Waiting: 3}}
	if got, want := publicStatus(st).Forgetting, (Forgetting{Reaped: 1, Pruned: 2, Waiting: 3}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	st.Removal.Blocker, st.Removal.BlockedSince = "n2", 90*time.Second
	if got := publicStatus(st).Forgetting; got.BlockedBy != "n2" || got.BlockedSince.Unix() != 90 {
		t.Errorf("got %+v", got)
	}
}

func TestStatusShowsRefills(t *testing.T) {
	fill := core.Fill{Partitions: 8, Left: 2, Bytes: 60, BytesLeft: 20, Rate: 10, Incomplete: 1}
	st := telemetry.ClusterStatus{Members: []telemetry.MemberStatus{{ID: "n1"}, {ID: "n2", Fill: fill}}}
	want := Refill{Partitions: 8, Left: 2, Bytes: 60, BytesLeft: 20, BytesPerSecond: 10, TimeLeft: 3 * time.Second}
	if got := publicStatus(st).Members; got[0].Refill != (Refill{}) || got[1].Refill != want || got[1].Incomplete != 1 {
		t.Errorf("the members are %+v", got)
	}
	if got := progressOf(&st).WaitsFor; len(got) != 1 || got[0] != (LayoutWait{"n2", "it is refilling its disk: 2 of 8 partitions left, about 20 B or 3s at 10 B/s"}) {
		t.Errorf("AwaitLayout waits for %+v", got)
	}
}

package nodestatus_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func TestEvents(t *testing.T) {
	// with returns the status of three nodes, after a change of n3.
	with := func(letters string, change func(st *telemetry.ClusterStatus, n3 *telemetry.MemberStatus)) *telemetry.ClusterStatus {
		st := coretest.Status(t, letters)
		change(st, &st.Members[2])
		return st
	}
	healthy, dead, refilling := coretest.Status(t, "aaa"), coretest.Status(t, "aad"), coretest.Status(t, "aar")
	two := with("aaa", func(st *telemetry.ClusterStatus, _ *telemetry.MemberStatus) { st.Members = st.Members[:2] })
	refilled := with("aar", func(_ *telemetry.ClusterStatus, m *telemetry.MemberStatus) { m.Fill.Left = 0 })
	const stable = "layout 1, stable: 3 nodes, 3 replicas of each key"
	for name, c := range map[string]struct {
		before, after *telemetry.ClusterStatus
		want          []string // a warning ends with an exclamation mark
	}{
		"no change":         {refilling, refilling, nil},
		"start":             {new(telemetry.ClusterStatus), refilled, []string{"member: n1 has started", "layout: " + stable}},
		"start in a refill": {new(telemetry.ClusterStatus), refilling, []string{"member: n1 has started", "refill: n3 is refilling its disk with 16 partitions", "layout: " + stable}},
		"new member":        {two, healthy, []string{"member: n3 is a new member"}},
		"removed":           {healthy, two, []string{"member: n3 is no longer a member"}},
		"failures":          {healthy, coretest.Status(t, "asd"), []string{"member: n2 is suspected!", "member: n3 is dead!"}},
		"back":              {dead, healthy, []string{"member: n3 is alive"}},
		"stop": {
			healthy, with("aad", func(_ *telemetry.ClusterStatus, m *telemetry.MemberStatus) { m.Stopped = true }),
			[]string{"member: n3 has stopped!"},
		},
		"restart": {
			dead, with("aaa", func(_ *telemetry.ClusterStatus, m *telemetry.MemberStatus) { m.Start++ }),
			[]string{"member: n3 has restarted"},
		},
		"left": {
			healthy, with("aaa", func(_ *telemetry.ClusterStatus, m *telemetry.MemberStatus) { m.State = core.Left }),
			[]string{"member: n3 has left"},
		},
		"end of a refill": {
			refilling, with("aar", func(_ *telemetry.ClusterStatus, m *telemetry.MemberStatus) { m.Fill.Left, m.Fill.Incomplete = 0, 2 }),
			[]string{"refill: n3 has copied partitions from too few filled owners; data may be lost!", "refill: n3 has refilled its disk"},
		},
		"a second, short refill": {
			refilled, with("aar", func(_ *telemetry.ClusterStatus, m *telemetry.MemberStatus) {
				m.Start, m.Instance, m.Fill.Left = 1, 8, 0
			}),
			[]string{"member: n3 has started with an empty disk", "refill: n3 is refilling its disk with 16 partitions", "refill: n3 has refilled its disk"},
		},
		"phase": {
			healthy, with("aaa", func(st *telemetry.ClusterStatus, _ *telemetry.MemberStatus) { st.Layouts.Phase = core.PhaseMoved }),
			[]string{"layout: layout 1, moved: the new owners answer reads"},
		},
	} {
		now := time.Unix(1_800_000_000, 0)
		var got []string
		for _, e := range nodestatus.EventsBetween(c.before, c.after, now) {
			line := fmt.Sprintf("%s: %s", e.Kind, strings.TrimSpace(e.Node+" "+e.Text))
			if e.Warning {
				line += "!"
			}
			if got = append(got, line); !e.Time.Equal(now) {
				t.Errorf("%s: %s has the time %v", name, line, e.Time)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

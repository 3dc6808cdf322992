package nodestatus_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

func TestOneNoteAboutRemoval(t *testing.T) {
	const now = 100 * time.Hour
	for _, c := range []struct {
		state  core.Removal
		want   string
		urgent bool
	}{
		{core.Removal{}, "", false},
		{core.Removal{Pause: core.PausedForLayout}, "", false},
		{core.Removal{Blocker: "n2"}, "n2 has not confirmed", false},
		{core.Removal{OverdueSince: now - time.Hour, OverdueFor: "n2", Blocker: "n2"}, "by 1h0m on n1: it is waiting for n2, which is dead", true},
		{core.Removal{OverdueSince: now - 610*time.Second, OverdueFor: "n3"}, "by 10m on n1: it is waiting for n3, which must answer", false},
		{core.Removal{OverdueSince: now + time.Hour}, "by 1m on n1: no member blocks it", false},
		{core.Removal{OverdueSince: time.Hour, Pause: core.PausedForLayout}, "'dynamo layout'", true},
	} {
		st := nodestatus.Of(telemetry.ClusterStatus{Self: "n1", Removal: c.state}, time.UTC)
		st.Members = []nodestatus.Member{{ID: "n2", Status: "dead"}, {ID: "n3", Status: "alive"}}
		got := slices.DeleteFunc(st.Notes(time.Unix(0, int64(now))), func(n nodestatus.Note) bool { return !n.IsAboutRemoval() })
		right := len(got) == 0
		if c.want != "" {
			right = len(got) == 1 && strings.Contains(got[0].Text, c.want) && got[0].Urgent == c.urgent
		}
		if !right {
			t.Errorf("%+v has the notes %+v", c, got)
		}
	}
}

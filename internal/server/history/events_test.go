package history

import (
	"context"
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// growing is a node that has one more member each time that it is asked. At the last one it calls done.
type growing struct {
	members []telemetry.MemberStatus
	last    int
	done    func()
}

func (g *growing) Changed() <-chan struct{} {
	changed := make(chan struct{})
	if len(g.members)+1 < g.last {
		close(changed)
	} else {
		g.done()
	}
	return changed
}

func (g *growing) Status() telemetry.ClusterStatus {
	g.members = append(g.members, telemetry.MemberStatus{ID: id.Node(fmt.Sprintf("n%03d", len(g.members)+1))})
	return telemetry.ClusterStatus{Self: "n001", Serving: true, Members: g.members}
}

func TestTheLatestEventsAreKept(t *testing.T) {
	for _, c := range []struct {
		members, events int
		first, last     string
	}{
		{3, 3, "n001 has started", "n003 is a new member"},
		{250, maxEvents, "n051 is a new member", "n250 is a new member"},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		var e Events
		e.Record(ctx, &growing{last: c.members, done: cancel})
		got := e.Latest()
		first, last := got[0], got[len(got)-1]
		if len(got) != c.events || first.Node+" "+first.Text != c.first || last.Node+" "+last.Text != c.last {
			t.Errorf("%d members: %d events, from %+v to %+v", c.members, len(got), first, last)
		}
	}
}

package runtime

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

func TestCauseOfSlowRequest(t *testing.T) {
	const long = 50 * time.Millisecond
	for name, c := range map[string]struct {
		queued, peer, stalled, lastDrain time.Duration
		prefetched                       bool
		want                             clientop.Cause
	}{
		"a long queue":                 {queued: long, peer: time.Millisecond, want: clientop.CauseQueue},
		"a slow read in advance":       {queued: long, prefetched: true, want: clientop.CauseDisk},
		"a slow peer":                  {peer: long, stalled: long / 10, want: clientop.CausePeer},
		"an answer behind a large key": {peer: long, stalled: long - time.Millisecond, want: clientop.CauseCPU},
		"a large key":                  {peer: time.Millisecond, lastDrain: long, want: clientop.CauseCPU},
	} {
		l := &loop{stalled: time.Hour}
		reply := &clientop.Reply{Request: &clientop.Request{Prefetched: c.prefetched}}
		l.beginTiming(core.Now{Mono: c.queued}, reply.Request)
		l.stalled += c.stalled
		l.drainBegan = c.queued + c.peer
		reply.Request.Timing.ChargePeer(l.drainBegan, "n2")
		l.endTiming(l.drainBegan+c.lastDrain, reply)
		if got := reply.Result.Measured.Cause; got != c.want {
			t.Errorf("%s has the cause %v; want %v", name, got, c.want)
		}
	}
}

package antientropy

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// A peer with an open breaker is not compared until the breaker closes.
func TestExchangesWaitForTheBreaker(t *testing.T) {
	c := newCluster(t, 32, 3, 2, 2, 2)
	c.openBreakers["n3"] = true
	c.setViews()
	scatter(c, 100)
	c.onSend = func(e *core.Envelope) {
		if !e.Reply && e.To == "n3" {
			t.Fatalf("%T is sent to n3", e.Msg)
		}
	}
	c.run(3 * interval)
	c.onSend, c.openBreakers["n3"] = nil, false
	c.setViews()
	c.run(2 * interval)
	c.requireEqual(100)
}

func TestOpenBreakerEndsTheExchange(t *testing.T) {
	c := newCluster(t, 16, 2, 1, 1)
	scatter(c, 500)
	var s *shard
	for s == nil {
		c.run(10 * time.Millisecond)
		for _, h := range c.nodes {
			if h.shards[0].exchange != nil {
				s = h.shards[0]
			}
		}
	}
	c.openBreakers["n1"], c.openBreakers["n2"] = true, true
	c.setViews()
	if s.exchange != nil {
		t.Error("the exchange continues with an open breaker")
	}
}

// A request without an answer is repeated after growing pauses. All its tries count as one failed
// call.
func TestRetriesAreOneCall(t *testing.T) {
	c := newCluster(t, 16, 2, 1, 1)
	scatter(c, 10)
	var times []time.Duration
	c.drop = func(e *core.Envelope) bool {
		if !e.Reply && e.From == "n1" && len(times) < 4 {
			times = append(times, c.Now)
		}
		return true
	}
	failedCalls, failedTries := uint32(0), uint32(0)
	c.onReport = func(r core.PeerReport) {
		if r.Peer == "n2" && failedCalls == 0 {
			failedCalls += r.Calls.Failed
			failedTries += r.Failed
		}
	}
	c.run(interval)
	if failedCalls != 1 || failedTries != 4 || len(times) != 4 {
		t.Fatalf("%d failed calls with %d failed tries at %v; want 1 with 4", failedCalls, failedTries, times)
	}
	for i, minimum := range []time.Duration{80, 160, 320} {
		if pause := times[i+1] - times[i] - peercall.AnswerTime; pause < minimum*time.Millisecond || pause > minimum*3/2*time.Millisecond {
			t.Errorf("retry %d after a pause of %v; want about %v", i+1, pause, minimum*time.Millisecond*5/4)
		}
	}
}

// A set is not sent again when it is older than a message may be, whatever the retry policy is. Its
// tombstones may have been removed since.
func TestOldSetsAreNotSentAgain(t *testing.T) {
	c := newCluster(t, 16, 2, 1, 1)
	for _, h := range c.nodes {
		s := h.shards[0]
		s.sender.Caller = peercall.New(backoff.Policy{Retries: 10, Base: 20 * time.Second, Factor: 2, Max: time.Minute}, s.rng)
		s.sender.SetView(s.view)
	}
	c.put(0, "key", "v")
	c.put(1, "key", "w")
	first, tries := map[core.ReqID]time.Duration{}, map[core.ReqID]int{}
	c.drop = func(e *core.Envelope) bool {
		if _, ok := e.Msg.(*core.Apply); !ok {
			return false
		}
		if tries[e.Req]++; tries[e.Req] == 1 {
			first[e.Req] = c.Now
		}
		if age := c.Now - first[e.Req]; age >= id.MaxMessageAge {
			t.Errorf("%s sends a set after %v; the maximum age of a message is %v", e.From, age, id.MaxMessageAge)
		}
		return true
	}
	c.run(4 * interval)
	repeated := 0
	for _, n := range tries {
		repeated += n - 1
	}
	if len(tries) < 2 || repeated == 0 {
		t.Errorf("%d sets are sent, %d times again; want at least 2 sets and a retry", len(tries), repeated)
	}
}

package health_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/health"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// monitored returns a Monitor with one peer, which has sent a heartbeat in each of 20 seconds.
func monitored() (h *health.Monitor, p *health.Peer, now core.Now) {
	cfg := health.Config{GossipInterval: time.Second, SuspectPhi: 5, DeadPhi: 8, Breaker: breaker.Default()}
	h = health.New(cfg, func() core.Format { return core.FormatNewest })
	p = h.Load(&core.Member{ID: "b", Addr: "b:1"})
	h.Begin(now)
	for range 20 {
		now.Mono += time.Second
		h.Heartbeat(now, p)
		h.Advance(now, new(core.Out))
	}
	return h, p, now
}

func TestRevisionCountsWhatShardsSee(t *testing.T) {
	for name, test := range map[string]struct {
		event func(*health.Monitor, *health.Peer, core.Now)
		want  bool
	}{
		"heartbeat": {func(h *health.Monitor, p *health.Peer, now core.Now) { h.Heartbeat(now, p) }, false},
		"answer":    {func(h *health.Monitor, p *health.Peer, now core.Now) { h.Report(now, p, core.PeerReport{OK: 1}) }, false},
		"failures":  {func(h *health.Monitor, p *health.Peer, now core.Now) { h.Report(now, p, core.PeerReport{Failed: 5}) }, true},
		"silence": {func(h *health.Monitor, _ *health.Peer, _ core.Now) {
			h.Advance(core.Now{Mono: time.Minute}, new(core.Out))
		}, true},
		"format":       {func(h *health.Monitor, p *health.Peer, now core.Now) { h.ReadsFormat(now, p, core.FormatNewest) }, true},
		"older format": {func(h *health.Monitor, p *health.Peer, now core.Now) { h.Refuse(now, p, core.FormatOldest) }, true},
		"clock":        {func(h *health.Monitor, p *health.Peer, now core.Now) { h.RoundTrip(now, p, time.Millisecond, 1) }, true},
		"removal":      {func(h *health.Monitor, p *health.Peer, _ core.Now) { h.Remove(p) }, true},
	} {
		h, p, now := monitored()
		before := h.Revision
		if test.event(h, p, now); (h.Revision > before) != test.want {
			t.Errorf("%s: the revision goes from %d to %d; want a change: %t", name, before, h.Revision, test.want)
		}
	}
}

func TestOwnStallIsNoSilence(t *testing.T) {
	h, p, now := monitored()
	now.Mono += time.Minute
	if !h.Stalled(now, time.Minute-time.Second) {
		t.Fatal("a round that is a minute late is no stall")
	}
	h.Report(now, p, core.PeerReport{Failed: 5})
	var out core.Out
	if h.Advance(now, &out); p.Status != core.Alive || len(out.Statuses) > 0 {
		t.Errorf("the peer is %v, with the changes %+v", p.Status, out.Statuses)
	}
}

func TestWhenAPeerIsUnresponsive(t *testing.T) {
	h, p, now := monitored()
	wait := func(d time.Duration) func() { return func() { now.Mono += d } }
	ask := func() { h.Asked(now, p) }
	for _, step := range []struct {
		name  string
		event func()
		want  bool
	}{
		{"request", ask, false},
		{"short stall", wait(1900 * time.Millisecond), false},
		{"second request", ask, false},
		{"overdue answer", wait(100 * time.Millisecond), true},
		{"heartbeat", func() { h.Heartbeat(now, p) }, false},
		{"silence without a request", wait(3 * time.Second), false},
		{"third request", ask, false},
		{"own stall", func() { wait(time.Minute)(); h.Stalled(now, time.Minute) }, false},
		{"other address refuses", func() { h.ConnectFailed("c:1") }, false},
		{"refusal", func() { h.ConnectFailed("b:1") }, true},
		{"late heartbeat", func() { h.Heartbeat(now, p) }, true},
		{"answer", func() { h.RoundTrip(now, p, time.Millisecond, 1) }, false},
		{"second refusal", func() { h.ConnectFailed("b:1") }, true},
		{"restart", func() { h.Replaced(now, p, &core.Member{Addr: "b:1", Start: 7}) }, false},
	} {
		was, contacts := p.MemberStatus().Unresponsive, h.Contacts
		step.event()
		h.Advance(now, new(core.Out))
		got := p.MemberStatus()
		if got.Unresponsive != step.want || got.Status != core.Alive || (h.Contacts > contacts) != (was != step.want) {
			t.Errorf("%s: the peer is %v, unresponsive: %v, with %d changes", step.name, got.Status, got.Unresponsive, h.Contacts-contacts)
		}
	}
}

// Pauses of schedulers and disks do not become shorter when the gossip interval does.
func TestOnlyALongStallVoidsTheComparisonOfClocks(t *testing.T) {
	for late, want := range map[time.Duration]core.ClockState{900 * time.Millisecond: core.ClockRight, 1100 * time.Millisecond: core.ClockUnknown} {
		cfg := health.Config{GossipInterval: 100 * time.Millisecond, SuspectPhi: 5, DeadPhi: 8, Breaker: breaker.Default()}
		h := health.New(cfg, func() core.Format { return core.FormatNewest })
		p := h.Load(&core.Member{ID: "b", Addr: "b:1"})
		now := core.Now{Wall: time.Hour}
		h.Begin(now)
		h.RoundTrip(now, p, time.Millisecond, int64(now.Wall))

		now = core.Now{Mono: late, Wall: now.Wall + late}
		stalled := h.Stalled(now, late)
		if h.JudgeClock(now); !stalled || h.Clock.State != want {
			t.Errorf("%v late: stalled: %t, and the clock is %v; want a stall and %v", late, stalled, h.Clock.State, want)
		}
	}
}

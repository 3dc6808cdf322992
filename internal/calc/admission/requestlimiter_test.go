package admission

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const target = 100 * time.Millisecond

// shard has a limiter and a clock.
type shard struct {
	*RequestLimiter[*clientop.Request]
	now time.Duration
}

func newShard(limit int) *shard {
	s := &shard{RequestLimiter: NewRequestLimiter[*clientop.Request](MinRunning, 10_000, share.Requests{}), now: time.Second}
	s.measure(s.now)
	s.limit = limit
	return s
}

// nextInterval ends an interval in which these numbers of requests were fast and slow, and at whose end others run.
func (s *shard) nextInterval(fast, slow, running int) {
	for range fast {
		s.Finished(s.now, 0, target, target)
	}
	for range slow {
		s.Finished(s.now, 0, target+1, target)
	}
	s.now += interval
	s.running = running
	s.measure(s.now)
}

// put returns a write that arrives now.
func (s *shard) put(timeout time.Duration) *clientop.Request {
	return &clientop.Request{Op: clientop.OpPut, Arrived: s.now, Deadline: s.now + timeout}
}

// fill lets n writes wait for a minute.
func (s *shard) fill(t *testing.T, n int) {
	t.Helper()
	for range n {
		if code := s.Add(s.now, s.put(time.Minute)); code != contract.CodeOK {
			t.Fatalf("a request gets %v while %d wait", code, s.Waiting())
		}
	}
}

func TestLimitGrowsWhileRequestsAreFast(t *testing.T) {
	s := newShard(IdleRunning)
	for range 20 {
		before := s.limit
		if s.nextInterval(25, 75, before); s.limit != min(10_000, before+before/4) {
			t.Fatalf("limit %d after %d, although a quarter of the requests is fast", s.limit, before)
		}
	}
	if s.running = 9_999; !s.MayBegin(s.now, 0) {
		t.Error("a request may not begin below the limit")
	}
	if s.Began(s.now, 0); s.MayBegin(s.now, 0) {
		t.Error("more than maxRunning requests may run")
	}
}

func TestOverloadHalvesRunningRequests(t *testing.T) {
	s := newShard(10_000)
	for _, want := range []int{2000, 1000, 500, 250, 125, 62, MinRunning, MinRunning} {
		if s.nextInterval(24, 76, min(4000, s.limit)); s.limit != want {
			t.Fatalf("limit %d; want %d", s.limit, want)
		}
	}
}

// A limit that is not used shrinks, so that a burst does not begin all at once. A busy shard keeps places for requests to a slow peer.
func TestUnusedLimitShrinks(t *testing.T) {
	s := newShard(10_000)
	if s.nextInterval(1000, 0, 10); s.limit != 1000 {
		t.Errorf("limit %d while 1000 requests end in an interval", s.limit)
	}
	s.now += time.Minute
	if s.measure(s.now); s.limit != IdleRunning {
		t.Errorf("limit %d after an idle minute", s.limit)
	}
}

// TestLimitWhenNoRequestEnds checks that many running requests of which none ends count as an
// overload.
func TestLimitWhenNoRequestEnds(t *testing.T) {
	s := newShard(IdleRunning)
	if s.nextInterval(0, 0, 2*MinRunning-1); s.limit < IdleRunning {
		t.Errorf("limit %d with few running requests", s.limit)
	}
	if s.nextInterval(0, 0, 100); s.limit != 50 {
		t.Errorf("limit %d with a hundred running requests that do not end; want 50", s.limit)
	}
}

// TestLocalRequestsSetNoLimit checks that requests without a target show that requests end, and nothing else.
func TestLocalRequestsSetNoLimit(t *testing.T) {
	s := newShard(1000)
	for range 30 {
		for range 500 {
			s.Finished(s.now, 0, target, 0)
		}
		if s.nextInterval(0, 0, 1000); s.limit < 1000 {
			t.Fatalf("limit %d although requests end", s.limit)
		}
	}
}

// TestFewSlowRequestsSetNoLimit checks that a few slow requests of an idle node are no
// overload.
func TestFewSlowRequestsSetNoLimit(t *testing.T) {
	s := newShard(IdleRunning)
	for range 30 {
		if s.nextInterval(0, minEnded/10, 8); s.limit != IdleRunning {
			t.Fatalf("limit %d", s.limit)
		}
	}
}

func TestHowLongRequestsWait(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		slowest, beginWithin, patience time.Duration
		want                           contract.Code
	}{
		"a tenth is left for the way":          {0, time.Hour, 1800 * ms, contract.CodeOverloaded},
		"the time of slow requests is left":    {100 * ms, time.Hour, 1600 * ms, contract.CodeOverloaded},
		"at most half is left":                 {1500 * ms, time.Hour, 1000 * ms, contract.CodeOverloaded},
		"the same holds for the time to begin": {50 * ms, 500 * ms, 350 * ms, contract.CodeTimeout},
	} {
		for waited, want := range map[time.Duration]contract.Code{tt.patience: contract.CodeOK, tt.patience + 1: tt.want} {
			s := newShard(IdleRunning)
			q := s.put(2 * time.Second)
			q.BeginBy = s.now + tt.beginWithin
			s.Began(s.now, 0)
			s.Add(s.now, q)
			s.Finished(s.now, 0, tt.slowest, target)
			if got, code, _ := s.Next(s.now + waited); got != q || code != want {
				t.Errorf("%s: %v after %v; want %v", name, code, waited, want)
			}
		}
	}
}

// Late requests are refused even if no place becomes free, and wherever they are in the queue.
func TestRefuseLate(t *testing.T) {
	s := newShard(0)
	long, short := s.put(2*time.Second), s.put(time.Second)
	s.Add(s.now, long)
	s.Add(s.now, short)
	for _, want := range []*clientop.Request{short, long} {
		var refused []*clientop.Request
		due := s.Due()
		s.RefuseLate(due, func(q *clientop.Request, _ contract.Code) { refused = append(refused, q) })
		if len(refused) != 1 || refused[0] != want || due >= want.Deadline {
			t.Fatalf("%d requests are refused at %v; want the one that is due at %v", len(refused), due, want.Deadline)
		}
	}
	if s.Due() != core.Never {
		t.Error("an empty queue is due")
	}
}

// A request that would wait for too long is refused at once, but only when the rate of the shard is known.
func TestHopelessRequestsAreRefusedAtOnce(t *testing.T) {
	s := newShard(MinRunning)
	s.fill(t, 1000)
	s.nextInterval(1, 0, MinRunning)
	if !s.Backlog(s.now).Accepts(0, 0, time.Second) {
		t.Error("a request is refused by the rate of a shard that has just been idle")
	}
	for range 10 {
		s.nextInterval(100, 0, MinRunning)
	}
	s.nextInterval(0, 0, MinRunning) // a pause does not count much; the queue takes about a second
	for timeout, want := range map[time.Duration]contract.Code{time.Second: contract.CodeOverloaded, 1500 * time.Millisecond: contract.CodeOK} {
		if accepts, got := s.Backlog(s.now).Accepts(0, 0, timeout), s.Add(s.now, s.put(timeout)); got != want || accepts != (want == contract.CodeOK) {
			t.Errorf("a request with a timeout of %v gets %v, and the backlog accepts it: %v; want %v", timeout, got, accepts, want)
		}
	}
	if s.Backlog(s.now).Accepts(0, 500, 1500*time.Millisecond) {
		t.Error("the requests that come first do not count")
	}
	q := s.put(2 * time.Second)
	q.BeginBy = s.now + 500*time.Millisecond
	if got := s.Add(s.now, q); got != contract.CodeTimeout {
		t.Errorf("a write that cannot begin in time gets %v", got)
	}
}

func TestWaitingRequestsAreBounded(t *testing.T) {
	s := newShard(MinRunning)
	s.fill(t, MaxWaiting)
	if s.Backlog(s.now).Accepts(0, 0, time.Minute) || s.Add(s.now, s.put(time.Minute)) != contract.CodeOverloaded {
		t.Error("more than MaxWaiting requests may wait")
	}
	if s.MayBegin(s.now, 0) {
		t.Error("a new request may pass those that wait")
	}
}

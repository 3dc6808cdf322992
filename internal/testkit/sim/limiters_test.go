package sim

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// The default is more than ten times the number of lives that a key may have. An hour of short windows takes minutes to simulate.
var limiterWindows = flag.Int("limiters.windows", 3600, "TestRateLimitersStayBounded ends after this many windows, or after an hour")

// rateLimiter is a client that counts in windows, through one running node after the other. Each of its increments
// begins a window, which makes the most lives.
type rateLimiter struct {
	w      *world
	key    kvstore.Key
	window time.Duration
	hits   bool // it uses Hit, and otherwise INCR with EXPIRE

	diedAt   time.Duration // when a node has lost power, or 0
	failures []string

	node, requests, windows int
	setsTTL                 bool // the request in flight is an EXPIRE
	lives, mostLives        int  // in any replica or hint, when it was last written
}

func (l *rateLimiter) send(u *types.Update, options clientop.Options) {
	p := l.w.nodes[l.node]
	options.WriteID = newWriteID(l.w.rng)
	l.requests++
	l.w.input(p, l.w.shardOf(p, l.key.Position()), &clientop.Request{
		To: l, Op: clientop.OpUpdate, Key: l.key, Update: u, Options: options, Arrived: l.w.mono(p), Deadline: l.w.mono(p) + l.w.plan.RequestTimeout,
	})
}

func (l *rateLimiter) windowEnd() int64 { return int64(l.w.wall(l.w.nodes[l.node]) + l.window) }

func (l *rateLimiter) count() {
	for l.node = (l.node + 1) % len(l.w.nodes); !l.w.nodes[l.node].up; {
		l.node = (l.node + 1) % len(l.w.nodes)
	}
	if l.hits {
		l.send(clientop.HitUpdate(1, l.windowEnd()), clientop.Options{FirstOwner: true})
	} else {
		l.send(&types.Update{Type: types.Value, Changes: []types.Change{{Action: types.Add, Number: 1}}}, clientop.Options{})
	}
}

// Take handles a result, and plans the next request.
func (l *rateLimiter) Take(r *clientop.Reply) clientop.Flusher {
	isFirst := !l.setsTTL && (r.Result.Number == 1 && !l.hits || r.Result.Found != nil && r.Result.Found.Type == types.None)

	// A hit that was forwarded to the dead node before anyone has noticed its death may have been counted, and is not repeated.
	wasForwarded := l.diedAt != 0 && l.w.now < l.diedAt+15*time.Second && r.Result.Outcome == clientop.Unknown
	if r.Result.Code != contract.CodeOK && !wasForwarded {
		l.failures = append(l.failures, fmt.Sprint(r.Result.Code, " ", r.Result.Outcome, " after ", l.w.now-l.diedAt))
	} else if isFirst {
		l.windows++
	}
	l.setsTTL = isFirst && !l.hits
	if l.setsTTL {
		l.w.queue.push(l.w.now, func() { l.send(types.ExpireUpdate(), clientop.Options{Expires: l.windowEnd()}) })
	} else {
		l.w.queue.push(l.w.now+l.window*11/10, l.count)
	}
	return nil
}

// observe measures the records of the key in every seventh window.
func (l *rateLimiter) observe(e event) {
	wr, ok := e.(written)
	if !ok || l.windows%7 != 0 || !wr.isClientKey() || wr.write.Delete || !slices.Equal(kvstore.ClientKey(wr.write.Key), l.key.Bytes()) {
		return
	}
	if set, _ := replica.StoredSet(wr.write.Value); set.HasLives() {
		l.lives = len(expiry.Of(set).Lives)
		l.mostLives = max(l.mostLives, l.lives)
	}
}

// runLimiter lets a rate limiter run in a cluster of four nodes. After a minute, the node with an index in the preference list
// of its key dies, unless that is negative. The other checkers do not run, because their history would be too long.
func runLimiter(t *testing.T, l *rateLimiter, dead int, length time.Duration) {
	t.Helper()
	plan := manualPlan(1, 4)
	plan.Latency, plan.Fsync, plan.RemovalInterval, plan.Partitions, plan.Rows = 500*time.Microsecond, time.Millisecond, time.Minute, 8, false
	s := stage{formCluster(plan, nil), t}
	l.w, l.key, s.w.checkers = s.w, kvstore.NewKey("limit"), []checker{l}
	s.run(time.Minute)
	l.count()
	s.run(time.Minute)
	if dead >= 0 {
		victim := peerIndex(s.Layout().AppendPreference(nil, s.Layout().At(l.key.Position()), -1)[dead])
		s.await("a request to another node", func() bool { return l.node != victim })
		s.cutPower(s.w.nodes[victim])
		l.diedAt = s.w.now
	}
	s.run(length)
	if len(s.Violations()) > 0 {
		t.Error(s.Violations())
	}
}

func TestRateLimitersStayBounded(t *testing.T) {
	long.Only(t)
	const healthy, firstOwner, fallback = -1, 0, 3
	const short = 100 * time.Millisecond
	for _, test := range []struct {
		window time.Duration
		hits   bool
		dead   int
	}{
		{time.Second, true, healthy},
		{time.Second, false, healthy},
		{short, true, healthy},
		{short, false, healthy},
		{time.Second, true, fallback},
		{time.Second, false, firstOwner},
		{short, true, firstOwner},
		{short, false, fallback},
	} {
		window := test.window
		length := min(time.Hour, time.Duration(*limiterWindows)*window)
		t.Run(fmt.Sprintf("window=%v/hits=%v/dead=%d", window, test.hits, test.dead), func(t *testing.T) {
			l := &rateLimiter{window: window, hits: test.hits}
			runLimiter(t, l, test.dead, length)
			t.Logf("%d requests in %d windows; at most %d lives, and %d at the end", l.requests, l.windows, l.mostLives, l.lives)
			limit := 20
			if test.dead >= 0 {
				limit += int(30 * time.Second / window) // the time to notice the death, and twice the clock error
			}
			if len(l.failures) > 0 || l.mostLives > limit || l.windows < int(length/window/2) {
				t.Errorf("the failures are %q, and the key had %d lives; want none, and at most %d lives", l.failures, l.mostLives, limit)
			}
		})
	}
}

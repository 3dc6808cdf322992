package redis

import (
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// slowDown halves the number of commands that the session runs at the same time. The caller holds t.mu.
func (t *session) slowDown() { t.window = max(minRunning, min(t.window, t.running)/2) }

// noteDelay slows a pipeline down if its request was slow. Otherwise a few pipelines would fill the queues of the shards, and
// clients that wait for each reply would be refused.
func (r *request) noteDelay() {
	t := r.call.session
	if r.call.pipelined && time.Since(r.since) > t.server.Limits.Timeout/slowShare {
		t.mu.Lock()
		t.slowDown()
		t.mu.Unlock()
	}
}

// repeat asks again later if an overloaded node has refused a command of a pipeline, and returns true. Clients of Redis
// send thousands of commands at once, and expect that the server reads them as fast as it can. So the session also
// limits how many run at the same time. A client that waits for each reply gets the error, because the node could not
// have answered it within its timeout.
func (r *request) repeat() bool {
	t := r.call.session
	t.mu.Lock()
	alone := !r.call.pipelined && r.call.keys == 1
	t.slowDown()
	again := !t.closed && !t.leaving && !alone && time.Since(r.since) < repeatFor
	t.mu.Unlock()
	if !again {
		return false
	}
	pause := min(firstPause<<min(r.refused, 10), lastPause)
	r.refused++
	time.AfterFunc(pause/2+rand.N(pause), func() {
		r.begin(&clientop.Request{
			Op: r.Op, Key: r.Key, Names: r.Names, Value: r.asked.value, Update: r.asked.update,
			Context: r.asked.context, HasContext: r.asked.hasContext, Options: r.asked.options,
			Counts: r.asked.counts, Restore: r.asked.restore,
		})
		t.server.Backend.Process()
	})
	return true
}

package redis

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/net/poll"
)

// The commands of a pipeline can wait for each other for any time. If their client has given up meanwhile, they could undo what it has
// written through a new connection. But a client such as nc closes its sending side and still waits for the replies. Only the first kind
// resets the connection when it gets a reply.

// resetTime is for how long a session waits for that reset.
const resetTime = 250 * time.Millisecond

// presence says what a session knows about a client whose commands have waited for long.
type presence uint8

const (
	clientConnected presence = iota
	clientInDoubt            // it has closed at least its sending side
	clientReads              // it has closed only that side
)

// doubtsClient reports whether the jobs that wait for their turn must not start, because their client may have gone.
func (t *session) doubtsClient() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	hasWaited := t.ready < len(t.queue) && time.Since(t.server.began)-t.queue[t.ready].observed.began > t.server.Limits.Timeout/2
	if t.presence == clientConnected && hasWaited && poll.IsClosedAndSilent(t.conn.Conn, 0) {
		t.presence = clientInDoubt
		if t.ready > 0 {
			t.queue[t.ready-1].last = true // the replies would otherwise wait for those of the later commands
		}
		go t.settleDoubt()
	}
	return t.presence == clientInDoubt
}

// settleDoubt sends the replies so far, and then lets the jobs go on, or ends the session with them.
func (t *session) settleDoubt() {
	t.sender.Flush()
	select {
	case <-time.After(resetTime):
	case <-t.ctx.Done():
	}
	if !poll.HasOnlyStoppedSending(t.conn.Conn) {
		t.close()
		return
	}
	t.mu.Lock()
	t.presence = clientReads
	t.mu.Unlock()
	t.pipeline.Resume()
}

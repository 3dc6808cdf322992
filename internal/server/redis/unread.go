package redis

import (
	"errors"
	"net"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/osutil/watchdog"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Many clients send a whole pipeline before they read its first reply. So the session goes on reading commands while replies
// wait, until these have its share of the memory. Then it waits for the client to read. If the client does not, both would
// wait for ever, so the pipeline ends with an error.

// errUnread ends such a pipeline. The connection must end too: later commands may depend on a SELECT or MULTI that was dropped.
var errUnread = errors.New("too many replies are waiting for this connection, so it is closed; this command and the later ones were not executed; " +
	"send shorter pipelines, or read replies while sending")

// admit waits until there is space for another command. An error ends the connection.
func (t *session) admit() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed && !t.isFull() {
		return nil
	}
	t.mu.Unlock()
	t.endBatch() // or the calls in the queue would wait for further ones
	t.beforeWait()
	t.mu.Lock()
	for t.waitedAt, t.stalled = time.Now(), false; !t.closed; {
		switch {
		case !t.isFull():
			return nil
		case t.stalled && t.holdsTooMuch():
			return errUnread
		case len(t.queue)-t.packed >= maxQueued && t.due(t.packed) > 0:
			t.pack()
		default:
			t.progress.Wait()
		}
	}
	return net.ErrClosed
}

// isFull reports whether the next command must wait. The caller holds t.mu.
func (t *session) isFull() bool {
	return t.running >= t.window || len(t.queue)-t.packed >= maxQueued || t.holdsTooMuch()
}

// holdsTooMuch reports whether the calls of the session have more than its share of the memory.
func (t *session) holdsTooMuch() bool {
	held := t.held.Load()
	return held > rules.SmallBytes && t.server.memory.IsShort(held)
}

// pausesJobs reports whether the jobs that wait for their turn must also wait until replies were sent. Their commands were admitted
// when the sizes of the earlier replies were not known, and would fail for lack of memory.
func (t *session) pausesJobs() bool {
	if !t.holdsTooMuch() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	sendsReplies := !t.closed && (t.writing || t.due(0) > 0)
	if sendsReplies {
		t.unpause = t.pipeline.Resume
	}
	return sendsReplies
}

// unlockAndResume unlocks t.mu, and lets paused jobs go on if they can.
func (t *session) unlockAndResume() {
	unpause := t.unpause
	t.unpause = nil
	t.mu.Unlock()
	if unpause != nil {
		unpause()
	}
}

// pack replaces the next calls that are due by one call with their encoded replies. These need far less memory than calls: five
// bytes for a SET. The caller holds t.mu, which is unlocked meanwhile.
func (t *session) pack() {
	from, to := t.packed, t.packed+t.due(t.packed)
	calls, packed := slices.Clone(t.queue[from:to]), &call{session: t, last: true}
	t.queue = slices.Replace(t.queue, from, to, packed)
	t.ready, t.packed = from, from+1
	t.mu.Unlock()

	var encoded writer
	writeReplies(&encoded, calls, false)
	replies := slices.Clone(encoded.b) // without spare capacity
	packed.reply = func(_ *call, w *writer) { w.b = append(w.b, replies...) }
	size := int64(callBytes + len(replies))
	packed.held.Store(size)
	t.held.Add(size)
	t.server.memory.Add(size) // the commands were executed, so it is too late to refuse them
	t.release(calls)

	t.mu.Lock()
	t.markDone(packed)
	t.slow = true
	t.mu.Unlock()
	t.sender.Flush()
	t.mu.Lock()
}

// noticeStall is called at intervals while the client reads nothing of the replies that are being sent. The time in which the
// session still read its commands does not count: otherwise a long pipeline would be cut off without its error.
func (t *session) noticeStall(_ watchdog.Step, lasted time.Duration) {
	t.mu.Lock()
	lasted = min(lasted, time.Since(t.waitedAt))
	t.stalled = lasted >= refuseAfter
	t.progress.Signal() // also because other sessions may have released memory
	t.unlockAndResume()
	if held := t.held.Load(); lasted >= rules.MaxStall && t.server.memory.IsShort(held) {
		rules.CloseStalled(carrier{t.conn, t}, held, t.server.Logger)
	}
}

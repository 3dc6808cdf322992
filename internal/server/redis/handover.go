package redis

import (
	"errors"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
)

// Clients such as go-redis close their connections as soon as they hear of a switch, and send each command without a reply to the new
// node. So a node that gives up its names by its own choice first hands its clients over:
//
//  1. It ignores new commands for data. They get no reply, so their clients can send them again.
//  2. It answers the commands that it has begun, and gives the clients time to read the replies.
//  3. It announces the switch, and gives the clients time to hear of it, also from other nodes.
//  4. It closes the remaining connections, and serves new ones. Those are from clients that know only this node, such as a load balancer.

const (
	// maxAnswerTime limits the wait for the commands that have begun. It is the default timeout of a command.
	maxAnswerTime = 2 * time.Second
	// answerCheck is the time between two looks at these commands.
	answerCheck = 5 * time.Millisecond
	// replyReadTime is the time for the clients to read the last replies. The announcement has another connection, and could overtake them.
	replyReadTime = 200 * time.Millisecond
	// switchTime is the time for the clients to follow the announcement.
	switchTime = 500 * time.Millisecond
)

// errIgnored says that a command is neither executed nor answered, because its connection will end.
var errIgnored = errors.New("the command is ignored")

// handOver takes the steps above. It returns after the announcement.
func (f *failover) handOver() {
	s := f.server
	f.handovers.Add(1)
	f.awaitAnswers()
	f.wait(replyReadTime)

	f.answered.Add(1)
	f.refresh()

	s.background.Go(func() {
		f.wait(switchTime)
		f.answered.Add(-1)
		f.handovers.Add(-1) // first, or a new connection could ignore a command and stay open
		for _, t := range s.open.List() {
			if !t.usesSentinel.Load() || t.isIgnoring() {
				t.leave()
			}
		}
	})
}

// awaitAnswers waits until each connection has sent the replies to the commands that it has begun, for up to maxAnswerTime.
func (f *failover) awaitAnswers() {
	deadline := time.Now().Add(maxAnswerTime)
	busy := f.server.open.List()
	for _, t := range busy {
		t.cancelBlocked()
	}
	for time.Now().Before(deadline) {
		busy = slices.DeleteFunc(busy, func(t *session) bool {
			t.mu.Lock()
			defer t.mu.Unlock()
			return t.closed || t.isIdle()
		})
		if len(busy) == 0 || !f.wait(answerCheck) {
			return
		}
	}
}

// wait waits for some time. It returns false at once when the server is closed.
func (f *failover) wait(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-f.server.stopped:
		return false
	}
}

// usesData reports whether the call reads or changes keys, or publishes. A client that only asks Sentinel sends no such command.
func (c *call) usesData() bool {
	return c.keys > 0 || c.writes || c.command != nil && c.command.Has(commands.Commits)
}

// ignores reports whether a call must not begin. The caller holds t.mu.
func (t *session) ignores(c *call) bool {
	switch {
	case t.ignoring: // its reply would be taken for that of the first ignored command
	case t.inPipeline: // a client that lacks one reply sends the whole pipeline again
	default:
		t.ignoring = t.leaving || t.server.failover.handovers.Load() > 0 && c.usesData()
	}
	return t.ignoring
}

func (t *session) isIgnoring() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ignoring
}

// isIdle reports whether all commands that have begun are answered. The caller holds t.mu.
func (t *session) isIdle() bool { return len(t.queue) == 0 && !t.writing && !t.inPipeline }

// leave begins no further command, and ends the connection when it is idle. The client connects to another node.
func (t *session) leave() {
	t.mu.Lock()
	t.leaving = true
	idle := t.isIdle()
	t.mu.Unlock()
	if idle {
		t.hangUp()
	}
	t.cancelBlocked()
}

// hangUp ends the connection after its last reply. The client may be sending its next command, and a closed socket would answer that with
// a reset, which can destroy the reply.
func (t *session) hangUp() {
	switch {
	case t.hungUp.Swap(true):
	case t.linger():
		time.AfterFunc(lingerFor, func() { _ = t.conn.Close() }) // a poller does not notice the deadline
	default:
		_ = t.conn.Close()
	}
}

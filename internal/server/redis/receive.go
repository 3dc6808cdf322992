package redis

import (
	"errors"
	"time"
)

// One goroutine at a time reads the commands of a connection. On Linux that is a poller, which reads many
// connections, and calls Process once for all of them. On other systems, each connection has its own goroutine.
// Before the goroutine waits for anything, it must call beforeWait. If it is delayed without knowing that before, as by the
// disk in Process, the poller goes on without it.

// errQuit ends a session after QUIT.
var errQuit = errors.New("the client has quit")

// resume reads a connection that has rested.
func (t *session) resume() { t.receive(t.in.fillOnce(t.server.buffers.get(), t.conn.ReadNow)) }

// receive executes commands until the connection rests or ends. err is that of the latest read.
func (t *session) receive(err error) {
	for err == nil {
		if t.in.isEmpty() && t.polled != nil && t.conn.HasBuffered() {
			t.server.buffers.put(t.in.release())
			err = t.in.fillOnce(t.server.buffers.get(), t.conn.ReadNow)
			continue
		}
		if t.in.isEmpty() && t.rest() {
			return
		}
		err = t.receiveCommand()
	}
	t.beforeWait()
	t.hasEnded.Store(true)
	t.cancelBlocked()
	t.in.release()
	t.endSubscriptions()
	t.logEnd(err)
	t.finish(err)
	t.end()
}

// receiveCommand reads and starts one command. An error ends the connection.
func (t *session) receiveCommand() error {
	args, err := t.in.next()
	t.hurry(false)
	skipped, isSkipped := errors.AsType[skippedError](err)
	if !isSkipped && len(args) == 0 {
		return err
	}
	if err := t.admit(); err != nil {
		return err
	}
	if isSkipped {
		t.countSkipped(skipped)
		t.transaction.abort()
		t.reply(skipped.Error())
		return nil
	}
	return t.execute(args)
}

// hurry limits the time for the next read to silentFor, or removes the limit. Otherwise a client that stops within a large
// command would keep its memory for ever.
func (t *session) hurry(yes bool) {
	switch {
	case yes:
		_ = t.conn.SetReadDeadline(time.Now().Add(silentFor)) // fails only if the read will
	case t.hurried:
		_ = t.conn.SetReadDeadline(time.Time{})
	}
	t.hurried = yes
}

// rest leaves the connection to its poller until more data arrives. If it returns true, another goroutine may use the session.
func (t *session) rest() bool {
	if t.polled == nil {
		return false
	}
	t.runJobs()
	t.endBatch()
	if !t.polled.IsShared() {
		t.server.Backend.Process()
	}
	t.server.buffers.put(t.in.release())
	return t.polled.Rest()
}

// beforeRead is called before the reader waits for data.
func (t *session) beforeRead() {
	t.endBatch()
	t.beforeWait()
	t.hurry(t.in.held > 0)
}

// beforeWait executes the requests that were started, and lets another goroutine read the other connections.
func (t *session) beforeWait() {
	t.runJobs()
	t.polled.Detach()
	t.server.Backend.Process()
}

// waitWhile waits until blocked returns false. The caller holds t.mu, which is unlocked meanwhile.
func (t *session) waitWhile(blocked func() bool) {
	if !blocked() {
		return
	}
	t.mu.Unlock()
	t.beforeWait()
	t.mu.Lock()
	for blocked() {
		t.progress.Wait()
	}
}

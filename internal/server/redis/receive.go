package redis

import (
	"errors"
	"net"
)

// One goroutine at a time reads the commands of a connection. With plain TCP on Linux that is a poller, which reads many
// connections, and calls Process once for all of them. With TLS and on other systems, each connection has its own goroutine.
// Before the goroutine waits for anything, it must call beforeWait. If it is delayed without knowing that before, as by the
// disk in Process, the poller goes on without it after pollerPatience.

// errQuit ends a session after QUIT.
var errQuit = errors.New("the client has quit")

// startPolling lets a poller read the connection, if that is possible.
func (t *session) startPolling() {
	conn, ok := t.conn.Conn.(interface{ OnClose(func()) })
	socket := t.conn.Socket()
	if !ok || socket == nil {
		return
	}
	if t.polled = t.server.pollers.Watch(socket, t.resume); t.polled != nil {
		conn.OnClose(t.polled.Closed)
	}
}

// resume reads a connection that has rested.
func (t *session) resume() { t.receive(t.in.fillOnce(t.server.buffers.get(), t.conn.ReadNow)) }

// receive executes commands until the connection rests or ends. err is that of the latest read.
func (t *session) receive(err error) {
	for err == nil {
		if t.in.isEmpty() && t.rest() {
			return
		}
		err = t.receiveCommand()
	}
	t.beforeWait()
	t.logEnd(err)
	t.finish(err)
	t.end()
}

// receiveCommand reads and starts one command. An error ends the connection.
func (t *session) receiveCommand() error {
	args, err := t.in.next()
	if skipped, ok := errors.AsType[skippedError](err); ok {
		t.transaction.abort()
		t.reply("ERR " + skipped.Error())
		return nil
	}
	switch {
	case err != nil || len(args) == 0:
		return err
	case !t.admit():
		return net.ErrClosed
	}
	return t.execute(args)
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

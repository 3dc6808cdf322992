package redis

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/poll"
	"github.com/dynamo-kv/dynamo/internal/osutil/watchdog"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/runner"
)

// lingerFor limits the time for which a connection stays open after its last reply, so that the client can read it.
const lingerFor = 500 * time.Millisecond

// session serves the commands of one connection. One goroutine at a time reads and starts commands: see receive.go. The
// goroutine that completes a command sends the reply: see frame.Sender.
type session struct {
	server   *Server
	ctx      context.Context //nolint:containedctx // for traces and lists; ends with the connection
	cancel   context.CancelFunc
	ended    func() // tells the listener's server that the session has ended
	conn     *frame.Conn
	sender   *frame.Sender
	pipeline *runner.Pipeline // orders the commands
	id       int64
	began    time.Time
	held     atomic.Int64   // bytes reserved for all calls
	lists    sync.WaitGroup // goroutines that list keys

	atSentinelPort bool // see Server.ServeSentinel

	abandoned atomic.Bool // the connection was found closed after a pause of the node
	hungUp    atomic.Bool // see hangUp
	hasEnded  atomic.Bool // nothing is read or sent any more

	rights        atomic.Pointer[subscriberRights] // set before the first subscription
	usesSentinel  atomic.Bool                      // the client has asked Sentinel here, or has subscribed to its events
	namedSentinel atomic.Bool                      // the connection is atSentinelPort, or had sentinelClientName at the first of its present subscriptions

	input

	// Only the sender uses these fields.
	out     writer
	sending []*call
	// sentPart says that the latest replies were not the last ones of their pipeline.
	sentPart bool

	mu         sync.Mutex // guards the fields below, and some of call
	progress   *sync.Cond // signals that a call was completed or sent, or that the session was closed
	queue      []*call    // whose replies the sender has not taken, in the order of their commands
	ready      int        // the number of calls at the front of queue that are done
	packed     int        // the number of calls at the front of queue that pack has made
	writing    bool       // the sender has replies that are not sent yet
	waitedAt   time.Time  // when admit has last begun to wait
	stalled    bool       // since then, the client has read nothing for refuseAfter
	unpause    func()     // set while the pipeline waits until replies were sent; see pausesJobs
	running    int        // calls that are not done
	window     int        // limit for running; see request.repeat
	slow       bool       // writing or logging a reply would block the goroutine that sends it
	closed     bool       // nothing will be sent any more
	leaving    bool       // the connection begins no command, and ends as soon as it is idle
	ignoring   bool       // a command was ignored, so all later ones are too; see handover.go
	inPipeline bool       // a command for data has begun, and the commands that have arrived with it have not
	from       net.Addr   // address of the client; nil if connections is not informed
	name       string     // that the client has chosen
	user       string     // the name that the client has sent
	library    [2]string  // name and version of the client's library
	written    written    // what WAIT knows
	recent     recentWrites
	presence   presence
	blocked    *blockedCall // nil unless a blocking command runs
}

// input is the part of a session that only the goroutine that reads commands uses.
type input struct {
	in      reader
	polled  *poll.Watch    // nil if the connection always has a goroutine of its own
	access  *users.Session // says what the client may do
	client  observedClient
	fresh   bool            // calls were added since the last endBatch
	started int             // keys of commands since execute has called Process
	ends    error           // why the connection ends after the present command, or nil
	jobs    []*schedule.Job // for guarded keys, until the goroutine waits or the connection rests
	hurried bool            // the connection has a read deadline, because a large command is arriving
	silence silence
	listed  *time.Timer // see noteListing; nil unless the latest commands were SENTINEL
	// subscribed is true if the client was last told that it has subscriptions.
	subscribed bool
	// lacksDatabase0 is true while the node does not know what database 0 means.
	lacksDatabase0 bool
	// database0 is the meaning of database 0 for the present command. A change needs session.mu.
	database0 decision.Meaning
	// Changes of the next two need session.mu, because other connections read them for CLIENT LIST.
	selected    kvstore.DatabaseNumber // the client's number for its database
	resp        int                    // version of the protocol
	transaction *transaction           // from MULTI until EXEC or DISCARD; otherwise nil
	watch       *watch                 // from WATCH until the transaction ends; otherwise nil
}

// serve serves the commands of one connection, and calls ended at its end. It may return before that.
func (s *Server) serve(conn net.Conn, ended func()) { s.serveAt(false, conn, ended) }

func (s *Server) serveAt(sentinelPort bool, conn net.Conn, ended func()) {
	t := &session{server: s, ended: ended, conn: frame.NewUnframed(conn), resp: 2, id: s.lastID.Add(1), began: time.Now(), window: maxRunning}
	t.atSentinelPort = sentinelPort
	t.usesSentinel.Store(sentinelPort)
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.progress = sync.NewCond(&t.mu)
	t.pipeline = s.Runner.NewPipeline(func() bool { return t.pausesJobs() || t.doubtsClient() })
	t.conn.Writes = watchdog.New(rules.StallInterval, t.noticeStall)
	t.sender = frame.NewSender(carrier{t.conn, t}, t)
	t.access = s.Users.Session(users.Client{Certificate: users.NameOf(conn), Addr: conn.RemoteAddr().String()})
	t.in = reader{from: t.conn.Source(), before: t.beforeRead, memory: s.arriving, maxValue: s.Limits.MaxValueBytes}
	t.in.stranger = t.isStranger()
	t.followDatabase0() // the first command may be refused for its size, before execute sees it
	if s.Connections != nil {
		t.from = conn.RemoteAddr()
		s.Connections.EndRequest(t.from) // the listener has counted a request
	}
	if !s.open.Add(t) {
		t.end()
		return
	}
	t.polled = t.conn.Poll(s.Pollers, t.resume)
	t.receive(t.in.fill(1)) // the listener has read the first bytes, so no poller would report them
}

// carrier tells the session when the sender closes the connection.
type carrier struct {
	*frame.Conn
	session *session
}

// Close implements frame.Carrier.
func (c carrier) Close() error {
	c.session.close()
	return c.Conn.Close()
}

// reply answers a command that was not executed with an error.
func (t *session) reply(line string) {
	c := &call{session: t, resp: t.resp, database: t.database()}
	c.fail(line)
	c.running.Store(1)
	if t.enqueue(c) == nil {
		c.end()
	}
}

// enqueue adds a call. It first waits for earlier ones that must end before. It returns errIgnored, or net.ErrClosed if the
// connection has ended.
func (t *session) enqueue(c *call) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.awaitUnblocked()
	if t.ignores(c) {
		return errIgnored
	}
	t.inPipeline = t.inPipeline || c.usesData() // before the wait, in which the queue may become empty
	if !t.awaitTurn(c) {
		return net.ErrClosed
	}
	t.inPipeline = t.inPipeline && !t.in.isEmpty()
	c.silent = t.silence.next()
	t.beginObserving(c)
	t.queue = append(t.queue, c)
	t.fresh = true
	if t.running++; t.running == 1 && t.from != nil {
		t.server.Connections.BeginRequest(t.from)
	}
	return nil
}

// endBatch sends the replies to the commands that have arrived so far, as soon as they are complete.
func (t *session) endBatch() {
	if !t.fresh {
		return
	}
	t.fresh = false
	t.mu.Lock()
	if n := len(t.queue); n > 0 {
		t.queue[n-1].last = true
	}
	t.mu.Unlock()
	t.sender.Flush()
}

// complete marks a call as done. The caller must flush the session.
func (t *session) complete(c *call) {
	t.mu.Lock()
	t.pipeline.End(c.scope())
	t.markDone(c)
	t.window = min(t.window+1, maxRunning)
	t.slow = t.slow || c.failed || c.observed.logged || c.held.Load() > maxPrompt
	if t.running--; t.running == 0 && t.from != nil && !t.closed {
		t.server.Connections.EndRequest(t.from)
	}
	t.progress.Signal()
	t.mu.Unlock()
}

// markDone lets the sender have a call. The caller holds t.mu.
func (t *session) markDone(c *call) {
	c.done = true
	for t.ready < len(t.queue) && t.queue[t.ready].done {
		t.ready++
	}
}

// Flush implements clientop.Flusher. It sends the replies that are due.
func (t *session) Flush() { t.sender.Flush() }

// Next implements frame.Source. It writes the next replies.
func (t *session) Next(_ func(size int) []byte, prompt bool) frame.Waiting {
	t.mu.Lock()
	n := t.due(0)
	switch {
	case n == 0:
		t.mu.Unlock()
		return frame.Nothing
	case prompt && t.slow:
		t.mu.Unlock()
		return frame.Later
	}
	t.sending = append(t.sending[:0], t.queue[:n]...)
	if t.queue = slices.Delete(t.queue, 0, n); len(t.queue) == 0 {
		t.slow = false
	}
	endsPipeline := t.sending[n-1].last
	if endsPipeline && !t.sentPart && t.packed == 0 {
		useLoading(t.sending)
	}
	t.sentPart = !endsPipeline
	t.ready, t.packed, t.writing = t.ready-n, max(0, t.packed-n), true
	t.mu.Unlock()
	t.out.b = t.out.b[:0]
	writeReplies(&t.out, t.sending, prompt)
	t.conn.Use(t.out.b)
	return frame.Written
}

// writeReplies writes the replies of calls. It also logs their failures, unless the caller must not be delayed.
func writeReplies(w *writer, calls []*call, prompt bool) {
	for _, c := range calls {
		if !prompt {
			c.log()
		}
		if !c.silent {
			c.answer(w)
		}
	}
}

// due returns the number of calls, from a position in the queue on, whose replies are to be sent now. Replies to commands that
// have arrived together leave together, unless they are many. The caller holds t.mu.
func (t *session) due(from int) int {
	size := int64(0)
	n := 0
	for i, c := range t.queue[from:t.ready] {
		size += c.held.Load()
		if c.last || i+1 >= maxReplies || size >= maxReplyBytes {
			n = i + 1
		}
		if i+1 >= maxReplies || size >= maxReplyBytes {
			break
		}
	}
	return n
}

// Sent implements frame.Source. It releases the memory of the calls in the latest message.
func (t *session) Sent() {
	t.release(t.sending)
	clear(t.sending)
	t.sending = t.sending[:0]
	if cap(t.out.b) > keepBytes {
		t.out.b = nil
	}
	t.mu.Lock()
	t.writing, t.stalled = false, false
	t.progress.Signal()
	ends := t.leaving && t.isIdle()
	t.unlockAndResume()
	if ends {
		t.hangUp()
	}
}

// release releases the memory of calls.
func (t *session) release(calls []*call) {
	held := int64(0)
	for _, c := range calls {
		held += c.held.Load()
	}
	t.held.Add(-held)
	t.server.memory.Release(held)
}

// finish sends what is left after the last command, and the error because of which there are no more. Meanwhile it drops what
// the client still sends. Such a client may read nothing before it has sent everything, and may lose the last reply if the
// connection is closed with unread data.
func (t *session) finish(err error) {
	switch fault, isFault := errors.AsType[protocolError](err); {
	case isFault:
		t.reply("ERR Protocol error: " + fault.Error())
	case errors.Is(err, errUnread):
		t.reply("ERR " + err.Error())
	case !errors.Is(err, errQuit) && !errors.Is(err, io.EOF):
		return
	}
	t.endBatch()
	var dropping sync.WaitGroup
	dropping.Go(func() { _, _ = io.CopyN(io.Discard, t.conn.Source(), maxSkippedBytes) }) // ends with an error
	t.mu.Lock()
	t.waitWhile(func() bool { return !t.closed && (len(t.queue) > 0 || t.writing) })
	t.mu.Unlock()
	if !t.linger() {
		_ = t.conn.Close()
	}
	dropping.Wait()
}

// linger ends the connection in one direction, and lets reads end after lingerFor. It reports whether that was possible.
func (t *session) linger() bool {
	conn := t.conn.Conn
	if outer, ok := conn.(interface{ NetConn() net.Conn }); ok { // that of the listener
		conn = outer.NetConn()
	}
	half, ok := conn.(interface{ CloseWrite() error })
	return ok && half.CloseWrite() == nil && t.conn.SetReadDeadline(time.Now().Add(lingerFor)) == nil
}

// close ends the session, because nothing can be sent any more.
func (t *session) close() {
	t.mu.Lock()
	if !t.closed && t.running > 0 && t.from != nil {
		t.server.Connections.EndRequest(t.from) // the client no longer waits for the running requests
	}
	t.closed = true
	t.hasEnded.Store(true)
	if t.blocked != nil {
		go t.cancelBlocked() // its end would use the sender, which may be the caller
	}
	t.progress.Broadcast()
	t.unlockAndResume()
}

// end closes the connection and releases everything.
func (t *session) end() {
	defer t.ended()
	t.polled.End()
	t.endTransaction()
	t.cancelListing()
	t.server.open.Remove(t)
	_ = t.conn.Close()
	t.cancel()
	t.close()
	t.pipeline.Abandon()
	t.lists.Wait()
	t.sender.End()
	t.mu.Lock()
	t.waitWhile(func() bool { return t.running > 0 }) // the runtime answers every request
	t.release(t.queue)
	t.queue, t.ready = nil, 0
	t.mu.Unlock()
}

// logEnd logs why the connection has ended.
func (t *session) logEnd(err error) {
	if !errors.Is(err, io.EOF) && !errors.Is(err, errQuit) {
		t.server.Logger.Debug("client connection ended", slog.String("from", t.conn.RemoteAddr().String()), slog.Any("error", err))
	}
}

// silence says which replies the client does not want. See CLIENT REPLY.
type silence uint8

const (
	speaks    silence = iota
	skipsNext         // the next reply
	isOff
)

// next reports whether the next call is silent.
func (s *silence) next() bool {
	silent := *s != speaks
	if *s == skipsNext {
		*s = speaks
	}
	return silent
}

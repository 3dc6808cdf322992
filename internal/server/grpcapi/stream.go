package grpcapi

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// call is a request of a session, until its reply is in a message.
type call struct {
	request clientop.Request
	requestInfo
	session *session
	id      uint64
	held    int64 // bytes reserved from the memory of the service
	result  clientop.Result
	page    *dynamov1.Reply // has the result of a request for keys or rows
	wait    *dynamov1.Wait  // of a get; nil: it does not wait
	fields  fieldsWanted
	present bool      // the failure of a guarded write may have the value of the key
	counts  bool      // the client has asked for contexts with counts
	failure *failure  // set instead of result if the request failed
	begun   top.Begun // of a request that was passed to Enqueue

	// Only watches and gets that wait have these fields.
	waiter      *rules.Waiter // has their memory, in place of held
	waiterBytes int64         // size of the reply
	cancel      context.CancelFunc
}

// rejection is a request that was refused on arrival because of overload. It has no call.
type rejection struct {
	id uint64
	op clientop.Op
}

// session serves the requests of one stream or connection. Its goroutine receives requests.
// The goroutine that completes a request sends the reply. See frame.Sender.
type session struct {
	service  *Service
	ctx      context.Context //nolint:containedctx // for logs; ends with the connection
	maxReply int64           // largest reply to a read, in bytes
	access   *users.Session  // says what the client may do; only the receiving goroutine uses it
	client   *top.Sender     // for whom requests count; only the receiving goroutine uses it
	origin   clientop.Origin
	socket   net.Conn // if the session reads it itself; nil with gRPC, which reads ahead
	sender   *frame.Sender
	answered chan struct{}  // capacity 1; signals that running has decreased
	held     atomic.Int64   // bytes reserved for all calls of the session
	lists    sync.WaitGroup // goroutines that read pages, wait, or execute a clientop.Increment
	ranges   atomic.Int32   // see maxRanges
	enqueued atomic.Int32   // requests that the backend has not answered; see maxRunning

	releaseCopy atomic.Pointer[func()] // for the message that is being sent; see reserveCopy

	// Only the sender uses these fields. calls and nextRejections are still to be encoded.
	// sending and sendingRejections are in the message that is being sent.
	encoder           encoder
	callMemory        []*call // memory of calls
	calls             []*call
	rejectionMemory   []rejection // memory of nextRejections
	nextRejections    []rejection
	sending           []*call
	sendingRejections int

	mu         sync.Mutex  // guards the fields below
	finished   []*call     // completed calls without a reply
	rejections []rejection // rejected requests without a reply
	slow       bool        // encoding or logging one of finished would block the goroutine that sends it
	messageDue bool        // send a message even if there are no replies
	stopDue    bool        // the next message tells the client that the node is stopping
	running    int         // requests whose reply is not in a message yet
	closed     bool        // nothing will be sent any more
	from       net.Addr    // address of the client; nil if connections is not informed

	waiting int              // those of running that watch or wait
	waiters map[uint64]*call // these calls, by their IDs
}

// carrier receives messages of requests from a client and sends messages of replies.
type carrier interface {
	frame.Carrier
	// Next returns the next message, which is valid until the next call.
	Next() ([]byte, error)
	// More reports whether Next returns at once.
	More() bool
}

func (s *Service) newSession(ctx context.Context, maxReply int64, over carrier, access *users.Session) *session {
	t := &session{service: s, ctx: ctx, maxReply: maxReply, access: access, answered: make(chan struct{}, 1), encoder: encoder{overloaded: s.overloaded}}
	t.waiters = map[uint64]*call{}
	t.origin = rules.OriginOf(ctx)
	t.nameClient(ctx)
	t.sender = frame.NewSender(over, t)
	return t
}

// Stream serves a stream of requests.
func (s *Service) Stream(stream grpc.BidiStreamingServer[dynamov1.Requests, dynamov1.Replies]) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	limited := &limitedStream{ServerStream: stream, arriving: s.arriving, service: s, conn: connOf(ctx)}
	defer limited.release()
	over := frame.NewStreamed(limited, cancel)
	t := s.newSession(ctx, maxReply(ctx), over, s.sessionOf(ctx))
	if limited.conn != nil { // nothing else ends a send that waits
		over.Writes = t.watchWrites(limited.conn, &limited.arrival)
	}
	from := s.markBusy(ctx)
	s.markIdle(from) // from now on running decides whether the connection has a request
	t.from = from
	err := t.receiveAhead(ctx, over)
	if errors.Is(err, io.EOF) {
		err = nil
		t.awaitAll(ctx)
	}
	cancel()
	t.end()
	return err
}

// receiveAhead is receive with another goroutine that executes the requests. gRPC does not say whether further messages have
// arrived. If the requests of each message were executed before the next one is read, an overloaded node would leave the others
// in the stream, where no timeout runs. It would refuse none, and answer all too late.
func (t *session) receiveAhead(ctx context.Context, over carrier) error {
	queued := make(chan struct{}, 1)
	var executing sync.WaitGroup
	executing.Go(func() {
		for range queued {
			t.service.Backend.Process()
		}
	})
	defer executing.Wait()
	defer close(queued)
	return t.receive(ctx, over, func() { signal(queued) })
}

// receive starts requests until the client closes the connection or it fails. It calls process when it has queued all that have arrived.
func (t *session) receive(ctx context.Context, over carrier, process func()) error {
	var d decoder
	for {
		message, err := over.Next()
		if err != nil {
			return err
		}
		err = t.acceptAll(ctx, &d, message)
		if err != nil || !over.More() {
			process()
		}
		if err != nil {
			return err
		}
	}
}

// awaitAll waits until all requests are answered or the stream has ended.
func (t *session) awaitAll(ctx context.Context) {
	for {
		t.mu.Lock()
		running := t.running
		t.mu.Unlock()
		if running == 0 {
			return
		}
		select {
		case <-t.answered:
		case <-ctx.Done():
			return
		}
	}
}

// acceptAll starts the requests of one message.
func (t *session) acceptAll(ctx context.Context, d *decoder, message []byte) error {
	defer d.clear()
	requests, err := d.decode(message)
	if err != nil {
		return status.Errorf(codes.InvalidArgument, "the message is malformed: %v", err)
	}
	if d.authorization != "" {
		t.access.Identify(d.authorization)
		d.authorization = "" // it may be large
		t.nameClient(ctx)
	}
	if len(d.cancelled) > 0 {
		t.cancel(d.cancelled)
	}
	if len(requests) == 0 {
		t.requireMessage()
	}
	for _, r := range requests {
		if !t.admit(ctx) {
			return status.FromContextError(ctx.Err()).Err()
		}
		t.accept(ctx, r)
	}
	t.sender.Flush() // sends the replies to rejected requests
	return nil
}

// requireMessage makes the session send a message even if there are no replies. It answers
// a ping, which is a message without requests.
func (t *session) requireMessage() {
	t.mu.Lock()
	t.messageDue = true
	t.mu.Unlock()
}

// admit waits until fewer than maxRunning requests are running, and counts one more. It
// returns false if the stream has ended.
func (t *session) admit(ctx context.Context) bool {
	for {
		t.mu.Lock()
		ok := t.running-t.waiting-int(t.enqueued.Load()) < maxRunning
		if ok {
			t.count(1)
		}
		t.mu.Unlock()
		if ok {
			return true
		}
		t.service.Backend.Process() // or the requests that have just begun would never end
		select {
		case <-t.answered:
		case <-ctx.Done():
			return false
		}
	}
}

// count adds change to running. The caller holds t.mu.
func (t *session) count(change int) {
	before := t.running
	t.running += change
	switch {
	case t.from == nil || (before == 0) == (t.running == 0):
	case before == 0:
		t.service.Connections.BeginRequest(t.from)
	default:
		t.service.Connections.EndRequest(t.from)
	}
}

// accept checks and starts one request. It keeps nothing that the decoder reuses.
func (t *session) accept(ctx context.Context, r *dynamov1.Request) {
	switch op := r.Op.(type) {
	case *dynamov1.Request_Keys:
		query, err := t.service.parseKeys(op.Keys)
		t.acceptKeys(contextFor(ctx, r), r, query, err)
	case *dynamov1.Request_Collections:
		query, err := t.service.parseCollections(op.Collections)
		t.acceptKeys(contextFor(ctx, r), r, query, err)
	case *dynamov1.Request_Count:
		t.acceptRows(ctx, r, clientop.OpCount, op.Count.GetCollection())
	case *dynamov1.Request_GuardedKeys:
		query, err := t.service.parseGuardedKeys(op.GuardedKeys)
		t.acceptKeys(contextFor(ctx, r), r, query, err)
	case *dynamov1.Request_Range:
		t.acceptRows(contextFor(ctx, r), r, clientop.OpRange, op.Range.GetCollection())
	case *dynamov1.Request_Watch:
		t.acceptRows(contextFor(ctx, r), r, clientop.OpWatch, op.Watch.GetCollection())
	default:
		t.acceptSingle(ctx, r)
	}
}

// acceptSingle is accept for a request for one key or row.
func (t *session) acceptSingle(ctx context.Context, r *dynamov1.Request) {
	var q clientop.Request
	timeout, err := t.service.read(&q, r)
	if err == nil && t.access != nil {
		err = checkRequest(ctx, t.access, &q)
	}
	code := contract.CodeOK
	if err == nil {
		q.Connection, q.Origin = t.client.Connection(), t.origin
		t.service.LatestStandstill.Stamp(t.socket, &q)
		code = t.service.Backend.Refuses(q.Connection, q.Op, q.Key, timeout)
	}
	if code == contract.CodeOverloaded {
		t.reject(r.Id, q.Op)
		return
	}
	c := &call{session: t, id: r.Id, request: q, requestInfo: infoOf(r.RequestId), wait: waitOf(r), counts: r.Counts}
	c.request.Value, c.request.Update, c.request.Guarded = nil, nil, nil // until their memory is reserved
	if op, ok := r.Op.(*dynamov1.Request_Fields); ok {
		c.fields = wantedBy(op.Fields)
	}
	switch {
	case err != nil:
		c.refuse(refusal(q.Op, err))
	case code != contract.CodeOK:
		c.refuse(failed(q.Op, clientop.NotExecuted(code)))
	case t.service.isStopping():
		c.refuse(failed(q.Op, clientop.NotExecuted(contract.CodeStopped)))
	case c.wait == nil && !c.reserve(callBytes+sizeOf(&q)):
		c.refuse(failed(q.Op, overloaded()))
	default:
		c.request.Value, c.request.Update, c.request.Guarded = q.Value, q.Update, q.Guarded
		c.present = q.Op == clientop.OpGuardedWrite && t.returnsPresent(ctx, r, &q)
		t.service.startTrace(ctx, &c.requestInfo, &c.request, r.Traceparent)
		switch {
		case c.wait != nil:
			t.acceptWait(ctx, c, timeout, r.Timeout != 0)
		case q.Increment != nil:
			t.startIncrement(ctx, c, timeout)
		default:
			t.enqueued.Add(1)
			c.begun = top.Begin(t.client, &c.request)
			t.service.Backend.Enqueue(&c.request, timeout, c)
		}
	}
}

// reserve reserves memory for the call and reports whether there was enough.
func (c *call) reserve(n int64) bool {
	if c.waiter != nil {
		c.waiterBytes += n
		return c.waiter.Shares() || c.waiter.Reserve(n)
	}
	if !c.session.service.memory.Grow(c.session.held.Load(), c.held, n) {
		return false
	}
	c.session.held.Add(n)
	c.held += n
	return true
}

// read parses a request and returns its timeout.
func (s *Service) read(q *clientop.Request, r *dynamov1.Request) (time.Duration, error) {
	if err := s.parse(q, r); err != nil {
		return 0, err
	}
	if err := checkWait(waitOf(r)); err != nil {
		return 0, err
	}
	if r.Repeat < 0 || r.Repeat > dynamov1.RepeatKind_REPEAT_KIND_NAMED {
		return 0, rules.Invalidf("repeat is %d; it must be between 0 and %d", r.Repeat, dynamov1.RepeatKind_REPEAT_KIND_NAMED)
	}
	if !q.Options.WriteID.IsZero() {
		q.Options.Repeat = clientop.Repeat(r.Repeat) // the numbers are the same
	}
	if err := parseAttempt(q, r); err != nil {
		return 0, err
	}
	q.BeginBy = time.Duration(r.BeginBy)
	q.WithCounts = r.Counts
	return s.timeoutOf(q, r.Timeout)
}

func (s *Service) parse(q *clientop.Request, r *dynamov1.Request) error {
	switch op := r.Op.(type) {
	case *dynamov1.Request_Get:
		return s.parseGet(q, op.Get)
	case *dynamov1.Request_Put:
		return s.parsePut(q, op.Put)
	case *dynamov1.Request_EndingPut:
		return s.parsePut(q, op.EndingPut)
	case *dynamov1.Request_Delete:
		return s.parseDelete(q, op.Delete)
	case *dynamov1.Request_Fields:
		return s.parseFields(q, op.Fields)
	case *dynamov1.Request_Update:
		return s.parseUpdate(q, op.Update)
	case *dynamov1.Request_EndingUpdate:
		return s.parseUpdate(q, op.EndingUpdate)
	case *dynamov1.Request_GetExpiry:
		return s.parseGetExpiry(q, op.GetExpiry)
	case *dynamov1.Request_SetExpiry:
		return s.parseSetExpiry(q, op.SetExpiry)
	case *dynamov1.Request_Row:
		return s.parseRow(q, op.Row, r)
	case *dynamov1.Request_GuardedGet:
		return parseGuardedKey(q, clientop.OpGuardedGet, op.GuardedGet)
	case *dynamov1.Request_GuardedPut:
		return s.parseGuardedPut(q, op.GuardedPut)
	case *dynamov1.Request_GuardedDelete:
		return parseGuardedWrite(q, op.GuardedDelete)
	case *dynamov1.Request_GuardedAdd:
		return parseGuardedAdd(q, op.GuardedAdd)
	case *dynamov1.Request_Hit:
		return s.parseHit(q, op.Hit)
	}
	q.Op = clientop.OpGet // so that the failure has no outcome of a write
	return rules.Invalidf("the request has no known operation; it must have get, put, delete, keys, fields, update, or one for expiries, rows or guarded keys")
}

// Take implements clientop.ResultReceiver. It gets the result of the call.
func (c *call) Take(reply *clientop.Reply) clientop.Flusher {
	c.session.enqueued.Add(-1)
	c.session.service.Top.End(&c.begun, &reply.Result)
	return c.complete(reply.Result)
}

// complete completes the call with a result.
func (c *call) complete(result clientop.Result) clientop.Flusher {
	q := &c.request
	r := rules.AsValue(q, result)
	r.Code = rules.ClientCode(q, &r)
	if !c.counts { // Backend.Do, which executes gets that wait, always adds them
		r.Counts = ""
	}
	c.endTrace(r)
	if r.Code != contract.CodeOK && r.Code != contract.CodeNotFound {
		f := c.session.service.failedAtKey(q, r)
		if c.present && r.Code == contract.CodeConditionFailed {
			c.addPresent(f, r.Guarded)
		}
		return c.refuse(f)
	}
	if !q.Op.IsWrite() {
		size := replySize(q, &r)
		if most := c.session.maxReply; size > most {
			return c.refuse(tooLarge(q.Op, most))
		}
		if !c.reserve(min(size, maxHeld)) {
			return c.refuse(failed(q.Op, overloaded()))
		}
	}
	q.Value, q.Update, q.Guarded = nil, nil, nil
	c.result = r
	return c.session.finish(c)
}

// refuse completes the call with a failure.
func (c *call) refuse(f *failure) clientop.Flusher {
	f.RequestId = c.name()
	c.failure = f
	return c.session.finish(c)
}

// finish queues the reply to a call. The caller must flush the result, unless it is nil.
func (t *session) finish(c *call) clientop.Flusher {
	slow := c.held+c.waiterBytes > maxPrompt || t.service.logs(t.ctx, c)
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		t.freeMemory(c.held)
		t.endWaits(c)
		return nil
	}
	t.finished = append(t.finished, c)
	t.slow = t.slow || slow
	t.mu.Unlock()
	return t
}

// Flush implements clientop.Flusher. It sends the replies to all completed calls.
func (t *session) Flush() { t.sender.Flush() }

// reject queues the reply to a rejected request.
func (t *session) reject(id uint64, op clientop.Op) {
	t.mu.Lock()
	if !t.closed {
		t.rejections = append(t.rejections, rejection{id, op})
	}
	t.mu.Unlock()
}

// Next implements frame.Source. It writes the next message of replies.
func (t *session) Next(alloc func(size int) []byte, prompt bool) frame.Waiting {
	if len(t.calls)+len(t.nextRejections) == 0 {
		if waiting := t.take(prompt); waiting != frame.Written {
			return waiting
		}
	}
	n, size := 0, 0
	for n < len(t.calls) && n < maxReplies && (n == 0 || size < maxReplyBytes) {
		size += int(t.calls[n].held + t.calls[n].waiterBytes)
		t.encoder.add(t.calls[n])
		n++
	}
	rejected := min(len(t.nextRejections), maxReplies-n)
	for _, one := range t.nextRejections[:rejected] {
		t.encoder.addRejection(one)
	}
	t.sending, t.calls = t.calls[:n], t.calls[n:]
	t.sendingRejections, t.nextRejections = rejected, t.nextRejections[rejected:]
	t.reserveCopy(t.sending)
	t.encoder.replies.Clock = t.service.now()
	t.encoder.encode(alloc)
	t.endWaits(t.sending...) // before the client can ask again
	return frame.Written
}

// take takes the completed calls and rejected requests from their queues. It reports
// whether Next can send a message now.
func (t *session) take(prompt bool) frame.Waiting {
	t.mu.Lock()
	switch {
	case len(t.finished)+len(t.rejections) == 0 && !t.messageDue:
		t.mu.Unlock()
		return frame.Nothing
	case prompt && t.slow:
		t.mu.Unlock()
		return frame.Later
	}
	t.callMemory, t.finished = t.finished, t.callMemory[:0]
	t.rejectionMemory, t.rejections = t.rejections, t.rejectionMemory[:0]
	t.calls, t.nextRejections = t.callMemory, t.rejectionMemory
	t.encoder.replies.Leaving = t.stopDue
	t.slow, t.messageDue, t.stopDue = false, false, false
	t.mu.Unlock()
	if !prompt {
		t.log(t.calls)
	}
	return frame.Written
}

// log logs completed calls. The sender does this, because a goroutine that completes a call
// must not block.
func (t *session) log(calls []*call) {
	for _, c := range calls {
		if c.failure != nil {
			t.service.logFailure(t.ctx, &c.requestInfo, &c.request, c.failure)
		} else {
			t.service.logDone(t.ctx, &c.requestInfo, &c.request, c.result)
		}
	}
}

// Sent implements frame.Source. It releases the memory of the calls in the latest message.
func (t *session) Sent() {
	if release := t.releaseCopy.Swap(nil); release != nil {
		(*release)()
	}
	t.release(t.sending, t.sendingRejections)
	clear(t.sending)
	t.sending, t.sendingRejections = nil, 0
}

// release releases the memory of calls, and counts them and a number of rejected requests
// as answered.
func (t *session) release(calls []*call, rejected int) {
	held := int64(0)
	for _, c := range calls {
		held += c.held
	}
	t.freeMemory(held)
	t.endWaits(calls...)
	t.mu.Lock()
	t.count(-len(calls) - rejected)
	t.mu.Unlock()
	signal(t.answered)
}

// freeMemory releases n bytes that calls of the session had reserved.
func (t *session) freeMemory(n int64) {
	t.held.Add(-n)
	t.service.memory.Release(n)
}

// end releases everything when the connection of the session and its context have ended.
func (t *session) end() {
	t.lists.Wait()
	t.close()
	t.sender.End()
	t.release(t.calls, len(t.nextRejections))
	t.calls, t.nextRejections = nil, nil
}

// close drops all completed calls, and those that complete later, because nothing is sent
// any more.
func (t *session) close() {
	t.mu.Lock()
	t.closed = true
	calls, rejected := t.finished, len(t.rejections)
	t.finished, t.rejections = nil, nil
	if t.running > 0 && t.from != nil {
		t.service.Connections.EndRequest(t.from) // the client no longer waits for the running requests
	}
	t.from = nil
	t.mu.Unlock()
	t.release(calls, rejected)
}

// signal sends to c unless its buffer is full.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

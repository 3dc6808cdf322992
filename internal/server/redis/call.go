package redis

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// call is a command of a client, until its reply is sent. A handler starts its requests and sets reply.
type call struct {
	session *session
	command *command
	resp    int                  // version of the protocol for the reply
	reply   func(*call, *writer) // writes the reply when all requests have ended
	text    string               // of a reply that needs no request
	pushed  *writer              // the encoded messages, if this is no command; see session.push
	effects *effects             // of PUBLISH, a script or a transaction, until it ends

	first   request // the only request of a call with one key
	failure string  // error line in place of the reply
	running atomic.Int32
	held    atomic.Int64 // bytes reserved from the memory of the server

	observed     observed
	arrivedAfter time.Duration // see clientop.Request

	// The order of calls depends on these fields. The goroutine that reads commands sets them.
	database kvstore.Database
	keys     int         // number of keys, or allKeys
	key      kvstore.Key // the first one
	writes   bool
	mayBlock bool
	policy   schedule.Policy

	atomic    bool // it writes all its keys or none
	pipelined bool // other commands have arrived together with this one

	// session.mu guards these fields.
	failed bool // a request has failed, which is logged
	// isTemporary says that failure is a temporary refusal, and that the call has written nothing.
	isTemporary bool
	done        bool // the reply can be sent
	last        bool // send the reply at once, because no further command has arrived
	silent      bool // the client wants no reply
	open        int  // keys of beginKey whose work has not ended
}

// request is what a call asks the runtime about one key. It may ask several times, one after the other.
type request struct {
	clientop.Request
	call *call
	// then gets the next result, unless the request has failed. It may ask again.
	then   func(*request)
	result clientop.Result // the latest one
	usage  usage           // of all questions so far

	asked   question  // what was asked latest
	since   time.Time // when it was
	refused int       // how often it was refused

	found    bool          // for handlers: the key had a value
	timeout  time.Duration // 0: the usual one
	optional bool          // if the request fails, the call does not

	// These fields belong to a request of call.next.
	ofMany bool
	steps  atomic.Int32 // questions whose results were not handled yet
	held   atomic.Int64 // bytes of call.held that are released when the request ends
}

// question has the parts of a clientop.Request that the runtime may change.
type question struct {
	value      []byte
	update     *types.Update
	context    version.Clock
	hasContext bool
	options    clientop.Options
	counts     version.Counts
	restore    *clientop.Restore
}

// add returns the only request of the call, which the caller must start.
func (c *call) add(key kvstore.Key) *request {
	c.first.call, c.first.Key = c, key
	return &c.first
}

// get reads a key, and then calls then unless it is nil.
func (c *call) get(key kvstore.Key, then func(*request)) {
	r := c.add(key)
	r.Op, r.then = clientop.OpGet, then
	r.start(&r.Request)
}

// put starts to write a value that replaces what the coordinator holds. Use expires in Unix nanoseconds, or 0.
func (r *request) put(value []byte, expires int64) {
	r.Op, r.Value, r.Options.Overwrite, r.Options.Expires = clientop.OpPut, notNil(bytes.Clone(value)), true, expires
	r.start(&r.Request)
}

// replace writes a value that replaces all others. It is for then, after a read. If previous is set, the next result has
// what was replaced. It may be newer than what was read.
func (r *request) replace(value []byte, expires int64, previous bool) {
	q := &clientop.Request{Op: clientop.OpPut, Key: r.Key, Value: value}
	q.Options = clientop.Options{Overwrite: true, Expires: expires, Previous: previous}
	r.again(q)
}

// remove deletes the key, as replace writes it.
func (r *request) remove(previous bool) {
	r.again(&clientop.Request{Op: clientop.OpDelete, Key: r.Key, Options: clientop.Options{Overwrite: true, Previous: previous}})
}

// again starts another request for the same key. The loop that passes the result of the first one may call it: it
// has the same shard, so the loop only queues the request.
func (r *request) again(q *clientop.Request) {
	r.Op = q.Op
	r.start(q)
}

// start starts q, which is r.Request or a later one for the same key.
func (r *request) start(q *clientop.Request) {
	c := r.call
	c.running.Add(1)
	r.steps.Add(1)
	r.usage.addBytes(q.Size())
	q.Options.ForWrite = q.Op == clientop.OpGet && c.command.Has(commands.Writes)
	q.Options.ByClock = q.Options.ByClock || q.Options.ForWrite
	err := c.session.server.Limits.Check(q)
	if err != nil {
		c.failInvalid(err)
	}
	if err != nil || !r.reserve(q.Op, int64(q.Key.Len()+q.Size())) {
		r.Value, r.Update, r.then = nil, nil, nil // their memory is not reserved, and the client may never read the error
		r.endStep()
		c.end()
		return
	}
	if !q.HasContext {
		q.Context = c.session.contextOf(q.Key.Position())
	}
	r.asked, r.since = question{q.Value, q.Update, q.Context, q.HasContext, q.Options, q.Counts, q.Restore}, time.Now()
	r.begin(q)
}

// begin queues q in the runtime. The goroutine that reads commands calls Process before it waits.
func (r *request) begin(q *clientop.Request) {
	t, to := r.call.session, clientop.ResultReceiver(r)
	s := t.server
	q.Connection, q.Origin = r.call.connection(), t
	q.ArrivedAfter = r.call.arrivedAfter
	q.Options.FirstOwner = s.LocalConditions
	if s.Tracer != nil {
		var end func(clientop.Result)
		if q.Trace, end = s.Tracer.Begin(t.ctx, q.Op, "", ""); end != nil {
			to = &traced{r, end}
		}
	}
	s.Backend.Enqueue(q, cmp.Or(r.timeout, s.Limits.DefaultTimeout(q)), to)
}

// connection returns the connection in whose turns the requests of the call run.
func (c *call) connection() clientop.Connection { return c.observed.sender.Connection() }

// traced is a request that ends its trace.
type traced struct {
	*request
	end func(clientop.Result)
}

// Take implements clientop.ResultReceiver.
func (t *traced) Take(reply *clientop.Reply) clientop.Flusher {
	t.end(reply.Result)
	return t.request.Take(reply)
}

// Take implements clientop.ResultReceiver. It gets the result of the request.
func (r *request) Take(reply *clientop.Reply) clientop.Flusher {
	c := r.call
	r.result = reply.Result
	r.usage.add(&r.result)
	r.noteDelay()
	switch {
	case r.result.Code == contract.CodeOverloaded && r.repeat():
		return nil
	case r.optional && r.result.Code != contract.CodeOK:
	case r.result.Code == contract.CodeNotNumber:
		r.explainNotNumber()
	case r.result.Code != contract.CodeOK && r.result.Code != contract.CodeNotFound:
		c.session.noteFailure(r.Key.Position(), r.since, &r.result)
		c.failRequest(r.Op, &r.result)
	case r.reserve(clientop.OpGet, rules.DataBytes(r.result.Set)):
		if r.Op != clientop.OpGet && r.result.Code == contract.CodeOK {
			c.session.wrote(r.Key, r.since, reply.Request.Overwrites(), &r.result)
		} else if !r.result.Context.Dominates(r.asked.context) {
			c.session.forgetWrite(r.Key.Position())
		}
		r.proceed()
	default:
		r.result = clientop.Result{} // its memory is not reserved, and the client may never read the error
	}
	r.endStep()
	if c.end() {
		return c.session
	}
	return nil
}

// proceed passes a result to then. If the command ends with a read that is not confirmed, its reply waits for a confirmation.
// It fails if only fallbacks have found the key missing.
func (r *request) proceed() {
	unconfirmed, found := r.result.Unconfirmed, r.result.Context
	guessed, failure := r.result.Incomplete && r.Op == clientop.OpGet, r.result.WithoutOwner()
	if then := r.then; then != nil {
		r.then = nil
		then(r)
	}
	switch askedAgain := r.steps.Load() > 1; {
	case askedAgain:
	case guessed:
		r.call.failRequest(clientop.OpGet, &failure)
	case unconfirmed:
		read := r.result
		r.then = func(r *request) { r.result = read } // the reply is that of the read
		r.again(clientop.Confirmation(r.Key, found))
	}
}

// reserve reserves memory for the call, until its reply is sent. If there is not enough for an operation, the call fails
// and reserve returns false.
func (c *call) reserve(op clientop.Op, n int64) bool {
	switch most := c.session.server.memory.MaxRequest(); {
	case n == 0:
	case c.held.Load()+n > most:
		c.fail(fmt.Sprintf("ERR the command needs more than %d bytes of memory for its values; send several commands", most))
		return false
	case !c.tryReserve(n):
		c.failRequest(op, &clientop.Result{Code: contract.CodeOverloaded, Outcome: clientop.NotWritten})
		return false
	}
	return true
}

// tryReserve is reserve without the limit of one call, and does not fail the call.
func (c *call) tryReserve(n int64) bool {
	memory, own := c.session.server.memory, c.session.held.Load()
	if own+n <= guaranteedBytes {
		// One huge transaction can use up the budget of a small node for seconds. That must not fail the commands of all other clients.
		memory.Add(n)
	} else if !memory.Grow(own, c.held.Load(), n) {
		return false
	}
	c.session.held.Add(n)
	c.held.Add(n)
	return true
}

// reserve is call.reserve for memory that the request needs.
func (r *request) reserve(op clientop.Op, n int64) bool {
	ok := r.call.reserve(op, n)
	if ok && r.ofMany {
		r.held.Add(n)
	}
	return ok
}

// end ends one of the things that the call waits for. It returns true if that was the last one.
func (c *call) end() bool {
	if c.running.Add(-1) > 0 {
		return false
	}
	if c.effects != nil {
		c.effects.carryOut()
	}
	c.endObserving()
	c.session.complete(c)
	return true
}

// answer writes the reply.
func (c *call) answer(w *writer) {
	w.resp = c.resp
	switch {
	case c.failure != "":
		w.fail(c.failure)
	case c.reply == nil:
		w.status(c.text)
	default:
		c.reply(c, w)
	}
}

// log logs a call whose request has failed, and with the level debug any call. It may block.
func (c *call) log() {
	if c.failed {
		c.session.server.Logger.Info("request failed", slog.String("command", c.command.Name), slog.String("why", c.failure))
	}
	if c.observed.logged {
		c.logDone()
	}
}

// now returns the time in Unix nanoseconds.
func now() int64 { return time.Now().UnixNano() }

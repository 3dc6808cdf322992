package redis

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// The requests of the runtime do not match the commands: DEL may need two, and a hundred INCRs may share one. So this server
// reports to package top by itself. A command counts once for each key, and is at most one slow request.

// observed is what the log and package top get to know about a call.
type observed struct {
	sender *top.Sender
	began  time.Duration // since Server.began
	took   time.Duration // set when the call ends
	logged bool          // the log has the level debug
	// hasWaited says that a blocking command has not found an element at once, which does not make it slow.
	hasWaited bool

	// These fields have costs that the call's requests for keys do not show, until count takes them.
	cpu       atomic.Int64 // nanoseconds of scripts and lists
	published atomic.Int64 // bytes of messages

	// session.mu guards these fields while the call runs.
	counted bool              // it has counted for a key
	bytes   int               // of the values of all its keys
	slowest clientop.Measured // among its requests and jobs
	code    contract.Code     // of the first one that has failed, or 0
}

// usage is what the work on one key has cost.
type usage struct {
	bytes   int // of values
	slowest clientop.Measured
}

// addBytes adds values that a request writes, or has read.
func (u *usage) addBytes(n int) {
	u.bytes += n
	u.slowest.KeyBytes = max(u.slowest.KeyBytes, n)
}

// add adds the result of a request.
func (u *usage) add(r *clientop.Result) {
	u.addBytes(r.Size())
	u.slowest = u.slowest.Slower(r.Measured)
}

// beginObserving notes who has sent a call, and when it begins. The caller reads the commands, and holds t.mu.
func (t *session) beginObserving(c *call) {
	began := time.Since(t.server.began)
	known := &t.client
	if known.sender == nil || known.name != t.name || known.access != t.access {
		described := top.Client{Interface: top.Redis, Address: t.conn.RemoteAddr().String(), User: t.access.ClaimedName(), Name: t.name}
		*known = observedClient{name: t.name, access: t.access, sender: top.NewSender(described)}
	}
	if began >= known.levelUntil { // a program that embeds the node can change the level at any time
		known.logged = t.server.Logger.Enabled(t.ctx, slog.LevelDebug)
		known.levelUntil = began + keepLogLevel
	}
	known.latest = began
	c.observed.sender = known.sender
	c.observed.began = began
	c.observed.logged = known.logged && c.command != nil
}

// keepLogLevel is for how long a session remembers the level of the log.
const keepLogLevel = time.Second

// observedClient has what is the same for many calls of a session, and too costly to find out for each.
type observedClient struct {
	sender *top.Sender // nil before the first call; valid while the session has the next two
	name   string
	access *users.Session

	logged     bool          // the log has the level debug
	levelUntil time.Duration // since Server.began; logged is valid until then

	latest time.Duration // since Server.began; when the latest call has begun
}

// countKey counts the finished work on one of the call's keys.
func (c *call) countKey(key []byte, u usage) {
	t := c.session
	o := &c.observed
	c.count(&top.Request{Target: top.Target{Space: c.database, Name: key}, Bytes: u.bytes, Measured: u.slowest})
	t.mu.Lock()
	o.counted = true
	o.bytes += u.bytes
	o.slowest = o.slowest.Slower(u.slowest)
	t.mu.Unlock()
}

// count counts a request for the call's client, together with the costs that have accumulated since the previous one.
func (c *call) count(q *top.Request) {
	o := &c.observed
	q.Sender = o.sender
	q.CPU = time.Duration(o.cpu.Swap(0))
	q.Bytes += int(o.published.Swap(0))
	c.session.server.Top.Count(q)
}

// timed returns apply with a step that counts its running time for the call.
func (c *call) timed(apply exec.Apply) exec.Apply {
	return func(before clientop.GuardedValue, env exec.Env) (clientop.GuardedValue, exec.Reply) {
		began := time.Now()
		after, reply := apply(before, env)
		c.observed.cpu.Add(int64(time.Since(began)))
		return after, reply
	}
}

// observedBackend is the backend of a call that sends many requests, such as KEYS or FLUSHDB. It adds up their measurements.
type observedBackend struct {
	rules.Backend
	call  *call
	spent clientop.Spent // session.mu guards it
}

func (c *call) newObservedBackend() *observedBackend {
	c.session.mu.Lock()
	defer c.session.mu.Unlock()
	c.observed.slowest.Cause = clientop.CauseQueue // a FLUSHDB sends no request if it shares the flush of another client
	return &observedBackend{Backend: c.session.server.Backend, call: c}
}

// Do implements rules.Backend.
func (b *observedBackend) Do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	r := b.Backend.Do(ctx, q, timeout)
	o := &b.call.observed
	o.cpu.Add(int64(top.RequestCPU + r.Measured.CPU))

	b.call.session.mu.Lock()
	defer b.call.session.mu.Unlock()
	b.spent[r.Measured.Cause] += r.Measured.Took
	o.slowest.Cause = cmp.Or(b.spent.Longest(), o.slowest.Cause)
	if r.Measured.Cause == clientop.CausePeer && r.Measured.Took >= o.slowest.Took {
		o.slowest.Took = r.Measured.Took
		o.slowest.Peer = r.Measured.Peer
	}
	return r
}

// countJob is countKey for each key of a job that has ended.
func (c *call) countJob(j *schedule.Job) {
	u := usage{slowest: c.session.server.Runner.Measure(j)}
	count := func(key []byte) {
		u.bytes, u.slowest.KeyBytes = j.TakeBytes(key)
		c.countKey(key, u)
	}
	count(j.Key)
	for _, key := range j.Others {
		count(key)
	}
}

// noteFailure keeps the code of the call's first failure.
func (c *call) noteFailure(code contract.Code) {
	c.session.mu.Lock()
	c.observed.code = cmp.Or(c.observed.code, code)
	c.session.mu.Unlock()
}

// endObserving records a call, all of whose requests have ended.
func (c *call) endObserving() {
	if c.command == nil {
		return
	}
	s := c.session.server
	o := &c.observed
	o.took = time.Since(s.began) - o.began
	if !o.counted {
		o.bytes = int(c.held.Load())
		c.count(&top.Request{Bytes: o.bytes})
	}

	// Other commands without keys, such as WAIT and AUTH, take long on purpose.
	isScript := c.command.IsScript()
	worksOnKeys := !c.key.IsZero() || c.command.Has(commands.Lists) || isScript
	if o.took < top.SlowTime || !worksOnKeys || o.hasWaited {
		return
	}
	slow := top.Request{
		Sender: o.sender, Operation: strings.ToUpper(c.command.Name), Target: top.Target{Space: c.database, Name: c.key.Bytes()},
		Bytes: o.bytes, Code: cmp.Or(o.code, contract.CodeOK), Measured: o.slowest,
	}
	slow.Took = o.took
	if isScript && !o.counted { // it has not asked the runtime for anything
		slow.Cause = clientop.CauseCPU
	}
	s.Top.KeepIfSlow(&slow)
}

// logDone logs a call with the level debug. It leaves out the other arguments and the reply, which may have values.
func (c *call) logDone() {
	c.session.server.Logger.Debug("request done", slog.String("command", c.command.Name), rules.KeyAttr(c.key),
		slog.Int("database", int(c.database.Number())), slog.Bool("failed", c.failure != ""), slog.Duration("took", c.observed.took))
}

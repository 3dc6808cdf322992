package sim

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// GuardedPlan says what clients do with guarded keys. They work in the same bursts as the others.
type GuardedPlan struct {
	Clients, Keys int
	// Alone is set if there are no ordinary keys. Then disks are lost more often, and operators change N at the times in
	// Resizes, which the checkers of ordinary keys do not allow for.
	Alone   bool
	Resizes []time.Duration
	// CacheLimits are the usual limits of the nodes; see WithCaches.
	CacheLimits core.CacheLimits
	LargeValues bool // see WithLargeValues
	Counts      bool // see WithCounts
}

// GuardedStats counts what has happened to guarded keys.
type GuardedStats struct {
	Reads, Won, Lost, Unknown uint64
	TookEffect                uint64 // writes with an unknown outcome that an owner has accepted
	Refused                   uint64 // for lack of a majority
	Lists                     uint64 // whose results were judged
	Counts                    uint64 // that were judged; the others became lists
	Answers                   uint64
	Undisturbed               uint64 // answers that no fault has touched, which must be successful
	Locks, Renewals           uint64 // that clients have got
	Expired                   uint64 // locks that a client has got after the holder had not released them
	Guards, Renewed           uint64
	ProvenCopies              uint64 // restored disks of whose lost votes a running peer has known
	Evictions                 uint64 // versions that an owner has tried to evict
	Delayed                   uint64 // forwarded writes that were slowed down
	Incidents                 uint64 // that proposals have triggered
	SharedReads               uint64 // keys in the questions that reads have shared
	Seals                     uint64 // that lists have asked owners to store
	LargeValues               LargeValueStats
	Redis                     RedisStats
	Work                      telemetry.GuardedCounters
}

// String lists the counts.
func (s *GuardedStats) String() string {
	return fmt.Sprintf("%d reads, %d lists, %d counts, %d writes won, %d lost, %d unknown (%d accepted by an owner), %d requests without a majority, %d of %d answers undisturbed; "+
		"%d locks (%d after one had expired), %d renewals; %d rounds (%d short, and %d that fell back), %d conflicts, %d repeats; %d guards, %d keys copied, %d erased; "+
		"%d disks renewed, %d old copies that a peer could prove; %d evictions, %d delayed writes; %d incidents; %d seals; %d keys in shared reads; large values %+v",
		s.Reads, s.Lists, s.Counts, s.Won, s.Lost, s.Unknown, s.TookEffect, s.Refused, s.Undisturbed, s.Answers, s.Locks, s.Expired, s.Renewals,
		s.Work.Rounds, s.Work.Short, s.Work.FellBack, s.Work.Conflicts, s.Work.Repeated, s.Guards, s.Work.Copied, s.Work.Erased, s.Renewed, s.ProvenCopies,
		s.Evictions, s.Delayed, s.Incidents, s.Seals, s.SharedReads, s.LargeValues)
}

// WithGuarded adds clients of guarded keys to a plan, and returns it.
func (p *Plan) WithGuarded() *Plan {
	rng := core.Stream(p.Seed, "sim/guarded")
	p.Guarded = &GuardedPlan{Clients: 3 + rng.IntN(6), Keys: pick(rng, 1, 2, 4, 8), Alone: rng.IntN(3) > 0 && !p.HintsOnly}
	if !p.Guarded.Alone {
		return p
	}
	for range p.times(pick(rng, 0, 0, 4, 12)) {
		if at := drawTime(rng, p.Length); p.Datacentres == nil {
			p.Guarded.Resizes = append(p.Guarded.Resizes, at)
			p.addLayoutChange(rng, Fault{At: at, For: time.Second, Kind: Loss, Share: 0.1})
			p.Bursts = append(p.Bursts, p.drawBurst(rng, at, p.joinTime()))
		}
	}
	p.drawLostDisks(rng, rng)
	for i := range p.Faults {
		f := &p.Faults[i]
		f.At = min(max(f.At, 0), p.Length)
		f.For = min(f.For, p.Length-f.At)
	}
	p.sortFaults()
	return p
}

// withGuarded is false in the laboratory. It has no guarded keys, and their clients would make its page too large.
const withGuarded = runtime.GOOS != "js"

// guardedRun is the state of the guarded keys in a run.
type guardedRun struct {
	w       *world
	rng     *rand.Rand
	stats   *GuardedStats
	keys    []*guardedKey // in use
	retired []*guardedKey
	hot     []*guardedKey // of all disruptions so far
	clients []*guardedClient
	lockers []*locker
	counter *counter
	redis   *redisRun
	lock    *guardedKey                // in use; it is also the last of keys
	calls   []*guardedCall             // by the ID of the request
	sent    map[sentWrite]*guardedCall // the writes that nodes have taken
	// sentWrites has the writes of send, by store key.
	sentWrites map[string][]*guardedCall
	misledBy   map[string]time.Duration // by store key; see noteMisledRound

	disks guardedDisks
	large largeValues
	votes *voteChecker

	disruptor disruptor

	evictions map[string][]eviction // by store key, the oldest first

	generation int // counts the calls of replaceKeys, so that new keys have new names
}

// sentWrite names a write as nodes do.
type sentWrite struct {
	key           string
	start, serial uint64
}

// guardedKey is a key with its history.
type guardedKey struct {
	name     kvstore.Key
	database kvstore.Database
	expires  bool // its values may have an expiry
	calls    []*guardedCall
	holder   holder // if it is a lock
	// retiredAt is when the promises have stopped holding for the key, because too many disks were lost.
	retiredAt time.Duration
}

func (k *guardedKey) key() kvstore.GuardedKey { return kvstore.NewGuardedKey(k.database, k.name) }

// guardedClient has one request at a time.
type guardedClient struct {
	rng       *rand.Rand
	busyUntil time.Duration
	working   bool
	seen      map[*guardedKey]clientop.GuardedValue // the latest one
}

// guardedCall is a request of a client.
type guardedCall struct {
	key             *guardedKey           // nil: the request is in no history
	then            func(clientop.Result) // is called when the client has the result; may be nil
	op              clientop.Op
	write           clientop.GuardedWrite
	lifetime        time.Duration // from which the node computes Expires
	node            *process
	gen             uint32
	began, deadline time.Duration
	ended           time.Duration // 0: the client still waits
	onlyExpiry      bool          // the write keeps the value
	byRedis         bool          // after the agreement on its format, it writes as a Redis client, or deletes as FLUSHDB
	mayCount        bool          // the list needs only the number of keys
	answered        bool
	failed          bool                  // the node has answered without a result
	copies          map[*core.Propose]int // how often each message with the write has arrived, minus 1
	duplicated      bool
	result          clientop.Result
	versions        []uint64      // with which proposers have asked owners to accept the write
	proposed        time.Duration // when the last of them was first sent
	// finalFrom is when the node has answered with an error, or else when the request's timeout has passed at that node.
	finalFrom time.Duration
	stoppedAt time.Duration // when its node would have answered at the end of a graceful shutdown; 0: it has not
}

func newGuardedRun(w *world) *guardedRun {
	g := &guardedRun{w: w, rng: core.Stream(w.plan.Seed, "sim/guarded/run"), stats: &w.report.Stats.Guarded, sent: map[sentWrite]*guardedCall{}}
	g.large = newLargeValues(w)
	g.evictions = map[string][]eviction{}
	g.sentWrites = map[string][]*guardedCall{}
	g.misledBy = map[string]time.Duration{}
	g.votes = newVoteChecker(w.facts)
	g.disruptor.w = w
	for i := range w.plan.Guarded.Clients {
		g.clients = append(g.clients, &guardedClient{rng: core.Stream(w.plan.Seed, "sim/guarded/"+strconv.Itoa(i)), seen: map[*guardedKey]clientop.GuardedValue{}})
	}
	g.addLockers()
	g.counter = newCounter(g)
	g.redis = newRedisRun(w, g.send, &g.stats.Redis)
	for i := range w.plan.Guarded.Keys + 1 {
		g.keys = append(g.keys, g.newKey(i))
	}
	for _, at := range w.plan.Guarded.Resizes {
		w.queue.push(w.plan.Warmup+at, g.resize)
	}
	w.queue.push(lossPause, g.acceptLoss)
	return g
}

// replaceKeys ends the histories of some keys in use, and begins those of new ones.
func (g *guardedRun) replaceKeys(isAffected func(kvstore.Key) bool) {
	g.generation++
	for i, k := range g.keys {
		if isAffected(k.name) {
			k.retiredAt = g.w.now
			g.retired = append(g.retired, k)
			g.keys[i] = g.newKey(i)
		}
	}
	for _, k := range slices.Concat(g.hot, g.counter.keys) {
		if k.retiredAt == 0 && isAffected(k.name) {
			k.retiredAt = g.w.now
		}
	}
	g.redis.replaceKeys() // transactions connect their histories, so all of them end
}

// newKey returns the next key at an index of keys. Each name is in two databases, and the last key is the lock.
func (g *guardedRun) newKey(i int) *guardedKey {
	if i == g.w.plan.Guarded.Keys {
		g.lock = &guardedKey{name: kvstore.NewKey(fmt.Sprint("lock", g.generation)), database: 1, expires: true}
		return g.lock
	}
	name := kvstore.NewKey(fmt.Sprintf("g%d.%d", g.generation, i/2))
	return &guardedKey{name: name, database: kvstore.Database(1 + i%2), expires: g.rng.IntN(2) == 0}
}

// startBurst lets all clients work for a while.
func (g *guardedRun) startBurst(b Burst) {
	for _, c := range g.clients {
		if c.busyUntil = max(c.busyUntil, g.w.now+b.For); !c.working {
			c.working = true
			g.w.queue.push(g.w.now+drawTime(c.rng, 100*time.Millisecond), func() { g.work(c) })
		}
	}
	g.startLockers(b)
	g.counter.startBurst(b)
	g.redis.startBurst(b)
}

// idleFor is for how long a key is not used, so that its record can be erased.
const idleFor = 6 * time.Minute

// work begins a client's next request, unless its burst is over.
func (g *guardedRun) work(c *guardedClient) {
	w, rng := g.w, c.rng
	if c.working = w.now < c.busyUntil && !w.healing; !c.working {
		return
	}
	keys := g.keys[:len(g.keys)-1]
	i := rng.IntN(len(keys))
	if (i+int(w.now/idleFor))%3 == 0 {
		i = (i + 1) % len(keys)
	}
	call := g.drawCall(rng, keys[i], c.seen[keys[i]])
	call.then = func(r clientop.Result) {
		if r.Guarded != nil {
			c.seen[call.key] = *r.Guarded
		}
		w.queue.push(w.now+drawTime(rng, pick(rng, 4*time.Millisecond, 4*time.Millisecond, time.Second)), func() { g.work(c) })
	}
	g.begin(call, w.load.chooseNode(&client{rng: rng}), pick(rng, defaultRequest, defaultRequest, 500*time.Millisecond, longestRequest))
}

// newValue returns a value that names the next request.
func (g *guardedRun) newValue() clientop.GuardedValue {
	return clientop.GuardedValue{Type: types.Value, Data: strconv.AppendInt(nil, int64(len(g.calls)), 10)}
}

// drawCall draws a request of a client that has last seen a value.
func (g *guardedRun) drawCall(rng *rand.Rand, k *guardedKey, seen clientop.GuardedValue) *guardedCall {
	call, value := &guardedCall{key: k, op: clientop.OpGuardedWrite}, g.newValue()
	switch n := rng.IntN(100); {
	case n < 20:
		call.op = clientop.OpGuardedGet
	case n < 28:
		call.op = clientop.OpGuardedList
	case n < 34 && k.expires:
		call.onlyExpiry, call.write.If = true, clientop.IfExists
	case n < 48:
		call.write = clientop.GuardedWrite{If: clientop.IfMissing, Value: value}
	case n < 68:
		call.write = clientop.GuardedWrite{If: clientop.IfVersion, Version: seen.Version, Value: value, Losses: uint32(rng.IntN(4))}
	case n < 82:
		call.write = clientop.GuardedWrite{If: clientop.IfVersion, Version: seen.Version}
	case n < 92:
		call.write = clientop.GuardedWrite{If: pick(rng, clientop.Always, clientop.IfExists), Value: value}
	default:
		call.write = clientop.GuardedWrite{If: pick(rng, clientop.Always, clientop.IfExists)}
	}
	call.byRedis = k.database == kvstore.DefaultDatabase && !call.onlyExpiry && rng.IntN(2) == 0
	switch w := &call.write; {
	case !w.Value.Exists() && !call.onlyExpiry:
	case !call.onlyExpiry && rng.IntN(2000) == 0: // as a restore does
		w.Above = seen.Version
	case w.If == clientop.IfVersion && seen.Expires != 0 && rng.IntN(2) == 0:
		w.Value.Expires = seen.Expires
	case k.expires && rng.IntN(2) == 0:
		call.lifetime = 1 + drawTime(rng, pick(rng, 50*time.Millisecond, 2*time.Second, time.Minute))
		w.Value.TTL = pick(rng, call.lifetime, call.lifetime, 0) // otherwise the client names a point in time
	}
	return call
}

// send submits a request at a running process. It calls done with the result, unless the process ends before.
func (g *guardedRun) send(p *process, q *clientop.Request, timeout time.Duration, done func(clientop.Result)) {
	w := g.w
	q.Req, q.Arrived, q.Deadline = clientop.ID(len(g.calls)), w.mono(p), w.mono(p)+timeout
	g.calls = append(g.calls, &guardedCall{op: q.Op, write: q.Guarded.Write, node: p, gen: p.gen, began: w.now, deadline: w.now + timeout, then: done})
	if q.Op.IsWrite() {
		key := string(kvstore.NewGuardedKey(q.Guarded.Database, q.Key).Data())
		g.sentWrites[key] = append(g.sentWrites[key], g.calls[q.Req])
	}
	w.input(p, w.shardOf(p, q.Position()), q)
}

// begin sends a request to a node.
func (g *guardedRun) begin(call *guardedCall, p *process, timeout time.Duration) {
	w, number := g.w, len(g.calls)
	arrives := w.now + drawTime(g.rng, 2*w.plan.Latency)
	call.node, call.began, call.deadline = p, w.now, arrives+timeout
	g.calls, call.key.calls = append(g.calls, call), append(call.key.calls, call)
	w.arriveAt(p, arrives, func() {
		if !p.up {
			g.finish(call, clientop.NotExecuted(contract.CodeStopped))
			return
		}
		if call.gen = p.gen; call.lifetime != 0 {
			call.write.Value.Expires = int64(w.wall(p) + call.lifetime)
		}
		if call.byRedis && p.agreed >= core.FormatFromRedis {
			call.actAsRedis()
		}
		q := &clientop.Request{
			Req: clientop.ID(number), Op: call.op, Key: call.key.name, Guarded: &clientop.Guarded{Database: call.key.database, Write: call.write},
			Options: clientop.Options{OnlyExpiry: call.onlyExpiry}, Arrived: w.mono(p), Deadline: w.mono(p) + timeout,
		}
		g.large.pad(&q.Guarded.Write.Value, call.key == g.lock)
		if call.op == clientop.OpGuardedList {
			q.Range, q.List = &clientop.Range{First: q.Key.Position()}, &clientop.ListOptions{Data: true}
			q.Guarded.MayCount = call.mayCount
		}
		w.input(p, w.shardOf(p, q.Position()), q)
	})
	w.queue.push(call.deadline+answerGrace, func() {
		if !call.answered && call.gen == p.gen && p.up && p.lastStallEnd < call.began {
			w.fail("deadline", "%v has not answered %v of %v, request %d, by its deadline", p.id, call.op, call.key.key(), number)
		}
		g.finish(call, clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown})
	})
}

// actAsRedis lets a write record that it is from a Redis client, and lets a delete without a version spare other values.
func (c *guardedCall) actAsRedis() {
	if c.write.Value.Exists() {
		c.write.Value.FromRedis = true
	} else if c.op == clientop.OpGuardedWrite && c.write.If != clientop.IfVersion {
		c.write.If = clientop.IfFromRedis
	}
}

// checkFormat checks that a write has nothing that a member's release could not read.
func (g *guardedRun) checkFormat(p *process, write *clientop.GuardedWrite) {
	var needed core.Format
	if write.Value.FromRedis || write.If == clientop.IfFromRedis {
		needed = core.FormatFromRedis
	}
	if kinds.HasInsertionOrder(write.Value.Type, write.Value.Data) {
		needed = max(needed, core.FormatInsertionOrder)
	}
	if kind := write.Value.Kind(); kind == kinds.List || kind == kinds.Stream {
		needed = max(needed, core.FormatQueues)
	}
	if needed != 0 && !slices.ContainsFunc(g.w.nodes, func(other *process) bool { return other.agreed >= needed }) {
		g.w.fail("format", "%v writes a value of format %d before the members have agreed on it", p.id, needed)
	}
}

// submit gives a request to a shard, and notes how the nodes will name it.
func (g *guardedRun) submit(p *process, l *loop, now core.Now, q *clientop.Request) {
	before, call := l.shard.GuardedSerial(), g.calls[q.Req]
	call.finalFrom = g.w.now + max(0, q.Deadline-now.Mono)
	if l.view != nil && l.view.Cluster != g.w.cluster {
		// The node has formed a second cluster, which checkSecondCluster judges. Its keys have histories of their own.
		l.out.Replies = append(l.out.Replies, clientop.Reply{Request: q, Result: clientop.NotExecuted(contract.CodeNotReady)})
		return
	}
	g.checkFormat(p, &q.Guarded.Write)
	q.Connection = g.w.connectionOf(q.Req)
	l.shard.Submit(now, q, &l.out)
	for serial := before + 1; serial <= l.shard.GuardedSerial(); serial++ {
		g.sent[sentWrite{string(kvstore.NewGuardedKey(q.Guarded.Database, q.Key).Data()), p.start, serial}] = call
	}
}

func (g *guardedRun) observe(e event) {
	if e, ok := e.(sent); ok {
		g.noteSend(e.by, e.envelope)
		g.noteEviction(e)
		g.votes.noteSend(e)
		g.disruptor.noteSend(e)
		g.stats.LargeValues.count(e.envelope.Msg)
	}
}

// noteSend notes a message of a shard.
func (g *guardedRun) noteSend(p *process, e *core.Envelope) {
	switch m := e.Msg.(type) {
	case *core.Propose:
		g.countProposal(e, m, -1)
		if m.Step.Is(clientop.DecideStep) {
			g.stats.Redis.Decisions++
		}
	case *core.Prepare:
		g.noteMisledRound(p, m.Key)
	case *core.Accept:
		g.noteMisledRound(p, m.Key)
		g.noteAccept(m)
	case *core.Accepted:
		g.noteVote(p, m)
	case *core.ReadMany:
		g.stats.SharedReads += uint64(len(m.Keys))
	case *core.Scan:
		if m.Seals {
			g.stats.Seals++
		}
	}
}

// noteMisledRound notes the error of a proposer's clock, if it takes the clock for right because most clocks that it reaches are wrong.
func (g *guardedRun) noteMisledRound(p *process, key kvstore.GuardedKey) {
	if p.view != nil && g.w.isMisled(p, p.view) {
		g.misledBy[string(key.Data())] = max(g.misledBy[string(key.Data())], p.skew.Abs())
	}
}

// deliver gives a message to a shard, and notes it.
func (g *guardedRun) deliver(p *process, l *loop, now core.Now, e *core.Envelope) {
	switch m := e.Msg.(type) {
	case *core.Propose:
		g.countProposal(e, m, 1)
	case *core.Accepted:
		g.noteWitness(p, e)
	}
	l.shard.Deliver(now, e, &l.out)
	g.votes.noteDelivery(p, l, e)
}

// countProposal counts the messages with a write, to find those that the network has duplicated.
func (g *guardedRun) countProposal(e *core.Envelope, m *core.Propose, n int) {
	if call := g.sent[sentWrite{string(m.Key.Data()), e.Start, m.Serial}]; call != nil {
		if call.copies == nil {
			call.copies = map[*core.Propose]int{}
		}
		call.copies[m] += n
		call.duplicated = call.duplicated || call.copies[m] > 0
	}
}

// noteAccept notes which writes may take effect by a message. None may begin after its node has answered. A node that
// has refused a write may still get a copy of it, which connections do not produce.
func (g *guardedRun) noteAccept(m *core.Accept) {
	guarded.Wins(m.State, func(start, serial, version uint64) {
		call := g.sent[sentWrite{string(m.Key.Data()), start, serial}]
		if slices.Contains(call.versions, version) {
			return
		}
		call.versions, call.proposed = append(call.versions, version), g.w.now
		if call.failed && (!call.duplicated || g.w.now > call.deadline) {
			g.w.fail("late write", "a node begins request %d for %v after %v has answered it", slices.Index(g.calls, call), m.Key, call.node.id)
		}
	})
}

// handleReply checks a node's reply and sends it to the client.
func (g *guardedRun) handleReply(p *process, r *clientop.Reply) {
	w, call := g.w, g.calls[r.Request.Req]
	if call.answered {
		w.fail("reply", "%v answers request %d twice", p.id, uint64(r.Request.Req))
	}
	g.large.handleReply(p, call, r)
	call.answered, call.failed = true, r.Result.Guarded == nil
	if call.failed && (!call.duplicated || w.now > call.deadline) {
		call.finalFrom = w.now
	}
	w.trace.printf(w.now, "%v answers guarded request %d for %v: %v %v %+v", p.id, uint64(r.Request.Req), r.Request.Key, r.Result.Code, r.Result.Outcome, r.Result.Guarded)
	if page := r.Result.GuardedPage; page != nil {
		w.trace.printf(w.now, "%v lists %+v", p.id, page.Items)
	}
	result := r.Result
	if call.key == nil {
		w.inProcess(p, w.now, func() { call.then(result) })
		return
	}
	g.checkAvailable(p, call, &result)
	g.checkExpired(call, &result)
	g.checkDurable(call, &result)
	w.queue.push(w.now+drawTime(g.rng, 2*w.plan.Latency), func() { g.finish(call, result) })
}

// noteStop notes when the waiting clients of a process that ends gracefully get the error "stopped".
func (g *guardedRun) noteStop(p *process) {
	var wait time.Duration
	for _, l := range p.shards {
		wait = max(wait, l.shard.WritesFinalAt()-g.w.mono(p))
	}
	for _, call := range g.calls {
		if call.node == p && call.gen == p.gen && !call.answered {
			call.stoppedAt = g.w.now + wait
		}
	}
}

// finalAt returns the time from which a write that has failed must not take effect, unless it has done so before.
func (c *guardedCall) finalAt() time.Duration {
	if c.stoppedAt != 0 && !c.duplicated {
		return min(c.finalFrom, c.stoppedAt)
	}
	return c.finalFrom
}

// finish ends a request at its client.
func (g *guardedRun) finish(call *guardedCall, r clientop.Result) {
	if call.ended != 0 {
		return
	}
	call.ended, call.result = g.w.now, r
	switch {
	case r.Code == contract.CodeNoMajority:
		g.stats.Refused++
	case call.op == clientop.OpGuardedGet && r.Guarded != nil:
		g.stats.Reads++
	case r.Outcome == clientop.Written:
		g.stats.Won++
	case r.Code == contract.CodeConditionFailed:
		g.stats.Lost++
	}
	if call.then != nil {
		call.then(r)
	}
}

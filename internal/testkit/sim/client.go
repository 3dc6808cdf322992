package sim

import (
	"encoding/binary"
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/retry"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// The limits of the clients.
const (
	maxOutstanding = 4 // operations of a client that does not wait for each answer
	maxAttempts    = 3 // of a write with an unknown outcome
	longestRequest = 5 * time.Second

	// answerGrace is how long an answer may travel after the deadline.
	answerGrace = 250 * time.Millisecond
)

// workload runs the clients of ordinary keys.
type workload struct {
	*world
	latestBurst   Burst
	clientRng     *rand.Rand // for replies to clients
	oldestAttempt int        // all attempts before this index are done
	watchers      []*watcher
	// scenarioNumbering is that of the writes of a Cluster.
	scenarioNumbering numbering
}

// client is a client. It has one operation at a time, or up to maxOutstanding.
type client struct {
	index       int
	rng         *rand.Rand
	expiries    *rand.Rand // draws when values expire
	seen        *rand.Rand // draws which gets must cover what the client has seen
	pipelined   bool
	outstanding int
	busyUntil   time.Duration    // end of its latest burst
	scheduled   bool             // its next operation is planned
	blindPuts   int              // puts without context that it must still send
	datacentre  string           // whose nodes it uses; empty: all
	places      *rand.Rand       // draws when it moves to another datacentre
	types       *rand.Rand       // draws the operations on counters, sets and maps
	commands    *rand.Rand       // draws the operations on mixed keys
	restores    *rand.Rand       // draws the restores
	ranges      *rand.Rand       // draws the ranges of rows
	contexts    []*clientContext // of its latest read or write, by index of the key
	receipts    []*retry.Receipt // of its writes, by index of the key; nil: there is none
}

// operation is an operation of a client. It may need several attempts.
type operation struct {
	client  *client
	key     *keyHistory
	op      clientop.Op
	options clientop.Options
	field   string // the only member or field that the client looks at; "": all
	write   *write // nil for a get
	// next returns what the node does with the result of a command that reads first, or nil.
	next            func(*clientop.Result) *operation
	seen            *clientContext // what a get must cover; nil: nothing
	mustSee         owed           // mints that a get must return or cover
	lostBefore      audit.Set      // mints that no disk had when it began
	mustFind        owed           // mints that a write to a mixed key must find
	mustSeeBlocking audit.Set      // mints that blocking gets had returned before it began
	layout          ring.Name      // the layout that all nodes used when it began, if there was one
	r               int            // effective R of a get
	began, timeout  time.Duration
	attempts        int
	possiblyWritten bool // the outcome of an attempt was unknown
	readModifyWrite bool // a get that a write with its context follows at once
	watches         bool // a range that is the list of a watch
	final           bool // it belongs to the checks at the end
	strict          bool // only owners vote
	apart           bool // the datacentres had their own copies when it began
	lossEvents      int  // that of the world when it began
	home            int  // whose owners had to answer when it began
	answeredIn      int  // the datacentre that has answered
	byWrongClock    bool // see readsByWrongClock
	byOldLayout     bool // see usesLayoutOfCopy
	// via and done are set for a request of a Cluster: the node that gets it, and who gets its result.
	via  *process
	done func(*clientop.Result)
}

// attempt is one request for an operation.
type attempt struct {
	number    int // its index in all attempts, and the ID of the request
	operation *operation
	node      *process
	gen       uint32 // of the process that has received it
	inSeries  uint8  // its number among the attempts at its write; 0 if they are not numbered
	sent      bool   // a process has received it
	answered  bool   // the process has answered
	began     time.Duration
	deadline  time.Duration // of the node, in virtual time
	reserve   time.Duration // its write must begin so long before the deadline
	done      bool          // the client no longer waits for it
	view      *core.View    // of its node when it arrived; may be nil
	seenAt    uint32        // the nodes that had all that it must cover when it arrived, as bits
	known     version.Clock // the context of a write, with the earlier writes of its client
	slice     []*attempt    // of the first key of a slice or a range: those of all its keys
}

func newClients(p *Plan) (all []*client) {
	for i := range p.Clients {
		all = append(all, newClient(p, i))
	}
	return all
}

func newClient(p *Plan, i int) *client {
	stream := func(name string) *rand.Rand { return core.Stream(p.Seed, "sim/"+name+"/"+string(rune('a'+i))) }
	return &client{
		index: i, pipelined: i < p.Pipelined, contexts: make([]*clientContext, p.countKeys()),
		rng: stream("client"), expiries: stream("ends"), seen: stream("seen"), places: stream("places"), types: stream("types"), commands: stream("commands"),
		restores: stream("restores"), ranges: stream("ranges"), receipts: make([]*retry.Receipt, p.countKeys()),
	}
}

// startBurst lets all clients work for a while.
func (w *workload) startBurst(b Burst) {
	w.latestBurst = b
	w.emit(burstBegan{})
	if withGuarded && w.guarded != nil {
		w.guarded.startBurst(b)
	}
	if w.onlyGuarded() {
		return
	}
	for _, c := range w.clients {
		if b.BlindPuts {
			c.blindPuts = 2 * id.MaxSiblings / len(w.clients)
		}
		c.busyUntil = max(c.busyUntil, w.now+b.For)
		w.wakeClient(c, drawTime(c.rng, 100*time.Millisecond))
	}
}

func (w *workload) wakeClient(c *client, after time.Duration) {
	if c.scheduled {
		return
	}
	c.scheduled = true
	w.queue.push(w.now+after, func() { w.runClient(c) })
}

// runClient begins the client's next operation, unless its burst is over.
func (w *workload) runClient(c *client) {
	c.scheduled = false
	if w.now >= c.busyUntil && c.blindPuts == 0 || w.healing {
		return
	}
	limit := 1
	if c.pipelined {
		limit = maxOutstanding
	}
	switch {
	case c.outstanding >= limit:
	case withRestores && c.blindPuts == 0 && c.restores.Float64() < w.plan.RestoreShare:
		w.startRestore(c)
	case withRows && w.plan.Rows && c.blindPuts == 0 && c.ranges.Float64() < rangeShare:
		w.startRange(c)
	default:
		w.startOperation(c.drawOperation(w.world))
	}
	if c.pipelined {
		w.wakeClient(c, c.drawPause())
	}
}

// useBurstTarget decides whether a request uses the key or node of a focused burst.
func (w *workload) useBurstTarget(rng *rand.Rand) bool {
	return w.latestBurst.Focused && w.now < w.latestBurst.At+w.plan.Warmup+w.latestBurst.For && rng.IntN(2) == 0
}

// isKeyIdle reports whether clients do not use a key now. The keys take turns, and each is idle
// for long enough to be removed.
func (w *workload) isKeyIdle(key int) bool {
	if w.plan.noIdleKeys {
		return false
	}
	turns := 3
	if w.plan.fewStops {
		turns = 2
	}
	return (key+int(w.now/w.plan.removalTime()))%turns == 0
}

// drawPause draws the time until the next operation. Half of the pauses are very short, so that
// clients compete.
func (c *client) drawPause() time.Duration {
	if c.blindPuts > 0 || c.rng.IntN(2) == 0 {
		return drawTime(c.rng, 4*time.Millisecond)
	}
	return drawTime(c.rng, 1200*time.Millisecond)
}

// drawOperation chooses the next operation.
func (c *client) drawOperation(w *world) *operation {
	w.load.moveClient(c)
	if c.blindPuts > 0 {
		c.blindPuts--
		return c.put(w, w.history.keys[w.load.latestBurst.Key], nil, false)
	}
	p := w.plan
	if withPlans && p.MixedShare > 0 && c.commands.Float64() < p.MixedShare {
		return c.drawMixed(w)
	}
	if p.TypedShare > 0 && c.types.Float64() < p.TypedShare {
		return c.drawTyped(w)
	}
	i := c.rng.IntN(p.Keys)
	if p.Skewed && c.rng.IntN(3) > 0 {
		i = c.rng.IntN(min(p.Keys, 3))
	}
	if w.load.useBurstTarget(c.rng) {
		i = w.load.latestBurst.Key
	}
	for w.load.isKeyIdle(i) {
		i = (i + 1) % p.Keys
	}
	k := w.history.keys[i]
	switch n := c.rng.IntN(100); {
	case n < 45:
		op := c.get(w, k)
		op.readModifyWrite = n < 25
		return op
	case n < 57: // with the client's own latest context
		return c.put(w, k, c.contexts[i], c.rng.IntN(5) == 0)
	case n < 69: // with an earlier context of any client
		return c.put(w, k, k.contexts[c.rng.IntN(len(k.contexts))], c.rng.IntN(5) == 0)
	case n < 76:
		return c.put(w, k, nil, false)
	case n < 95:
		return c.overwrite(w, k, n >= 91)
	}
	return c.put(w, k, c.contexts[i], true)
}

func (c *client) newOperation(w *world, k *keyHistory, op clientop.Op) *operation {
	o := &operation{client: c, key: k, op: op, r: w.plan.R, timeout: w.plan.RequestTimeout}
	o.timeout = pick(c.rng, o.timeout, o.timeout, 500*time.Millisecond, longestRequest)
	o.options.Quorum = pick(c.rng, clientop.QuorumDefault, clientop.QuorumDefault, clientop.QuorumStrict, clientop.QuorumSloppy)
	if w.plan.Strict && o.options.Quorum == clientop.QuorumSloppy {
		o.options.Quorum = clientop.QuorumDefault // otherwise most reads could not check strict quorums
	}
	if k.mixed != nil && !k.mixed.ofVisitor && (k.mixed.inTurn || c.commands.IntN(4) > 0) {
		o.options.Quorum = clientop.QuorumStrict // the judge knows more of these
	}
	o.strict = o.options.Quorum == clientop.QuorumStrict || o.options.Quorum == clientop.QuorumDefault && w.plan.Strict
	w.load.drawEach(o)
	return o
}

func (c *client) get(w *world, k *keyHistory) *operation {
	o := c.newOperation(w, k, clientop.OpGet)
	o.seen = c.drawSeen(w, k)
	if w.plan.VaryQuorums && c.rng.IntN(2) == 0 {
		o.options.R = 1 + c.rng.IntN(w.plan.N)
		o.r = o.options.R
	}
	if w.plan.BlockingShare > 0 && c.rng.Float64() < w.plan.BlockingShare {
		o.options.Repair, o.options.Quorum, o.strict = clientop.RepairBlocking, clientop.QuorumDefault, true
	}
	return o
}

// put returns a put or delete with a context, or without one if context is nil. A delete
// without a context becomes an overwrite, because it would be an error otherwise.
func (c *client) put(w *world, k *keyHistory, context *clientContext, remove bool) *operation {
	if k.mixed != nil {
		return c.putMixed(w, k, context, remove)
	}
	if context == nil && remove {
		return c.overwrite(w, k, true)
	}
	o := c.newWrite(w, k, remove)
	o.write.context = context
	return o
}

func (c *client) overwrite(w *world, k *keyHistory, remove bool) *operation {
	o := c.newWrite(w, k, remove)
	o.write.overwrite, o.options.Overwrite = true, true
	return o
}

func (c *client) newWrite(w *world, k *keyHistory, remove bool) *operation {
	h := w.history
	o := c.newOperation(w, k, clientop.OpPut)
	wr := &write{number: len(h.writes), key: k, tombstone: remove, required: w.plan.W, began: w.now}
	if w.plan.VaryQuorums && c.rng.IntN(2) == 0 {
		o.options.W = 1 + c.rng.IntN(w.plan.N)
		wr.required = o.options.W
	}
	switch {
	case remove:
		o.op = clientop.OpDelete
	case k.isTyped():
		wr.value = numberOf(c.types)
	default:
		padding := c.rng.IntN(200)
		if c.rng.IntN(200) == 0 {
			padding = c.rng.IntN(100_000)
		}
		wr.value = audit.NewValue(wr.number, k.key, padding)
		if !w.healing {
			o.options.Expires = expiresOf(w.load.drawExpiry(c.expiries))
		}
	}
	if remove || k.isTyped() || c.rng.Float64() >= w.plan.ZeroIDShare {
		wr.id = newWriteID(c.rng)
		h.byID[wr.id] = wr
	}
	o.options.WriteID = wr.id
	o.write = wr
	h.writes = append(h.writes, wr)
	return o
}

func newWriteID(rng *rand.Rand) (w version.WriteID) {
	binary.BigEndian.PutUint64(w[:8], rng.Uint64())
	binary.BigEndian.PutUint64(w[8:], rng.Uint64())
	return w
}

// startOperation begins an operation. A strict read must see the writes that are acknowledged
// by now.
func (w *workload) startOperation(o *operation) {
	w.noteBegin(o)
	w.beginAttempts(o)
	o.home = w.readDatacentre(w.startAttempt(o).node)
	w.noteEarlier(o)
}

// noteBegin counts an operation that begins, and notes the state of the world.
func (w *workload) noteBegin(o *operation) {
	o.client.outstanding++
	if m := o.key.mixed; m != nil {
		m.running++
	}
	o.lossEvents, o.apart, o.lostBefore = w.lossEvents, w.areDatacentresApart(), o.key.lost.Clone()
	w.report.Stats.operation(o)
}

// noteEarlier records when an operation begins, and which earlier writes it must see.
func (w *workload) noteEarlier(o *operation) {
	o.began = w.now
	if o.write != nil && o.key.mixed != nil {
		w.noteBeforeMixedWrite(o)
	}
	switch {
	case o.op == clientop.OpList && !o.strict: // unless the result says that it is incomplete
		o.mustSee = w.history.mustSee(o, enoughOwners(w.plan.N, w.plan.W))
	case !o.strict: // quorums with fallbacks may not overlap
	case o.op == clientop.OpGet, o.op == clientop.OpList:
		o.mustSee = w.history.mustSee(o, o.r)
		w.history.noteEarlierReads(o)
	case o.op == clientop.OpDelete && o.options.Overwrite, o.op == clientop.OpUpdate:
		o.mustSee = w.history.mustSee(o, w.plan.R)
	}
}

// noteBeforeMixedWrite records what a write to a mixed key has seen already, and what it must find at the owners.
func (w *workload) noteBeforeMixedWrite(o *operation) {
	o.write.covered = o.key.removedFor(o.write)
	switch {
	case o.write.context != nil:
		o.write.covered.AddAll(o.write.context.seen)
	case o.strict && o.mayReadOnlyW():
		o.mustFind = w.history.mustSee(o, min(w.plan.R, o.write.required))
	case o.strict:
		o.mustFind = w.history.mustSee(o, w.plan.R)
	}
}

// startAttempt sends a request for an operation to some node, which may not be an owner.
func (w *workload) startAttempt(o *operation) *attempt {
	p := o.via
	if p == nil {
		p = w.chooseNode(o.client)
	}
	arrives := w.now + drawTime(o.client.rng, 2*w.plan.Latency)
	a := w.newAttempt(o, p, arrives)
	w.showRequest(a, arrives-w.now, false)
	w.arriveAt(p, arrives, func() { w.submit(a) })
	w.planAbandoning(a, arrives)
	w.queue.push(a.deadline+answerGrace, func() { w.expireAttempt(a) })
	return a
}

// newAttempt records a request for an operation, which arrives at a node at a point in time.
func (w *workload) newAttempt(o *operation, p *process, arrives time.Duration) *attempt {
	o.attempts++
	if o.write != nil {
		o.write.attempts++
	}
	a := &attempt{number: len(w.attempts), operation: o, node: p, gen: p.gen, began: w.now, deadline: arrives + o.timeout}
	if o.write != nil && o.write.numbering != notNumbered {
		a.inSeries = o.write.series.Send(a.deadline)
	}
	w.attempts = append(w.attempts, a)
	return a
}

// chooseNode draws a node that clients know: one that has joined or, less often, one that still
// tries to join without a cluster of its own.
func (w *workload) chooseNode(c *client) *process {
	rng := c.rng
	away := func(p *process) bool { return c.datacentre != "" && w.datacentre(p.id) != c.datacentre }
	if p := w.nodes[w.latestBurst.Node]; p.joined && !away(p) && w.useBurstTarget(rng) {
		return p
	}
	var known []*process
	for _, p := range w.nodes {
		if away(p) {
			continue
		}
		hasSeeds := w.plan.Seeds[p.index] == joinBySeeds && !p.lostDisk.lacksSeeds
		if p.joined || p.created && hasSeeds && rng.IntN(4) == 0 {
			known = append(known, p)
		}
	}
	if len(known) == 0 {
		return w.anyMember()
	}
	return known[rng.IntN(len(known))]
}

// submit delivers the request of an attempt to its node.
func (w *workload) submit(a *attempt) {
	p, o := a.node, a.operation
	if !p.up { // the connection is refused
		w.finishAttempt(a, &clientop.Result{Code: contract.CodeStopped, Outcome: clientop.NotWritten})
		return
	}
	a.gen, a.sent = p.gen, true
	r := &clientop.Request{
		Req: clientop.ID(a.number), Op: o.op, Key: o.key.stored(), Names: o.names(), Options: o.options,
		Arrived: w.mono(p), Deadline: w.mono(p) + o.timeout, Trace: traceOf(a.number), Connection: w.connectionOf(clientop.ID(a.number)),
	}
	w.chooseFetch(r)
	r.WithCounts = true // as the shell does
	w.connect(r, a)
	if o.write != nil {
		if r.Update = o.write.update; r.Update == nil {
			r.Value = o.write.value
		}
		w.limitWrite(r, a, p)
		a.numberAttempt(r)
		if c := o.write.context; c != nil {
			r.Context, r.HasContext, r.Counts = c.clock, true, c.counts
		}
		a.known = r.Context.Join(r.Earlier)
	}
	if o.seen != nil {
		a.seenAt = w.holdersOfSeen(o)
		r.Context, r.HasContext = o.seen.clock, true
	}
	if o.key.mixed != nil && r.Options.Expires != 0 && !p.mayAcceptTTLsInTie() {
		r.Options.Expires += int64(p.skew) // clients say for how long a value lives
	}
	if t := o.write.transaction(); withPlans && t != nil {
		r.Update = skewed(*t, int64(p.skew))
	}
	if o.op == clientop.OpList {
		w.listRequest(r)
	}
	if withRestores && o.write != nil && o.write.restores {
		w.restoreRequest(p, o, r)
	}
	a.view = p.view
	w.input(p, w.shardOf(p, o.key.position()), r)
}

// namesLimits reports whether the client says until when a write may begin, as the Go client does. The others are like
// clients of HTTP.
func (c *client) namesLimits() bool { return c.index%2 == 0 }

// limitWrite says in a request what the client knows of its write. Where requests wait, some clients allow a write only half
// of its time to begin.
func (w *workload) limitWrite(r *clientop.Request, a *attempt, p *process) {
	o, c := a.operation, a.operation.client
	if w.plan.Calls.MaxRunning != 0 && c.index%4 == 2 && !o.write.restores {
		a.reserve = o.timeout / 2
		w.queues.beginBy[o.write] = max(w.queues.beginBy[o.write], a.deadline-a.reserve) // attempts may arrive in any order
	}
	if c.namesLimits() || o.write.remembers {
		r.BeginBy = max(1, a.deadline-a.reserve-p.born)
	}
	switch {
	case o.attempts == 1:
	case c.namesLimits():
		r.Options.Repeat = clientop.RepeatUnanswered
	default:
		r.Options.Repeat = clientop.RepeatNamed
	}
}

// handleReply checks a node's reply and sends it to the client.
func (w *workload) handleReply(p *process, r *clientop.Reply) {
	if r.Request.Req == joinReq {
		w.trace.printf(w.now, "%v join: %v %s", p.id, r.Result.Code, r.Detail)
		return
	}
	if r.Request.To != nil { // a watcher or a scenario judges the reply itself
		r.Request.To.Take(r)
		return
	}
	if withGuarded && r.Request.Guarded != nil {
		w.guarded.handleReply(p, r)
		return
	}
	if r.Request.Op == clientop.OpChange {
		w.crew.changeAnswered(p, r)
		return
	}
	if int(r.Request.Req) >= len(w.attempts) || w.attempts[r.Request.Req].node != p || w.attempts[r.Request.Req].gen != p.gen {
		w.fail("reply", "%v answers request %d, which it has not received", p.id, uint64(r.Request.Req))
		return
	}
	a := w.attempts[r.Request.Req]
	if a.answered {
		w.fail("reply", "%v answers request %d twice", p.id, uint64(r.Request.Req))
		return
	}
	if withRows && r.Request.ListsCollections() {
		w.answerCollectionList(p, a.slice, r)
		return
	}
	if withRows && (r.Request.Op == clientop.OpRange || r.Request.Op == clientop.OpWatch) {
		w.answerRange(p, a.slice, r)
		return
	}
	if withRestores && a.slice != nil {
		w.answerSlice(p, a.slice, r.Result)
		return
	}
	a.answered = true
	w.restoreValues(r)
	w.answerAttempt(p, a, &r.Result)
}

// answerAttempt checks the result of an attempt and sends it to the client.
func (w *workload) answerAttempt(p *process, a *attempt, r *clientop.Result) {
	a.operation.answeredIn, a.operation.byWrongClock = w.readDatacentre(p), w.readsByWrongClock(p, a.operation)
	a.operation.byOldLayout = w.usesLayoutOfCopy(p, a.operation.key)
	a.operation.listed(r)
	w.emit(answered{p, a, r})
	if w.continueCommand(p, a, r) {
		return
	}
	if !w.healing && !w.manual && w.clientRng.IntN(100) == 0 { // the connection fails
		w.report.Stats.RepliesLost++
		return
	}
	result, after := *r, drawTime(w.clientRng, 2*w.plan.Latency)
	w.showRequest(a, after, true)
	w.queue.push(w.now+after, func() { w.finishAttempt(a, &result) })
}

// expireAttempt ends an attempt at the client's timeout.
func (w *workload) expireAttempt(a *attempt) {
	if a.done {
		return
	}
	w.emit(timedOut{a})
	w.finishAttempt(a, &clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown})
}

// breakConnections ends the clients' connections to a process that has ended. Half of the
// clients notice it at once, the others at their timeouts.
func (w *workload) breakConnections(p *process) {
	for n := w.oldestAttempt; n < len(w.attempts); n++ {
		a := w.attempts[n]
		if a.done && n == w.oldestAttempt {
			w.oldestAttempt++
		}
		if !a.done && a.sent && a.node == p && !a.answered && w.clientRng.IntN(2) == 0 {
			w.finishAttempt(a, &clientop.Result{Code: contract.CodeStopped, Outcome: clientop.Unknown})
		}
	}
}

// finishAttempt ends an attempt. It ends the operation too, unless the operation is tried
// again.
func (w *workload) finishAttempt(a *attempt, r *clientop.Result) {
	if a.done {
		return
	}
	a.done = true
	if !w.awaitsQuiet(a, r) {
		w.continueOperation(a.operation, r)
	}
}

// continueOperation tries an operation again after an attempt with this result, or ends it.
func (w *workload) continueOperation(o *operation, r *clientop.Result) {
	if o.write != nil {
		o.possiblyWritten = o.possiblyWritten || r.Outcome == clientop.Unknown
		if w.shouldRetry(o, r) {
			w.report.Stats.Retries++
			o.write.mayBeLate = o.write.numbering == notNumbered
			w.startAttempt(o)
			return
		}
	}
	o.client.outstanding--
	if m := o.key.mixed; m != nil {
		m.running--
	}
	w.report.Stats.result(o, r)
	w.emit(finished{o, r})
	w.noteReceipt(o, r)
	w.continueClient(o, r)
}

// shouldRetry decides whether a write is sent again with the same write ID. Only writes that
// were possibly executed are, and the keys of each slice that has failed.
func (w *workload) shouldRetry(o *operation, r *clientop.Result) bool {
	if o.isSliced() && r.Outcome != clientop.Written && !w.healing {
		return true
	}
	if r.Outcome == clientop.Written || !o.possiblyWritten || o.write.id.IsZero() || o.write.onlyOnce() || o.attempts >= maxAttempts || w.healing {
		return false
	}
	return o.write.numbering != numberedByNode && o.client.rng.Float64() < w.plan.RetryShare
}

// continueClient plans the client's next operation. The write of a read-modify-write follows at
// once, other operations after a pause.
func (w *workload) continueClient(o *operation, r *clientop.Result) {
	c := o.client
	if o.done != nil {
		o.done(r)
		return
	}
	if o.final {
		return
	}
	if o.readModifyWrite && succeeded(r) && !w.healing {
		w.startOperation(c.put(w.world, o.key, c.contexts[o.key.index], c.rng.IntN(8) == 0))
		return
	}
	w.wakeClient(c, c.drawPause())
}

// succeeded reports whether a read has a result, which may be that there is no value, or a write is acknowledged.
func succeeded(r *clientop.Result) bool {
	return r.Code == contract.CodeOK || r.Code == contract.CodeNotFound
}

package guarded

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/remoteclock"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// maxRequests limits the requests of clients in a shard, and the proposals in its rounds.
	maxRequests = 16384

	// avoidFor is for how long requests avoid a node that has not answered, unless it is heard.
	avoidFor = time.Second

	// notReadyPause is the first pause after no node was ready for a request. It doubles up to lastPause.
	notReadyPause = 5 * time.Millisecond
)

// clientRole is the part of a Machine that runs the requests of this node's clients.
type clientRole struct {
	limiter  *admission.RequestLimiter[*request]
	clients  int
	serial   uint64              // of the latest write
	open     map[string][]uint64 // the serials of the writes that have not ended, ascending, by store key
	answers  []ownAnswer         // that they get at the end of this step
	usual    usualTime
	owners   []id.Node // memory for ownersOf
	sealings map[ring.Partition]*sealing
	// unsettled has the writes that have ended, but whose serials are still open, by these serials.
	unsettled map[uint64]*unsettledWrite
	// openSteps counts the requests of transactions that may still hold or reserve a key.
	openSteps map[attemptAt]int
}

func newClientRole(c Config) clientRole {
	return clientRole{
		limiter: newLimiter(c), open: map[string][]uint64{}, openSteps: map[attemptAt]int{}, sealings: map[ring.Partition]*sealing{},
		unsettled: map[uint64]*unsettledWrite{},
	}
}

// request is a client's read or write. It asks one node after the other to propose it, until one has the result.
type request struct {
	ticket
	*clientop.Request
	m         *Machine
	key       kvstore.GuardedKey
	partition ring.Partition
	serial    uint64        // of a write that must not be executed twice; of its first try if it only sets the expiry
	try       uint64        // how often a write that only sets the expiry has lost
	clock     time.Duration // the wall time at which Mono was 0, when its expiry was computed
	began     time.Duration // Mono

	// settleUntil is the Mono until which the write can be settled after an unknown outcome; 0: it cannot.
	settleUntil time.Duration

	asked   []id.Node     // since the latest pause; the last one has not answered yet
	askedAt time.Duration // Mono at which the last one was asked
	pauses  int
	refusal contract.Code // the most telling one of the nodes that were asked
	// sent counts the messages to other nodes that may have arrived, and proposed says that this node has asked the owners
	// to accept the write. In both cases it may be executed.
	sent     int
	proposed bool
	// contended says that a proposer has let the request wait for other writes shortly before its deadline.
	contended bool
	stalled   bool // see clientop.Request.IsStalled
	// triedHere says that this node has tried to answer the read itself, although another owner is the key's proposer.
	triedHere bool
	// checks says that the request is a create that only reads its key so far; see probablyLoses.
	checks bool

	shared       sharedRead
	unchangedFor time.Duration // see clientop.Result
	transfer     transfer      // at the node asked last

	needsClock *contact // the node asked last, while the write waits for its clock
	// unanswered has the limits of the writes that other nodes may still begin. Until then the client gets no error, because
	// it would go on to newer writes. failed says that the request waits only for this.
	unanswered []sentWrite
	failed     bool
	// acceptedUntil is the Mono until which an owner may accept the write in a short round that has failed. It delays the error too.
	acceptedUntil time.Duration

	traffic core.Traffic  // set when it begins
	replyAt time.Duration // Mono, if the client is slowed down; otherwise 0
}

// sentWrite is a write that a node may begin until a time of this node's Mono.
type sentWrite struct {
	to    id.Node
	until time.Duration
}

// ownAnswer is the answer of a round to a request of this node.
type ownAnswer struct {
	request *request
	core.Proposed
}

// Submit takes a client's request: it begins, waits or is refused.
func (m *Machine) Submit(now core.Now, q *clientop.Request, out *core.Out) {
	w := &q.Guarded.Write
	invariant.Require(w.Value.Omitted == 0 || w.If == clientop.IfVersion, "a write without its data names the version that has it")
	switch {
	case m.view.ReadLayout() == nil:
		m.finish(q, clientop.NotExecuted(contract.CodeNotReady), out)
	case q.Op == clientop.OpGuardedListen:
		m.listen(now, q, out)
	case q.Guarded.Settles != 0 && !m.canSettle(now, q):
		m.finish(q, clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}, out)
	case m.clients >= maxRequests:
		m.finish(q, clientop.NotExecuted(contract.CodeOverloaded), out)
	case q.Op == clientop.OpGuardedList && q.Client != nil && !q.Client.Begins():
		m.finish(q, clientop.NotExecuted(contract.CodeTimeout), out)
	case q.Op == clientop.OpGuardedList:
		m.list(now, q, out)
	case q.Guarded.Resumes:
		m.resumeAtProposer(now, q, out)
	case q.Guarded.MayGuess && m.answerWithGuess(now, q, out):
	default:
		r := &request{
			Request: q, m: m, key: kvstore.NewGuardedKey(q.Guarded.Database, q.Key), partition: m.view.ReadLayout().At(q.Key.Position()),
			clock: now.Wall - now.Mono,
		}
		r.Deadline = min(r.Deadline, now.Mono+id.MaxMessageAge, cmp.Or(q.Guarded.Until, core.Never))
		m.clients++
		if q.Guarded.Settles != 0 {
			r.takeOverSerial()
		} else if q.Op.IsWrite() && !q.Guarded.Step.CleansUp() {
			r.openSerial(now, out)
		}
		r.countStep(1)
		r.admit(now, out)
	}
	m.endStep(now, out)
}

// openSerial prepares a write that must not be executed twice.
func (r *request) openSerial(now core.Now, out *core.Out) {
	m := r.m
	m.serial++
	r.serial, m.open[string(r.key.Data())] = m.serial, append(m.open[string(r.key.Data())], m.serial)
	if r.Guarded.SettleFor > 0 {
		r.settleUntil = now.Mono + min(r.Guarded.SettleFor, id.MaxMessageAge)
	}
	if r.Options.OnlyExpiry {
		r.beginExpiry(now, out)
	}
	r.checks = r.probablyLoses(now, out)
}

// answerWithGuess answers a read from this node's record, and reports whether it did.
func (m *Machine) answerWithGuess(now core.Now, q *clientop.Request, out *core.Out) bool {
	v, ok := m.guess(now, kvstore.NewGuardedKey(q.Guarded.Database, q.Key), out)
	v = v.Within(allowance(q))
	if ok && m.endsRead(q, &v) {
		result := clientop.Result{Code: contract.CodeOK, Outcome: clientop.NotWritten, Guarded: &v, Unconfirmed: true}
		out.Replies = append(out.Replies, clientop.Reply{Request: q, Result: result})
	}
	return ok
}

// finish answers a client.
func (m *Machine) finish(q *clientop.Request, result clientop.Result, out *core.Out) {
	if !m.endsRead(q, result.Guarded) {
		return
	}
	m.requests[q.Op][result.Code]++
	out.Replies = append(out.Replies, clientop.Reply{Request: q, Result: result})
}

// askNext passes the request to the next node. When all have refused it, it pauses or fails.
func (r *request) askNext(now core.Now, out *core.Out) {
	invariant.Check(!r.failed, "a request that has failed asks no further node")
	m := r.m
	r.needsClock = nil
	r.transfer = transfer{}
	if code := r.obstacle(now); code != contract.CodeOK {
		r.refusal = code
		r.pause(now, out)
		return
	}
	to, ok := r.nextNode(now)
	if !ok {
		r.pause(now, out)
		return
	}
	invariant.Check(!slices.Contains(r.asked, to), "a request asks each node once between two pauses")
	tentative := to != m.config.Self && r.mayReadHere()
	if tentative {
		to = m.config.Self
		r.triedHere = true
	}
	r.asked = append(r.asked, to)
	r.askedAt = now.Mono
	if to == m.config.Self {
		m.wakeAt(&r.ticket, r.Deadline)
		m.propose(now, &proposal{Propose: r.message(), start: m.config.Start, deadline: r.Deadline, request: r, tentative: tentative}, out)
		return
	}
	c := m.contact(to)
	if !r.Op.IsWrite() || c.knowsClock(now) {
		r.forward(now, c, out)
		return
	}
	r.needsClock, c.waiting = c, append(c.waiting, r)
	c.ping(now, r.key, out)
	m.wakeAt(&r.ticket, min(now.Mono+r.patience(now, to), r.Deadline))
}

func (r *request) message() *core.Propose {
	message := &core.Propose{Key: r.key, Step: r.Guarded.Step, Peeks: r.peeks(), Allowance: allowance(r.Request)}
	if r.serial != 0 && !r.checks {
		message.Write, message.Serial, message.Open = &r.Guarded.Write, r.serial+r.try, r.m.open[string(r.key.Data())][0]
	}
	if r.Options.OnlyExpiry && message.Write != nil && r.m.mayKeepDataInWrites() {
		message.Allowance = r.m.smallDataBytes() // after a loss, the next try needs only the version
	}
	invariant.Check(message.Open <= message.Serial, "a write that is sent does not count as ended")
	return message
}

// peeks reports whether the owners should not count the request as a use of its key.
func (r *request) peeks() bool {
	isUse := !r.Guarded.Peeks && !r.Options.OnlyExpiry
	return r.Op == clientop.OpGuardedGet && !isUse
}

// forward sends the request to a peer. That may begin a write for a peer timeout longer than this node waits for it.
func (r *request) forward(now core.Now, c *contact, out *core.Out) {
	invariant.Check(!r.Op.IsWrite() || c.knowsClock(now), "a write is forwarded only with a limit on the receiver's clock")
	m, message, due := r.m, r.message(), now.Mono+r.patience(now, c.node)
	if r.needsClock = nil; r.Op.IsWrite() {
		until := min(due+m.config.PeerTimeout, r.Deadline)
		message.Start, message.BeginBy, r.unanswered = c.clock.start, c.clock.Earliest(until), append(r.unanswered, sentWrite{c.node, until})
	}
	message.Write = r.withoutKeptData(now, message, out)
	if r.sent++; r.sent == 1 {
		m.counters.Forwarded++
	}
	m.sendFor(r.traffic, r.id, c.node, r.partition, r.keptUntil(), message, out) // a write has its limit in BeginBy
	if isLarge(r.Size()) {
		r.awaitTransfer(now, c, due)
		return
	}
	m.wakeAt(&r.ticket, min(due, r.Deadline))
}

// noteAnswer notes that a node will not begin one of the writes that it was sent.
func (r *request) noteAnswer(from id.Node) {
	if i := slices.IndexFunc(r.unanswered, func(w sentWrite) bool { return w.to == from }); i >= 0 {
		r.unanswered = slices.Delete(r.unanswered, i, i+1)
	}
}

// obstacle returns why no node should be asked at present, or CodeOK.
func (r *request) obstacle(now core.Now) contract.Code {
	switch {
	case r.wasAbandonedInFlight(now):
		return contract.CodeTimeout
	case !r.m.reachesMajority(r.partition):
		return contract.CodeNoMajority
	case r.wouldOvertake():
		return contract.CodeNotReady
	case r.Guarded.Write.Value.Expires == 0 && r.Guarded.Write.Value.Time == 0, r.sent > 0, r.proposed:
		return contract.CodeOK
	case (now.Wall - now.Mono - r.clock).Abs() > core.NormalClockError: // the expiry was computed by another clock
		return contract.CodeWrongClock
	}
	return r.m.clockCode(now)
}

// wasAbandonedInFlight reports whether the write has begun before a pause of this node, and its client has closed the connection. That
// client may have written a newer value meanwhile, which a further try would replace.
func (r *request) wasAbandonedInFlight(now core.Now) bool {
	if !r.stalled && r.began < now.Paused {
		r.stalled = r.IsAbandoned(now.Mono, now.Paused)
	}
	return r.stalled
}

// nextNode returns the first live owner that was not asked yet, and at last this node.
func (r *request) nextNode(now core.Now) (id.Node, bool) {
	m := r.m
	for _, n := range m.ownersOf(r.partition) {
		if r.mayAsk(now, n) && !slices.Contains(r.asked, n) {
			return n, true
		}
	}
	return m.config.Self, !slices.Contains(r.asked, m.config.Self)
}

// mayAsk reports whether a node should be asked to propose this request.
func (r *request) mayAsk(now core.Now, n id.Node) bool {
	if r.m.isLive(now, n) {
		return true
	}
	// An avoided node that has answered its ping may have been slow for another key. Transactions return to it at once, because at
	// another proposer they would bypass its waitlists and reservations, and make the attempts of all other nodes lose.
	return r.Guarded.Step != nil && r.m.isAlive(n) && !r.m.contact(n).awaitsPing()
}

// isLive reports whether a node should be asked to propose.
func (m *Machine) isLive(now core.Now, n id.Node) bool {
	return n == m.config.Self || m.isAlive(n) && m.contact(n).avoided <= now.Mono
}

// isAlive reports whether a peer can propose, even if it was slow lately.
func (m *Machine) isAlive(n id.Node) bool {
	peer, reached := m.reach(n)
	return reached && peer.Status == core.Alive
}

// ownersOf returns the owners of a partition in the older live group. Before the first guard they are those of the
// layouts, so that the first datacentre hears that one is needed. The result is valid until the next call.
func (m *Machine) ownersOf(p ring.Partition) []id.Node {
	m.owners = m.owners[:0]
	if g := m.view.Guard; g != nil {
		for _, d := range g.Live[0].Owners(p) {
			m.owners = append(m.owners, d.Node)
		}
	} else if l := m.view.ReadLayout(); l != nil {
		m.owners = append(m.owners, l.Owners(p)...)
		for i := range m.view.OtherDatacentres {
			m.owners = append(m.owners, m.view.OtherDatacentres[i].Layouts.Newest().Owners(p)...)
		}
	}
	return m.owners
}

// reachesMajority reports whether more than half of the owners in each live group may vote, by this node's view.
func (m *Machine) reachesMajority(p ring.Partition) bool {
	g := m.view.Guard
	if g == nil {
		owners := m.ownersOf(p)
		return 2*countFunc(owners, func(n id.Node) bool { _, ok := m.reach(n); return ok }) > len(owners)
	}
	return !slices.ContainsFunc(g.Live, func(group *decision.Group) bool {
		return group.Majority(p) > countFunc(group.Owners(p), func(d decision.Disk) bool {
			_, ok := m.reach(d.Node)
			return ok && (group != g.Live[0] || m.hasDisk(d))
		})
	})
}

// pause has the request begin again after a pause if nodes were not ready. Otherwise it fails.
func (r *request) pause(now core.Now, out *core.Out) {
	if r.refusal != contract.CodeNotReady && r.refusal != 0 {
		r.fail(now, out)
		return
	}
	r.asked = r.asked[:0]
	r.m.wakeAt(&r.ticket, min(now.Mono+min(notReadyPause<<min(r.pauses, 8), lastPause), r.Deadline))
	r.pauses++
}

// fail ends the request with its refusal, when no node may begin or accept it any more.
func (r *request) fail(now core.Now, out *core.Out) {
	r.failed = true
	r.asked = r.asked[:0]
	for _, w := range r.unanswered {
		if w.until > now.Mono {
			// The write may still arrive within its limit. If the client got the error and wrote again, the first
			// write could undo the second.
			r.m.wakeAt(&r.ticket, w.until)
			return
		}
	}
	if r.acceptedUntil > now.Mono {
		// If the client got the error and found the key unchanged, the write could still appear.
		r.m.wakeAt(&r.ticket, r.acceptedUntil)
		return
	}
	r.end(now, r.refusal, nil, out)
}

func (r *request) deliver(now core.Now, e *core.Envelope, out *core.Out) {
	switch a := e.Msg.(type) {
	case *core.Proposed:
		r.answered(now, e.From, a, out)
	case *core.Refused:
		r.answered(now, e.From, &core.Proposed{Code: contract.CodeNotReady}, out)
	}
}

func (r *request) answered(now core.Now, from id.Node, a *core.Proposed, out *core.Out) {
	r.waitedForAnswer(now, from, a)
	within := min(a.AcceptedWithin+a.AcceptedWithin/remoteclock.Drift, r.Deadline-now.Mono)
	r.acceptedUntil = max(r.acceptedUntil, now.Mono+within)
	switch r.noteAnswer(from); {
	case a.Code == contract.CodeConditionFailed && r.Options.OnlyExpiry:
		r.retryExpiry(now, &a.Value, out)
	case isResult(a.Code) && r.checks:
		r.endCheck(now, &a.Value, out)
	case isResult(a.Code):
		if !r.Guarded.Step.Is(clientop.WaitStep) { // its time says nothing about the proposer
			r.m.usual.add(now, now.Mono-r.began)
		}
		// Further commands for the key may wait behind this one, and need the rest of the timeout.
		if delay := min(a.Delay, core.MaxCacheDelay, (r.Deadline-now.Mono)/4); delay > 0 {
			r.replyAt = now.Mono + delay
		}
		r.end(now, a.Code, &a.Value, out)
	case a.Code == contract.CodeSetTooLarge:
		r.end(now, a.Code, nil, out)
	case r.failed:
		r.fail(now, out)
	case !r.awaits(from) || now.Mono >= r.Deadline:
	case a.Again:
		r.contended = r.Deadline-now.Mono < transactionPatience
		// The request returns to the first live owner, which may have been slow only once. The other nodes reserve the key
		// and end their holds there, so at another proposer it would never get its turn.
		r.asked = r.asked[:0]
		r.askNext(now, out)
	case a.Code == contract.CodeTimeout && r.transfer.until != 0:
		// The write has waited behind a large value for longer than its limit allows. The proposer works, so it gets the next try.
		r.asked = r.asked[:0]
		r.askNext(now, out)
	default:
		if r.refusal != contract.CodeNotReady || a.Code != contract.CodeWrongClock { // a clock that is not compared yet may be right
			r.refusal = a.Code
		}
		r.askNext(now, out)
	}
}

// isResult reports whether the code of an answer says what the owners have decided.
func isResult(code contract.Code) bool {
	return code == contract.CodeOK || code == contract.CodeNotFound || code == contract.CodeConditionFailed
}

// awaits reports whether a node is the one that was asked last.
func (r *request) awaits(n id.Node) bool { return len(r.asked) > 0 && r.asked[len(r.asked)-1] == n }

func (r *request) sendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	r.sent--
	r.noteAnswer(e.To)
	r.m.contact(e.To).avoided = now.Mono + avoidFor
	if r.awaits(e.To) {
		r.askNext(now, out)
	}
}

func (r *request) wake(now core.Now, out *core.Out) {
	r.waitedInVain(now)
	switch {
	case r.failed:
		r.fail(now, out)
		return
	case now.Mono >= r.Deadline && len(r.asked) == 0 && r.refusal == contract.CodeNotReady:
		r.end(now, contract.CodeNotReady, nil, out)
		return
	case now.Mono >= r.Deadline:
		r.end(now, contract.CodeTimeout, nil, out)
		return
	case r.keepsWaiting(now, out), r.waitsForNeededOwner(now, out):
		return
	case len(r.asked) > 0:
		c := r.m.contact(r.asked[len(r.asked)-1])
		c.avoided = now.Mono + avoidFor
		c.ping(now, r.key, out)
		r.m.counters.Repeated++
	}
	r.refusal = 0
	r.askNext(now, out)
}

// end ends a request that has begun, and answers the client. value is nil if there is no result.
func (r *request) end(now core.Now, code contract.Code, value *clientop.GuardedValue, out *core.Out) {
	invariant.Check(r.id != 0, "a request ends once")
	r.m.end(&r.ticket)
	r.finish(now, code, value, out)
}

// finish is end for a request without a ticket.
func (r *request) finish(now core.Now, code contract.Code, value *clientop.GuardedValue, out *core.Out) {
	traffic := r.m.limiter.Finished(now.Mono, r.Connection, now.Mono-r.began, r.target(value))
	if !r.Background {
		r.m.config.Served.Add(traffic)
	}
	r.answer(code, value, out)
}

// answer answers the client.
func (r *request) answer(code contract.Code, value *clientop.GuardedValue, out *core.Out) {
	invariant.Check(r.m.clients > 0, "a client gets one answer")
	m, result := r.m, clientop.Result{Code: code, Guarded: value, Outcome: clientop.NotWritten}
	r.countStep(-1)
	if m.clients--; r.Op.IsWrite() {
		switch {
		case code == contract.CodeOK:
			result.Outcome = clientop.Written
			if g := m.view.Guard; g != nil {
				result.Acknowledged = g.Live[0].Majority(r.partition)
			}
		case value == nil && !r.checks && (r.sent > 0 || r.proposed):
			result.Outcome = clientop.Unknown
			result.Code = codeOfUnknown(code)
		}
		r.endSerial(&result)
	}
	result.Stalled, result.UnchangedFor = r.stalled, r.unchangedFor
	result.Contended = r.contended && result.Code == contract.CodeTimeout
	m.finishAt(r.replyAt, r.Request, result, out)
}

// closeSerial notes that a write has ended, so that the owners may drop its outcome.
func (cr *clientRole) closeSerial(key kvstore.GuardedKey, serial uint64) {
	open := slices.DeleteFunc(cr.open[string(key.Data())], func(other uint64) bool { return other == serial })
	if len(open) == 0 {
		delete(cr.open, string(key.Data()))
	} else {
		cr.open[string(key.Data())] = open
	}
}

// codeOfUnknown replaces the codes that tell clients that nothing was written.
func codeOfUnknown(code contract.Code) contract.Code {
	if code == contract.CodeNoMajority || code == contract.CodeStorageFull || code == contract.CodeStopped {
		return code
	}
	return contract.CodeTimeout
}

func (r *request) abandon(out *core.Out) {
	r.m.end(&r.ticket)
	r.answer(contract.CodeStopped, nil, out)
}

func countFunc[T any](all []T, counts func(T) bool) (n int) {
	for _, one := range all {
		if counts(one) {
			n++
		}
	}
	return n
}

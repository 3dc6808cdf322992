package guarded

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The reads that begin in one drain share their messages. Each is tested as a list tests its keys: a majority of the owners must have
// accepted the same ballot and promised no higher one, and the value must be neither held nor expired. A read that fails the test becomes a
// usual one, with a round of its own. answermany.go has the owner's side.

// maxSharedTries limits how often a read joins a shared question. The second try avoids an owner that has not answered the first.
const maxSharedTries = 2

// sharedRead is what a request knows during its test.
type sharedRead struct {
	try     int // counts its tests; the answers for earlier ones are ignored
	awaited int // the number of answers that are missing; 0: it is not being tested
	// found has the ballot of the first answer, the state of the answer that has one, and the highest age.
	found core.KeyState
	since time.Duration // Mono since which all owners that have answered have had that state
}

// readQuestion is a ReadMany with the reads that wait for its answer. It takes further keys until the drain ends.
type readQuestion struct {
	ticket
	questionAddress
	m       *Machine
	message *core.ReadMany
	asked   time.Duration // Mono
	reads   []askedRead   // one for each key
}

// questionAddress is equal for the keys that can share a question.
type questionAddress struct {
	to     decision.Disk
	shard  int
	pause  uint64
	resume bool
}

type askedRead struct {
	*request
	try int
}

// reader is an owner that a read may ask.
type reader struct {
	disk   decision.Disk
	trip   time.Duration
	shards int
	// distance orders the peers that are equally near. Each node begins behind itself, so that all share the reads, and yet the keys
	// of one drain need few messages.
	distance int
	usable   bool
}

// sharedReads is the part of a Machine that lasts for one drain, or until the view changes.
type sharedReads struct {
	questions []*readQuestion
	readers   []reader // the owners that reads have considered
	chosen    []reader // memory for chooseOwners
}

func (s *sharedReads) reset() {
	clear(s.questions)
	s.questions, s.readers = s.questions[:0], s.readers[:0]
}

// mayShare reports whether the request is a read that the test can answer.
func (r *request) mayShare() bool {
	m, step := r.m, r.Guarded.Step
	reservesNothing := step == nil || step.Kind == clientop.ReadStep && step.Losses == 0
	if r.Op != clientop.OpGuardedGet || !reservesNothing || r.ExpectedBytes > m.config.SmallBytes || r.shared.try == maxSharedTries {
		return false
	}
	if g := m.view.Guard; g == nil || g.IsChanging() || m.view.Agreed < core.FormatManyKeys {
		return false
	}
	running := m.rounds[string(r.key.Data())]
	return running == nil || running.step == reading
}

// needsProposer reports whether the read of a transaction must respect the reservations and pauses, which only the key's proposer knows.
func (r *request) needsProposer() bool { return r.Guarded.Step != nil && !r.Guarded.AtAnyOwner }

// shareOrAsk adds the request to shared questions if it can, and otherwise asks a proposer.
func (r *request) shareOrAsk(now core.Now, out *core.Out) {
	if !r.mayShare() || !r.share(now, out) {
		r.askAlone(now, out)
	}
}

func (r *request) askAlone(now core.Now, out *core.Out) {
	r.shared = sharedRead{try: maxSharedTries}
	r.m.start(r)
	r.askNext(now, out)
}

// share adds the read to the questions for a majority of its owners. It reports false if the read would probably fail the test.
func (r *request) share(now core.Now, out *core.Out) bool {
	m := r.m
	owners := m.chooseOwners(r.partition, r.needsProposer())
	if len(owners) == 0 {
		return false
	}
	r.shared = sharedRead{try: r.shared.try + 1, awaited: len(owners)}
	proposer := m.view.Guard.Live[0].Owners(r.partition)[0]
	read := core.KeyRead{Key: r.key, Allowance: cmp.Or(allowance(r.Request), clientop.AnyBytes), Peeks: r.peeks()}
	for _, owner := range owners {
		read.AtProposer = r.needsProposer() && owner.disk == proposer
		if owner.disk.Node != m.config.Self {
			r.ask(now, owner, read, out)
		} else if !r.askSelf(now, &read, out) { // this node is the first of the owners, so no question has the key yet
			return false
		}
		read.Allowance = 0 // one state is enough
	}
	if r.shared.awaited == 0 {
		r.endTest(now, out)
	}
	return true
}

// askSelf takes this node's answer, and reports whether the test goes on.
func (r *request) askSelf(now core.Now, read *core.KeyRead, out *core.Out) bool {
	m := r.m
	if out.PrefetchMode == core.PrefetchAll && !m.records.isInMemory(r.key.Data()) {
		return false // a usual read does not block the shard with a slow disk
	}
	own, size := m.answerKey(now, read, r.pausesFor(read), out)
	if !own.Settled || size > m.config.SmallBytes || keystate.HoldIn(own.State) != nil {
		return false
	}
	r.shared.found, r.shared.since = own, now.Mono-own.UnchangedFor
	r.shared.awaited--
	return true
}

// pausesFor returns the attempt for which the receiver of a question holds back writes, or 0.
func (r *request) pausesFor(read *core.KeyRead) uint64 {
	if read.AtProposer && r.Guarded.Pauses {
		return r.Guarded.Step.ID
	}
	return 0
}

// chooseOwners returns a majority of a partition's owners that will probably answer soon, or none. This node comes first if it is an
// owner. The result is valid until the next call.
func (m *Machine) chooseOwners(p ring.Partition, withProposer bool) []reader {
	group, s := m.view.Guard.Live[0], &m.sharedReads
	owners := group.Owners(p)
	s.chosen = s.chosen[:0]
	for i, owner := range owners {
		switch candidate, isNeeded := m.readerOf(owner), withProposer && i == 0; {
		case isNeeded && !candidate.usable:
			return nil
		case isNeeded && owner.Node != m.config.Self:
			candidate.trip, candidate.distance = 0, 0
			s.chosen = append(s.chosen, candidate)
		case candidate.usable:
			s.chosen = append(s.chosen, candidate)
		}
	}
	slices.SortFunc(s.chosen, func(a, b reader) int { return cmp.Or(cmp.Compare(a.trip, b.trip), a.distance-b.distance) })
	if len(s.chosen) < group.Majority(p) {
		return nil
	}
	return s.chosen[:group.Majority(p)]
}

// readerOf returns what this node knows about an owner.
func (m *Machine) readerOf(owner decision.Disk) reader {
	s := &m.sharedReads
	if i := slices.IndexFunc(s.readers, func(r reader) bool { return r.disk == owner }); i >= 0 {
		return s.readers[i]
	}
	r := reader{disk: owner, distance: -1, usable: owner == m.disk() && owner.Instance != 0}
	if i := slices.IndexFunc(m.view.Peers, func(p core.Peer) bool { return p.ID == owner.Node }); i >= 0 {
		c := m.contact(owner.Node)
		r.trip, r.distance, r.shards = m.view.Peers[i].Trip, 1+i, cmp.Or(c.shards, m.config.Shards)
		r.usable = m.isAlive(owner.Node) && m.hasDisk(owner) && !c.late
		if owner.Node < m.config.Self {
			r.distance += len(m.view.Peers)
		}
	}
	s.readers = append(s.readers, r)
	return r
}

// ask adds the request's key to the question for an owner.
func (r *request) ask(now core.Now, owner reader, read core.KeyRead, out *core.Out) {
	q := r.m.questionFor(now, owner, r.partition, questionAddress{pause: r.pausesFor(&read)}, out)
	q.message.Keys = append(q.message.Keys, read)
	q.reads = append(q.reads, askedRead{r, r.shared.try})
	if q.due == 0 || r.Deadline < q.due {
		r.m.wakeAt(&q.ticket, min(q.asked+r.m.readPatience()+owner.trip, r.Deadline))
	}
}

// questionFor returns the question of this drain for an owner's shard. address has the remaining parts of its address.
func (m *Machine) questionFor(now core.Now, owner reader, p ring.Partition, address questionAddress, out *core.Out) *readQuestion {
	s := &m.sharedReads
	address.to, address.shard = owner.disk, int(p)%owner.shards
	for _, q := range slices.Backward(s.questions) {
		if q.questionAddress == address && len(q.reads) < core.MaxKeyReads && (q.id != 0 || address.resume) {
			return q
		}
	}
	q := &readQuestion{questionAddress: address, m: m, asked: now.Mono}
	q.message = &core.ReadMany{Guard: m.view.Guard.Name, Pause: address.pause, Resume: address.resume}
	m.start(q)
	m.send(q.id, owner.disk.Node, p, now.Mono+peercall.AnswerTime, q.message, out) // no message leaves before EndBatch
	if address.resume {
		m.end(&q.ticket)
	}
	s.questions = append(s.questions, q)
	return q
}

func (q *readQuestion) deliver(now core.Now, e *core.Envelope, out *core.Out) {
	m := q.m
	if refused, ok := e.Msg.(*core.Refused); ok && refused.Why == core.RefusedStale {
		out.Reports = append(out.Reports, core.PeerReport{Peer: e.From, GuardAhead: true})
	}
	a, ok := e.Msg.(*core.ReadManyReply)
	// Another disk of that node may lack values that the disk in the guard has accepted.
	counts := ok && a.Disk == q.to.Instance && len(a.States) == len(q.reads)
	if counts {
		m.contact(e.From).shards = a.Shards
	}
	q.end(now, func(i int, r *request) {
		if counts {
			r.takeState(now, &a.States[i], out)
		} else {
			r.askAlone(now, out)
		}
	})
}

func (q *readQuestion) sendFailed(now core.Now, _ *core.Envelope, out *core.Out) { q.wake(now, out) }

// wake lets the reads ask other owners.
func (q *readQuestion) wake(now core.Now, out *core.Out) {
	q.m.contact(q.to.Node).late = true
	q.m.sharedReads.reset()
	q.end(now, func(_ int, r *request) { r.shareOrAsk(now, out) })
}

func (q *readQuestion) abandon(out *core.Out) {
	q.m.end(&q.ticket)
	for _, r := range q.reads {
		if r.isAwaited() {
			r.shared.awaited = 0
			r.abandon(out)
		}
	}
}

// end ends the question, and calls then with each read that still waits for it.
func (q *readQuestion) end(now core.Now, then func(i int, r *request)) {
	q.m.noteReadTime(now.Mono - q.asked)
	q.m.end(&q.ticket)
	for i, r := range q.reads {
		if r.isAwaited() {
			r.waitedFor(now, q.to.Node)
			then(i, r.request)
		}
	}
}

func (r askedRead) isAwaited() bool { return r.try == r.shared.try && r.shared.awaited > 0 }

// takeState takes a peer's answer.
func (r *request) takeState(now core.Now, s *core.KeyState, out *core.Out) {
	found := &r.shared.found
	if !s.Settled || found.Settled && found.Accepted != s.Accepted {
		// The newest state may be undecided. If this read showed it, the next one could ask other owners, and show the older state again.
		r.askAlone(now, out)
		return
	}
	found.Settled, found.Accepted, found.Lived = true, s.Accepted, max(found.Lived, s.Lived)
	r.shared.since = max(r.shared.since, now.Mono-s.UnchangedFor/2) // the peer's clock may run faster
	if s.State != nil {
		found.State, found.Omitted = s.State, s.Omitted
	}
	if r.shared.awaited--; r.shared.awaited == 0 {
		r.endTest(now, out)
	}
}

// endTest answers the read with the state that a majority has, unless its value needs a decision.
func (r *request) endTest(now core.Now, out *core.Out) {
	m, found := r.m, &r.shared.found
	s, err := keystate.DecodeState(found.State)
	lacksClock := s.NeedsWallClock() && !m.hasRightClock(now)
	// The transaction of a hold may have committed, and an expiry is decided like a write.
	isOpen := s.Hold != nil || isExpired(&s.Value, found.Lived, now.Wall)
	if err != nil || lacksClock || isOpen || m.view.Guard == nil {
		r.askAlone(now, out)
		return
	}
	s.Value.Omitted = found.Omitted
	s.DeriveStamp(found.Accepted)
	v := withTimeLeft(s.Value, found.Lived, now.Wall)
	if r.Guarded.Step != nil {
		v.Stamp = s.Stamp
	}
	r.reportUse(now, &v, out)
	m.counters.Rounds++
	r.unchangedFor = max(0, r.Arrived-r.shared.since)
	r.finish(now, codeOfRead(&v), &v, out)
}

// reportUse is rounds.reportUse for a read that has passed the test.
func (r *request) reportUse(now core.Now, v *clientop.GuardedValue, out *core.Out) {
	m := r.m
	if r.peeks() || !v.Exists() || m.evictorOf(r.key.Database()) == nil {
		return
	}
	asked := m.chooseOwners(r.partition, r.needsProposer())
	for _, owner := range m.view.Guard.Live[0].Owners(r.partition) {
		if m.isAlive(owner.Node) && !slices.ContainsFunc(asked, func(a reader) bool { return a.disk == owner }) {
			m.sendUse(now, owner.Node, r.partition, r.key, out)
		}
	}
}

package guarded

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// maxListReads limits the keys that one page reads one by one. These reads pass no limiter, and each can take a whole round.
const maxListReads = 32

// listing is a client's request for a page of keys. It scans the owners, and then reads each key that their answers leave open.
type listing struct {
	page
	request    *clientop.Request
	tries      int
	items      []clientop.GuardedItem // of the result; those without a value are left out at the end
	reads      int                    // that have not ended
	awaitsRest bool                   // a majority has answered the scan, and the other owners get a moment
	// asksFew says that the scan has asked only a majority, and only this node for values. If they disagree, the next one asks all owners.
	asksFew bool

	awaitsCounts bool // the scan has asked for counts; see count.go
	hasCounted   bool // a scan has done so, and no further one does
}

// list starts an OpGuardedList.
func (m *Machine) list(now core.Now, q *clientop.Request, out *core.Out) {
	q.Deadline = min(q.Deadline, now.Mono+id.MaxMessageAge)
	l := &listing{request: q}
	l.m, l.onAnswer, l.partition = m, l.settle, m.view.ReadLayout().At(q.Position())
	m.clients++
	if rest := m.pool.Rest(now.Mono); rest > 0 {
		// Background work has used its share of the time. A client asks for many pages at once, which must not begin together.
		m.start(l)
		m.wakeAt(&l.ticket, min(now.Mono+rest+time.Duration(m.rng.Int64N(int64(rest))), q.Deadline))
		return
	}
	l.scan(now, out)
}

func (l *listing) deliver(now core.Now, e *core.Envelope, out *core.Out) {
	l.m.chargeWait(now, &l.request.Timing, e.From)
	l.page.deliver(now, e, out)
}

func (l *listing) wake(now core.Now, out *core.Out) {
	l.waitedInVain(now)
	if l.awaitsRest {
		l.collect(now, l.merged(), out)
		return
	}
	if l.asksFew {
		l.m.noteLatePeers(&l.poll)
	}
	l.scan(now, out)
}

// scan begins the page, or begins it again.
func (l *listing) scan(now core.Now, out *core.Out) {
	m, q := l.m, l.request
	m.start(l)
	l.reset(q.Guarded.After)
	l.items = nil
	l.reads = 0
	l.asksFew = false
	l.awaitsCounts = false
	switch g := m.view.Guard; {
	case now.Mono >= q.Deadline:
		l.end(clientop.Result{Code: contract.CodeTimeout}, out)
	case !m.reachesMajority(l.partition):
		l.end(clientop.Result{Code: contract.CodeNoMajority}, out)
	case g == nil:
		m.askForGuard(now, out)
		m.wakeAt(&l.ticket, min(now.Mono+lastPause, q.Deadline))
	case l.mayCount():
		l.askForCounts(now, out)
	default:
		question := &core.Scan{Guard: g.Name, After: l.after, Database: q.Guarded.Database, ListOptions: q.List.Bounded()}
		m.listVoters(now, &l.poll, g.Live)
		if l.asksFew = l.tries == 0 && l.askFew(now, question, out); !l.asksFew {
			m.askSpares(now, &l.ticket, &l.poll, question, out)
		}
		m.wakeAt(&l.ticket, min(now.Mono+m.timeFor(&l.poll, clientop.MaxListBytes, l.tries), q.Deadline))
		l.tries++
	}
}

// askFew asks this node and as few peers as possible, and reports whether it did.
func (l *listing) askFew(now core.Now, question *core.Scan, out *core.Out) bool {
	peers, ok := l.m.chooseReaders(&l.poll)
	if !ok {
		return false
	}
	l.m.askVoter(now, &l.ticket, &l.poll, l.find(l.m.config.Self), question, out)
	forPeers := *question
	forPeers.ListOptions = question.WithoutData()
	for _, v := range peers {
		l.m.askVoter(now, &l.ticket, &l.poll, v, &forPeers, out)
	}
	return true
}

// settleFew is settle while asksFew is set.
func (l *listing) settleFew(now core.Now, out *core.Out) {
	if !l.majority(mayVote) {
		l.scan(now, out)
		return
	}
	if l.has(awaited) {
		return
	}
	states := l.merged()
	if l.needsFurtherOwners(states) {
		l.scan(now, out)
		return
	}
	for i := range states {
		states[i].State = l.stateAt(l.m.config.Self, states[i].Key).State // a peer's state has no data
	}
	l.collect(now, states, out)
}

// askForGuard asks for the first guard. Only the first datacentre decides on it, and hears of the need by a read of any key.
func (m *Machine) askForGuard(now core.Now, out *core.Out) {
	m.need(now, 1)
	if l := m.view.ReadLayout(); l != nil && len(m.view.OtherDatacentres) > 0 {
		read := &core.Propose{Key: kvstore.NewGuardedKey(kvstore.DefaultDatabase, kvstore.NewKey("-"))}
		p := l.At(read.Key.Position())
		for _, n := range m.view.OtherDatacentres[0].Layouts.Newest().Owners(p) {
			m.send(core.NewReqID(m.config.Shard, core.MachineGuarded, 0, 0), n, p, now.Mono+lastPause, read, out)
		}
	}
}

func (l *listing) settle(now core.Now, out *core.Out) {
	switch {
	case l.awaitsCounts:
		l.settleCounts(now, out)
	case l.asksFew:
		l.settleFew(now, out)
	case l.majority(hasVoted):
		l.collectOrWait(now, out)
	case l.obstacle() != contract.CodeOK:
		l.end(clientop.Result{Code: l.obstacle()}, out)
	case !l.majority(mayVote):
		l.m.wakeAt(&l.ticket, min(l.due, now.Mono+lastPause))
	}
}

// collectOrWait goes on after a majority has answered the scan.
func (l *listing) collectOrWait(now core.Now, out *core.Out) {
	states := l.merged()
	if l.has(awaited) && l.needsFurtherOwners(states) {
		l.awaitsRest = true
		l.m.wakeAt(&l.ticket, min(l.due, now.Mono+minPatience+l.m.longestTrip(l.partition)))
		return
	}
	l.collect(now, states, out)
}

// needsFurtherOwners reports whether the list should also hear the owners beyond a majority. states are the newest ones so far.
func (l *listing) needsFurtherOwners(states []core.AcceptedState) bool {
	if !l.missesNoFailedWrite() {
		// A write that has failed may be at one of these owners alone, and no other answer names its key.
		return true
	}
	// One of the answers may come from an owner that has missed many writes. A further answer saves a round for each.
	return slices.ContainsFunc(states, l.isUndecided)
}

// collect takes the items from the newest states, and starts the reads. It may have to wait for a seal instead.
func (l *listing) collect(now core.Now, states []core.AcceptedState, out *core.Out) {
	l.awaitsRest = false
	l.asksFew = false
	l.m.start(l) // further answers of owners do not count
	l.m.wakeAt(&l.ticket, l.request.Deadline)
	if !l.missesNoFailedWrite() {
		// The failed write could appear after the list, or after a flush.
		l.m.seal(now, l, out)
		return
	}
	for _, s := range states {
		switch v := valueIn(s.State); {
		case keystate.HoldIn(s.State) != nil: // its transaction may have committed
			l.read(now, s.Key, out)
		case keystate.NeedsWallClock(v) && l.m.clockCode(now) == contract.CodeWrongClock:
			l.end(clientop.Result{Code: contract.CodeWrongClock}, out)
			return
		case l.needsDecision(now, s, v):
			l.read(now, s.Key, out)
		case v.Exists() && !isExpired(v, s.Lived, now.Wall):
			l.items = append(l.items, clientop.GuardedItem{Key: s.Key, Value: l.shown(v)})
		}
		if l.reads == maxListReads {
			l.through = s.Key
			break
		}
	}
	l.endIfComplete(out)
}

// needsDecision reports whether a later read could contradict the newest state of a key, whose value is v. A flush would skip a key
// that only looks deleted or expired, and its value could return.
func (l *listing) needsDecision(now core.Now, s core.AcceptedState, v *clientop.GuardedValue) bool {
	if keystate.NeedsWallClock(v) && l.m.clockCode(now) != contract.CodeOK { // this node cannot tell whether the value has expired
		return true
	}
	return l.isUndecided(s) || isExpired(v, l.highestAge(s), now.Wall)
}

// isUndecided reports whether the answers lack a majority for a state.
func (l *listing) isUndecided(s core.AcceptedState) bool {
	return !l.majority(func(v *voter) bool { return l.confirms(v, s) })
}

// highestAge returns the highest age that an owner has reported for the value in a state.
func (l *listing) highestAge(s core.AcceptedState) (age time.Duration) {
	for _, v := range l.voters {
		if own := l.stateAt(v.node, s.Key); own.Ballot == s.Ballot {
			age = max(age, own.Lived)
		}
	}
	return age
}

// read adds an item, and starts to read its value.
func (l *listing) read(now core.Now, key kvstore.GuardedKey, out *core.Out) {
	if l.request.Guarded.ForDelete {
		// The delete decides the key too. A read may need space for the value, which full disks get only from the deletes.
		l.items = append(l.items, clientop.GuardedItem{Key: key, Value: clientop.GuardedValue{Type: types.Value, FromRedis: true}})
		return
	}
	i := len(l.items)
	try := l.id
	l.items = append(l.items, clientop.GuardedItem{Key: key})
	l.reads++
	l.m.request(now, key, nil, out, func(now core.Now, a *core.Proposed, out *core.Out) {
		switch {
		case l.id != try: // the list has ended, or has begun again
		case isResult(a.Code):
			l.reads--
			l.items[i].Value = l.shown(&a.Value)
			l.endIfComplete(out)
		case a.Code == contract.CodeNotReady, a.Code == contract.CodeTimeout: // the list may have time for another try
			l.m.wakeAt(&l.ticket, min(l.due, now.Mono+lastPause))
		default:
			l.end(clientop.Result{Code: a.Code}, out)
		}
	})
}

// shown returns what the list shows of a value.
func (l *listing) shown(v *clientop.GuardedValue) clientop.GuardedValue {
	item := clientop.GuardedValue{Type: v.Type, FromRedis: v.FromRedis, Expires: v.Expires, Version: v.Version}
	if l.request.List.Data {
		item.Data = v.Data
	}
	return item
}

func (l *listing) endIfComplete(out *core.Out) {
	if l.reads == 0 {
		items := slices.DeleteFunc(l.items, func(item clientop.GuardedItem) bool { return !item.Value.Exists() })
		l.end(clientop.Result{Code: contract.CodeOK, GuardedPage: &clientop.GuardedPage{Items: items, Through: l.through, Done: l.through.IsZero()}}, out)
	}
}

func (l *listing) end(result clientop.Result, out *core.Out) {
	l.m.end(&l.ticket)
	l.m.clients--
	l.m.finish(l.request, result, out)
}

func (l *listing) abandon(out *core.Out) { l.end(clientop.NotExecuted(contract.CodeStopped), out) }

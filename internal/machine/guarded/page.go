package guarded

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// page is a Scan of several owners, with their merged answers.
type page struct {
	ticket
	poll
	m        *Machine
	onAnswer func(core.Now, *core.Out) // is called after each answer, and after each message that was not sent
	after    core.GuardedKey
	states   []core.AcceptedState // of all answers
	through  core.GuardedKey      // the last key that all answers cover; zero: the rest of the partition
}

// reset prepares the page that follows a key.
func (p *page) reset(after core.GuardedKey) {
	p.after, p.states, p.through = after, nil, core.GuardedKey{}
}

func (p *page) deliver(now core.Now, e *core.Envelope, out *core.Out) {
	p.take(e, out)
	p.onAnswer(now, out)
}

func (p *page) sendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	p.note(e.To, unreachable)
	p.onAnswer(now, out)
}

// take takes an owner's answer.
func (p *page) take(e *core.Envelope, out *core.Out) {
	v := p.find(e.From)
	if v == nil || v.answer == granted {
		return
	}
	switch a := e.Msg.(type) {
	case *core.Refused:
		p.noteRefusal(e.From, a, out)
	case *core.Scanned:
		if !p.isValid(a) {
			v.answer = refused
			return
		}
		v.answer, v.disk, p.states = granted, a.Disk, append(p.states, a.States...)
		if !a.Done && (p.through.IsZero() || a.Through.Compare(p.through) < 0) {
			p.through = a.Through
		}
	}
}

// isValid reports whether an answer continues the partition, and its states can be read.
func (p *page) isValid(a *core.Scanned) bool {
	follows := func(key core.GuardedKey) bool {
		return key.Compare(p.after) > 0 && p.guard.At(key.Position()) == p.partition
	}
	return (a.Done || follows(a.Through)) && !slices.ContainsFunc(a.States, func(s core.AcceptedState) bool {
		_, err := decodeState(s.State)
		return err != nil || !follows(s.Key)
	})
}

// merged returns the state with the highest ballot for each key that all answers cover, with the lowest age of its value.
func (p *page) merged() []core.AcceptedState {
	states := slices.DeleteFunc(p.states, func(s core.AcceptedState) bool { return !p.through.IsZero() && s.Key.Compare(p.through) > 0 })
	slices.SortFunc(states, func(a, b core.AcceptedState) int {
		return cmp.Or(a.Key.Compare(b.Key), cmp.Compare(b.Ballot, a.Ballot))
	})
	for i, first := 1, 0; i < len(states); i++ {
		if states[i].Key.Compare(states[first].Key) != 0 {
			first = i
		} else if headOf(states[i].State).began == headOf(states[first].State).began {
			states[first].Lived = min(states[first].Lived, states[i].Lived)
		}
	}
	return slices.CompactFunc(states, func(a, b core.AcceptedState) bool { return a.Key.Compare(b.Key) == 0 })
}

// pager reads one page after the other as background work.
type pager struct {
	page
	slot admission.Slot
	next time.Duration // Mono, before which no page is asked for
}

// dueAt returns when the next page may be asked for.
func (p *pager) dueAt() time.Duration {
	if p.id != 0 {
		return core.Never
	}
	return max(p.next, p.m.pool.RetryAt(&p.slot))
}

// mayAsk reports whether the next page is due, and has a slot.
func (p *pager) mayAsk(now core.Now) bool {
	return p.id == 0 && now.Mono >= p.next && p.m.pool.MayStep(now.Mono, &p.slot)
}

// pause gives up the present page and the slot for a time.
func (p *pager) pause(now core.Now, d time.Duration) {
	p.m.end(&p.ticket)
	p.m.pool.Release(now.Mono, &p.slot)
	p.next, p.states = now.Mono+d, nil
}

// listing is a client's request for a page of keys.
type listing struct {
	page
	request *core.Request
	tries   int
	items   []core.GuardedItem // of the result; those without a value are left out at the end
	reads   int                // of held keys, that have not ended
}

// list starts an OpGuardedList.
func (m *Machine) list(now core.Now, q *core.Request, out *core.Out) {
	q.Deadline = min(q.Deadline, now.Mono+id.MaxMessageAge)
	l := &listing{request: q}
	l.m, l.onAnswer, l.partition = m, l.settle, m.view.ReadLayout().At(q.Position())
	m.clients++
	l.wake(now, out)
}

func (l *listing) wake(now core.Now, out *core.Out) {
	m, q := l.m, l.request
	m.start(l)
	l.reset(q.Guarded.After)
	switch g := m.view.Guard; {
	case now.Mono >= q.Deadline:
		l.end(core.Result{Code: core.CodeTimeout}, out)
	case !m.reachesMajority(l.partition):
		l.end(core.Result{Code: core.CodeNoMajority}, out)
	case g == nil:
		m.askForGuard(now, out)
		m.wakeAt(&l.ticket, min(now.Mono+lastPause, q.Deadline))
	default:
		question := &core.Scan{Guard: g.Name, After: l.after, Database: q.Guarded.Database, ListOptions: q.List.Bounded()}
		wait := m.ask(now, &l.ticket, &l.poll, g.Live, question, core.MaxListBytes, l.tries, out)
		m.wakeAt(&l.ticket, min(now.Mono+wait, q.Deadline))
		l.tries++
	}
}

// askForGuard asks for the first guard. Only the first datacentre decides on it, and hears of the need by a read of any key.
func (m *Machine) askForGuard(now core.Now, out *core.Out) {
	m.need(now, 1)
	if l := m.view.ReadLayout(); l != nil && len(m.view.OtherDatacentres) > 0 && m.view.Agreed >= core.FormatGuarded {
		read := &core.Propose{Key: core.NewGuardedKey(core.DefaultDatabase, core.NewKey("-"))}
		p := l.At(read.Key.Position())
		for _, n := range m.view.OtherDatacentres[0].Layouts.Newest().Owners(p) {
			m.send(core.NewReqID(m.config.Shard, core.MachineGuarded, 0, 0), n, p, now.Mono+lastPause, read, out)
		}
	}
}

func (l *listing) settle(now core.Now, out *core.Out) {
	switch {
	case l.majority(hasVoted):
		l.collect(now, out)
	case l.obstacle() != core.CodeOK:
		l.end(core.Result{Code: l.obstacle()}, out)
	case !l.majority(mayVote):
		l.m.wakeAt(&l.ticket, min(l.due, now.Mono+lastPause))
	}
}

// collect takes the items from the owners' answers. It reads each held key, because its transaction may have committed.
func (l *listing) collect(now core.Now, out *core.Out) {
	for _, s := range l.merged() {
		switch v := valueIn(s.State); {
		case holdIn(s.State) != nil:
			l.readHeld(now, s.Key, out)
		case needsWallClock(v) && l.m.clockCode(now) == core.CodeWrongClock:
			l.end(core.Result{Code: core.CodeWrongClock}, out)
			return
		case v.Exists() && !isExpired(v, s.Lived, now.Wall):
			l.items = append(l.items, core.GuardedItem{Key: s.Key, Value: l.shown(v)})
		}
	}
	l.m.start(l) // further answers of owners do not count
	l.m.wakeAt(&l.ticket, l.request.Deadline)
	l.endIfComplete(out)
}

// readHeld adds an item, and starts to read its value.
func (l *listing) readHeld(now core.Now, key core.GuardedKey, out *core.Out) {
	i := len(l.items)
	l.items = append(l.items, core.GuardedItem{Key: key})
	l.reads++
	l.m.request(now, key, nil, out, func(_ core.Now, a *core.Proposed, out *core.Out) {
		l.reads--
		switch {
		case l.id == 0: // the list has ended
		case isResult(a.Code):
			l.items[i].Value = l.shown(&a.Value)
			l.endIfComplete(out)
		default:
			l.end(core.Result{Code: a.Code}, out)
		}
	})
}

// shown returns what the list shows of a value.
func (l *listing) shown(v *core.GuardedValue) core.GuardedValue {
	item := core.GuardedValue{Type: v.Type, Expires: v.Expires, Version: v.Version}
	if l.request.List.Data {
		item.Data = v.Data
	}
	return item
}

func (l *listing) endIfComplete(out *core.Out) {
	if l.reads == 0 {
		items := slices.DeleteFunc(l.items, func(item core.GuardedItem) bool { return !item.Value.Exists() })
		l.end(core.Result{Code: core.CodeOK, GuardedPage: &core.GuardedPage{Items: items, Through: l.through, Done: l.through.IsZero()}}, out)
	}
}

func (l *listing) end(result core.Result, out *core.Out) {
	l.m.end(&l.ticket)
	l.m.clients--
	l.m.finish(l.request, result, out)
}

func (l *listing) abandon(out *core.Out) { l.end(core.NotExecuted(core.CodeStopped), out) }

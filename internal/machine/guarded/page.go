package guarded

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// page is a Scan of several owners, with their merged answers.
type page struct {
	ticket
	poll
	m        *Machine
	onAnswer func(core.Now, *core.Out) // is called after each answer, and after each message that was not sent
	after    kvstore.GuardedKey
	states   map[id.Node][]core.AcceptedState // of each answer, in the order of their keys
	sums     []treeSums                       // of each answer of another node
	counts   map[id.Node]core.KeyCount        // of the answers that have one
	through  kvstore.GuardedKey               // the last key that all answers cover; zero: the rest of the partition
	lost     core.Ballot                      // the highest core.Scanned.LostPromise
}

// reset prepares the page that follows a key.
func (p *page) reset(after kvstore.GuardedKey) {
	p.after = after
	p.states = map[id.Node][]core.AcceptedState{}
	p.through = kvstore.GuardedKey{}
	p.sums = nil
	p.counts = map[id.Node]core.KeyCount{}
	p.lost = 0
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
		v.answer = granted
		v.disk = a.Disk
		v.lostPromise, v.sealed = a.LostPromise != 0, a.Sealed
		p.lost = max(p.lost, a.LostPromise)
		p.states[e.From] = a.States
		if a.Count != nil {
			p.counts[e.From] = *a.Count
		}
		if e.From != p.m.config.Self {
			p.sums = append(p.sums, treeSums{a.Cells, a.Depth})
		}
		if !a.Done && (p.through.IsZero() || a.Through.Compare(p.through) < 0) {
			p.through = a.Through
		}
	}
}

// isValid reports whether an answer continues the partition, and its states can be read.
func (p *page) isValid(a *core.Scanned) bool {
	follows := func(key kvstore.GuardedKey) bool {
		return key.Compare(p.after) > 0 && p.guard.At(key.Position()) == p.partition
	}
	return (a.Done || follows(a.Through)) && !slices.ContainsFunc(a.States, func(s core.AcceptedState) bool {
		_, err := keystate.DecodeWithoutSenders(s.State)
		return err != nil || !follows(s.Key)
	})
}

// merged returns the state with the highest ballot for each key that all answers cover, with the lowest age of its value.
func (p *page) merged() []core.AcceptedState {
	var states []core.AcceptedState
	for _, v := range p.voters {
		states = append(states, p.states[v.node]...)
	}
	states = slices.DeleteFunc(states, func(s core.AcceptedState) bool { return !p.through.IsZero() && s.Key.Compare(p.through) > 0 })
	slices.SortFunc(states, func(a, b core.AcceptedState) int {
		return cmp.Or(a.Key.Compare(b.Key), cmp.Compare(b.Ballot, a.Ballot))
	})
	for i, first := 1, 0; i < len(states); i++ {
		if states[i].Key.Compare(states[first].Key) != 0 {
			first = i
		} else if keystate.HeadOf(states[i].State).Began == keystate.HeadOf(states[first].State).Began {
			states[first].Lived = min(states[first].Lived, states[i].Lived)
		}
	}
	return slices.CompactFunc(states, func(a, b core.AcceptedState) bool { return a.Key.Compare(b.Key) == 0 })
}

// stateAt returns the state of a key in an owner's answer. It is zero if there is none.
func (p *page) stateAt(owner id.Node, key kvstore.GuardedKey) core.AcceptedState {
	states := p.states[owner]
	i, found := slices.BinarySearchFunc(states, key, func(s core.AcceptedState, key kvstore.GuardedKey) int { return s.Key.Compare(key) })
	if !found {
		return core.AcceptedState{}
	}
	return states[i]
}

// confirms reports whether an owner has answered that it has accepted a state, and has promised no higher ballot.
func (p *page) confirms(v *voter, s core.AcceptedState) bool {
	own := p.stateAt(v.node, s.Key)
	return hasVoted(v) && own.Ballot == s.Ballot && !own.Pending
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

package sim

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// maxJudgeSteps limits the search for an order of a key's history. A valid history needs a few steps for each request.
const maxJudgeSteps = 2_000_000

// register is the model of a guarded key.
type register struct {
	data      string // empty: the key does not exist
	version   uint64 // of the latest write, also of a delete
	expires   int64
	fromRedis bool
	lasts     time.Duration // until when a value with a TTL lasts at least; 0: it has none
	over      bool          // the history has ended, and writes with an unknown outcome have no effect any more

	evictable time.Duration // from when an eviction may delete the value; 0: no owner has tried to evict it
}

// effect is what a request has done to the register, or seen of it. It takes place between from and until.
type effect struct {
	call        *guardedCall
	kind        effectKind
	seen        clientop.GuardedValue
	versions    []writtenVersion // of which a write gets one
	from, until time.Duration
}

// writtenVersion is a version that a write may have.
type writtenVersion struct {
	number    uint64
	evictable time.Duration // as in register
}

type effectKind uint8

const (
	sees     effectKind = iota // the value in seen
	wins                       // with its version
	loses                      // the condition does not hold
	mayWin                     // with one of its versions, or not at all
	lastStep                   // of the history
)

// judge checks that the history of a key is linearizable, that its versions grow in this order, and that failed writes stay failed.
func (g *guardedRun) judge(k *guardedKey) {
	effects := g.effectsOf(k)
	g.w.verify(func() {
		// Values that expire at a point in time do so by the clocks of the nodes. One that takes its clock for right may be off by this much.
		slack := g.w.clockError() * 5 / 2
		if by := g.misledBy[string(k.key().Data())]; g.w.excusedIf(by != 0 && g.findOrder(effects, slack) != "", mostClocksWrong) {
			slack += by
		}
		if obstacle := g.findOrder(effects, slack); obstacle != "" {
			g.w.fail("linearizable", "the history of %v has no valid order %s", k.key(), obstacle)
		} else if obstacle := g.findOrder(g.withFinalFailures(k, effects), slack); obstacle != "" {
			g.w.fail("failed write", "a write of %v takes effect after its error; without that, the history has no valid order %s", k.key(), obstacle)
		}
	})
}

// withFinalFailures returns a history in which each write that has failed comes before all requests that begin after its error, or never.
func (g *guardedRun) withFinalFailures(k *guardedKey, effects []effect) (strict []effect) {
	for _, e := range effects {
		if e.kind == mayWin && (k.retiredAt == 0 || e.call.finalAt() < k.retiredAt) {
			e.until = min(e.until, e.call.finalAt())
		}
		strict = append(strict, e)
	}
	return strict
}

// findOrder returns "" if a history has a valid order, and otherwise says where the search has ended.
func (g *guardedRun) findOrder(effects []effect, slack time.Duration) (obstacle string) {
	var history []porcupine.Operation
	for _, e := range effects {
		history = append(history, porcupine.Operation{Input: e, Call: int64(e.from), Return: int64(e.until)})
	}
	steps, furthest := 0, effect{call: &guardedCall{}}
	model := porcupine.NondeterministicModel{
		Init: func() []any { return []any{register{}} },
		Step: func(state, input, _ any) (states []any) {
			e := input.(effect)
			if steps++; e.from > furthest.from && e.call != nil {
				furthest = e
			}
			if steps >= maxJudgeSteps {
				return nil
			}
			r := state.(register)
			states = r.successors(&e, slack)
			if r.evictable != 0 && r.evictable <= e.until {
				deleted := register{version: r.version, over: r.over}
				states = append(states, deleted.successors(&e, slack)...)
			}
			if e.kind == mayWin {
				states = append(states, state)
			}
			return states
		},
	}
	if porcupine.CheckOperations(model.ToModel(), history) {
		return ""
	}
	return fmt.Sprintf("(%d steps); the search got as far as %s", steps, g.describe(&furthest))
}

func (g *guardedRun) describe(e *effect) string {
	c := e.call
	return fmt.Sprintf("request %d at %.6f s: %v %+v, with the result %v %+v", slices.Index(g.calls, c), c.began.Seconds(), c.op, c.write, c.result.Code, c.result.Guarded)
}

// effectsOf returns the effects of the requests for a key. A write that has failed has none, unless its outcome is unknown
// and a proposer has asked the owners to accept it.
func (g *guardedRun) effectsOf(k *guardedKey) (all []effect) {
	end := g.w.now
	if k.retiredAt != 0 {
		end = k.retiredAt
	}
	for _, c := range k.calls {
		r, e := &c.result, effect{call: c, from: c.began, until: c.ended}
		open := c.ended == 0 || c.ended >= end || r.Outcome == clientop.Unknown
		if c.op == clientop.OpGuardedWrite && r.Outcome == clientop.Unknown {
			g.stats.Unknown++
		}
		switch {
		case c.began >= end:
		case open && len(c.versions) > 0:
			g.stats.TookEffect++
			all = append(all, effect{call: c, kind: mayWin, versions: g.versionsOf(k, c.versions...), from: c.began, until: tooLateFrom(c)})
		case open:
		case r.Outcome == clientop.Written:
			e.kind, e.versions = wins, g.versionsOf(k, r.Guarded.Version)
			all = append(all, e)
		case r.Code == contract.CodeConditionFailed:
			e.seen = *r.Guarded
			all = append(all, e, effect{call: c, kind: loses, from: e.from, until: e.until})
		case r.Guarded != nil:
			e.seen = *r.Guarded
			all = append(all, e)
		case c.seen() != nil: // a list must show or omit the key as a read would
			g.stats.Lists++
			e.seen = *c.seen()
			all = append(all, e)
		}
	}
	return append(all, effect{kind: lastStep, from: end + 1, until: end + 2})
}

// versionsOf returns the versions of a key with some numbers.
func (g *guardedRun) versionsOf(k *guardedKey, numbers ...uint64) (versions []writtenVersion) {
	for _, number := range numbers {
		evictable := g.firstEviction(k.key(), func(ev eviction) bool { return ev.version == number })
		versions = append(versions, writtenVersion{number, evictable})
	}
	return versions
}

// seen returns what the result of a call says about its key, or nil. The page of a list may end before the key, or be a count.
func (c *guardedCall) seen() *clientop.GuardedValue {
	page := c.result.GuardedPage
	if page == nil {
		return c.result.Guarded
	}
	key := c.key.key()
	if page.Counted || !page.Done && key.Compare(page.Through) > 0 {
		return nil
	}
	if i := slices.IndexFunc(page.Items, func(it clientop.GuardedItem) bool { return it.Key.Compare(key) == 0 }); i >= 0 {
		return &page.Items[i].Value
	}
	return new(clientop.GuardedValue)
}

// successors returns the registers that can follow an effect.
func (r register) successors(e *effect, slack time.Duration) (states []any) {
	versions := e.versions
	if len(versions) == 0 {
		versions = []writtenVersion{{}} // the effect writes nothing
	}
	// That others have seen one of these versions does not show that this write has got it. A short round proposes its version
	// before a majority has promised it, so another write may have got the same one.
	for _, version := range versions {
		if next, ok := r.apply(e, version, slack); ok {
			states = append(states, next)
		}
	}
	return states
}

// apply returns the register after an effect, and whether the effect is possible. A value with a TTL expires at any time
// after it is over, and another one within slack of its expiry. Both expire as late as the effects allow.
func (r register) apply(e *effect, version writtenVersion, slack time.Duration) (register, bool) {
	switch {
	case e.kind == lastStep:
		r.over = true
		return r, true
	case r.over:
		return r, false
	}
	end := time.Duration(r.expires) - epoch
	if r.lasts != 0 {
		end, slack = r.lasts, 0
	}
	if r.expires == 0 || r.lasts != 0 || e.from-slack <= end {
		if next, ok := r.step(e, version); ok || r.expires == 0 {
			return next, ok
		}
	}
	next, ok := register{version: r.version}.step(e, version)
	return next, ok && e.until >= end-slack
}

// step is apply for a value that does not expire meanwhile.
func (r register) step(e *effect, version writtenVersion) (register, bool) {
	write, present := &e.call.write, clientop.GuardedValue{}
	if r.data != "" {
		present = clientop.GuardedValue{Version: r.version, FromRedis: r.fromRedis}
	}
	switch e.kind {
	case sees:
		if r.lasts != 0 {
			r.lasts = max(r.lasts, e.call.began+e.seen.Left)
		}
		return r, string(e.seen.Data) == r.data && e.seen.FromRedis == r.fromRedis && e.seen.Version == present.Version && e.seen.Expires == r.expires
	case loses:
		return r, !holds(write, &present)
	default:
	}
	if version.number <= max(r.version, write.Above) {
		return r, false
	}
	next := register{data: string(write.Value.Data), version: version.number, expires: write.Value.Expires, evictable: version.evictable}
	next.fromRedis = write.Value.FromRedis
	if e.call.onlyExpiry {
		next.data = r.data
	}
	if write.Value.TTL != 0 {
		next.lasts = e.call.began + write.Value.TTL
	} else if write.If == clientop.IfVersion && next.expires == r.expires {
		next.lasts = r.lasts
	}
	return next, holds(write, &present)
}

// holds is clientop.GuardedWrite.Holds, which the model must not trust.
func holds(w *clientop.GuardedWrite, v *clientop.GuardedValue) bool {
	exists := v.Version != 0
	if w.If == clientop.IfFromRedis {
		return exists && v.FromRedis
	}
	return w.If == clientop.Always || w.If == clientop.IfMissing && !exists || exists && (w.If == clientop.IfExists || w.If == clientop.IfVersion && w.Version == v.Version)
}

// tooLateFrom returns from when a write whose client knows no outcome can no longer take effect. That is when a higher version was
// acknowledged, or when a write that began after its last proposal has a result.
func tooLateFrom(c *guardedCall) time.Duration {
	until := time.Duration(math.MaxInt64)
	highest := slices.Max(c.versions)
	for _, other := range c.key.calls {
		switch seen := other.seen(); {
		case seen == nil:
		case other.op != clientop.OpGuardedWrite || c.key.retiredAt != 0 && other.ended >= c.key.retiredAt:
		case other.result.Outcome == clientop.Written && seen.Version > highest, other.began > c.proposed:
			until = min(until, max(other.ended, c.began)+1)
		}
	}
	return until
}

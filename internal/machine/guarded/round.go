package guarded

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// spareVersions is how many versions a round reserves for writes that arrive during its first question.
	spareVersions = 8

	// The pause before a round is tried again is random, and its limit doubles with each try. So two proposers do not
	// outbid each other for ever. With distant owners, the limit can exceed lastPause; see rounds.pauseLimit.
	firstPause = 2 * time.Millisecond
	lastPause  = 100 * time.Millisecond

	// renewAt is the number of ballots of a guard after which this node asks for the next guard. It is half of all.
	renewAt = 1 << 42
)

// rounds runs the rounds for one key, one after the other, while requests wait for it.
type rounds struct {
	ticket
	poll
	m       *Machine
	key     kvstore.GuardedKey
	name    string // the store key, for maps
	waiting []*proposal
	running []*proposal // their answers depend on the present question
	step    step
	tries   int // that have failed in a row
	// needsFullDisk says that one of these tries has failed because a full disk had refused it.
	needsFullDisk bool
	// prefetched says that a round has waited for this node's record already.
	prefetched bool
	short      shortRound
	memory     roundMemory

	question    *core.Prepare   // the latest first question
	accept      *core.Accept    // the latest second question, or that of a short round; it has the whole state
	known       []byte          // this node's state when that was asked
	omitted     int             // the size of the data that known lacks, because no read needs it
	highest     core.Ballot     // the highest promise that this node knows
	first, last core.Ballot     // of the present round, which proposes with the last one
	found       *core.Prepared  // the answer that outranks the others
	exists      bool            // an owner has had a record of the key
	next        keystate.State  // which the round proposes
	buffer      keystate.Buffer // has next if its value is large, until this node has accepted it
}

type step uint8

const (
	pausing        step = iota
	reading             // the single question of reads
	preparing           // the first question of a usual round
	accepting           // its second question
	preparingShort      // this node has promised in memory, and executes the proposals; no message arrives meanwhile
	acceptingShort      // the only question of a short round
)

func (s step) isShort() bool     { return s == preparingShort || s == acceptingShort }
func (s step) isAccepting() bool { return s == accepting || s == acceptingShort }

// begin begins a round for all that waits, or ends if nothing does. Reads alone first try a single question, and so do writes at
// the first owner.
func (r *rounds) begin(now core.Now, mayRead bool, out *core.Out) {
	m := r.m
	invariant.Check(m.rounds[r.name] == r, "a shard runs one round at a time for a key")
	if len(r.running) > 0 {
		r.waiting = append(r.running, r.waiting...)
	}
	r.running, r.found, r.accept = nil, nil, nil
	if slices.ContainsFunc(r.waiting, (*proposal).endsHold) {
		r.unblock()
	}
	r.endShort()
	r.waitedForRound(now)
	r.selectWaiting(now, out)
	onlyReads := mayRead && !slices.ContainsFunc(r.waiting, func(p *proposal) bool { return !p.onlyReads() })
	if !onlyReads || r.tries > 0 {
		r.passOnTentative(now, out)
	}
	if len(r.waiting) == 0 {
		r.keepOwnPromise(out)
		r.releaseMemory()
		m.end(&r.ticket)
		delete(m.rounds, r.name)
		return
	}
	if m.view.Guard == nil { // this node has another cluster
		r.fail(now, contract.CodeNotReady, out)
		return
	}
	own, votes, ready := r.loadOwn(onlyReads, out)
	if !ready {
		return
	}
	r.question = &core.Prepare{Guard: m.view.Guard.Name, Key: r.key, Known: own.Accepted}
	r.known, r.omitted = own.State, 0
	if onlyReads {
		r.limitRead()
	}
	switch {
	case !r.reserveKnown(now, mayRead, out):
	case onlyReads:
		r.beginRead(now, &own, votes, out)
	case !r.chooseBallots(now, &own):
		r.fail(now, contract.CodeNotReady, out)
	default:
		r.beginVote(now, &own, votes, out)
	}
}

// beginVote begins a short round if it can, and otherwise a usual one.
func (r *rounds) beginVote(now core.Now, own *vote, votes bool, out *core.Out) {
	if votes && r.mayBeShort(now, own, out) {
		if until, ok := r.acceptLimit(now, own); ok {
			r.beginShort(now, own, until, out)
			return
		}
	}
	r.step = preparing
	r.question.First, r.question.Last, r.question.Cleans = r.first, r.last, r.cleans(own)
	r.ask(now, len(own.State), out)
}

// chooseBallots chooses the range of ballots of a round. It reports false if the guard has too few left.
func (r *rounds) chooseBallots(now core.Now, own *vote) bool {
	m := r.m
	guard, lowest := m.view.Guard.Name.Number, m.firstBallot()
	r.first = max(r.highest, own.highest(), m.promises[r.partition], lowest) + 1
	r.last = r.first + core.Ballot(len(r.waiting)+spareVersions)
	if r.last-lowest > renewAt {
		m.need(now, guard+1)
	}
	if r.last.Guard() != lowest.Guard() {
		return false
	}
	invariant.Check(r.first > own.highest() && r.first.Guard() == guard, "a ballot is above this node's promise, and begins with the number of the guard")
	r.highest = r.last
	return true
}

// cleans reports whether a full disk should promise even if it has no value of the key. own is this node's record.
func (r *rounds) cleans(own *vote) bool {
	stored := keystate.HeadOf(own.State).Value
	if r.needsFullDisk && stored.Exists() {
		// The full disk may have missed a lock, which its holder wants to renew. But a full proposer asks for no change that it
		// would refuse itself.
		if r.m.space.HasSpace() || r.m.mayChange(&own.Record) {
			return true
		}
	}
	hasRecord := r.exists || own.Promised != 0
	return slices.ContainsFunc(r.waiting, func(p *proposal) bool {
		addsNothing := hasRecord && (p.Write == nil || !p.Write.Value.Exists() || stored.Exists() && p.loses(&stored))
		return p.isBackground() || p.Step.CleansUp() || addsNothing
	})
}

// notePromise remembers why an owner has refused a round, so that the next ones begin above. A round that wins with the
// others is not repeated, and this owner would otherwise miss all later ones too: it would get no write of the key, and the
// record could never be erased.
func (m *Machine) notePromise(p ring.Partition, promised core.Ballot) {
	if g := m.view.Guard; g != nil && int(p) < g.Partitions() && promised.Guard() == g.Name.Number {
		m.promises[p] = max(m.promises[p], promised)
	}
}

// firstBallot returns the lowest ballot of the present guard.
func (m *Machine) firstBallot() core.Ballot {
	// New owners know nothing of the old owners' promises, so each guard has higher ballots than the earlier ones.
	// A value that one owner has accepted earlier could otherwise outrank a value that was decided later.
	return core.FirstBallot(m.view.Guard.Name.Number)
}

package removal

import (
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Local is this node's replicas, hints and markers. Package replica implements it, and reports each
// change to the Tracker. A returned batch is the one after which the result is durable, or 0 if it is
// durable already.
type Local interface {
	Read(key kvstore.Key, out *core.Out) (set version.Siblings, batch uint64)
	// DueEntries returns entries of the due index in [from, to), and where to go on. next is nil at the end.
	DueEntries(from, to []byte, limit kvstore.Limit, out *core.Out) (entries [][]byte, next []byte)
	// DueSet returns the set of an entry's key. current is false if the key has changed, so that the entry no longer applies.
	DueSet(entry []byte, out *core.Out) (set version.Siblings, current bool)
	// PrefetchDue returns what DueEntries and DueSet would read, and PrefetchKeys what Read and HoldsHint would.
	PrefetchDue(from, to []byte, limit kvstore.Limit) core.Prefetch
	PrefetchKeys(keys []kvstore.Key, maxBytes int) core.Prefetch
	// ReleaseRecord returns what is stored at kvstore.ReleaseKey, or nil.
	ReleaseRecord(p ring.Partition, out *core.Out) []byte
	// IsFilled reports whether this disk has copied a partition.
	IsFilled(p ring.Partition) bool
	// Holds reports whether there is a replica of any key in a range.
	Holds(first, last ring.Position, out *core.Out) (held bool, batch uint64)
	// HoldsHint reports whether there is a hint or marker for a key, and HoldsHints whether there is
	// one for any key in a range.
	HoldsHint(key kvstore.Key, out *core.Out) (held bool, batch uint64)
	ReadHint(key kvstore.Key, out *core.Out) (set version.Siblings, batch uint64)
	HoldsHints(first, last ring.Position, out *core.Out) (held bool, batch uint64)
	// Remove removes a key, and RemoveClockEntries removes the clock entries without a version, if the set is
	// unchanged.
	Remove(key kvstore.Key, set version.Siblings, out *core.Out) bool
	RemoveClockEntries(key kvstore.Key, set version.Siblings, out *core.Out) (actors int)
	// DiscardHint removes the hint and the markers of a key.
	DiscardHint(key kvstore.Key, out *core.Out)
	// Epochs returns a number below the Seq of all actors that are created from now on.
	Epochs() uint64
	// RemoveVersions removes versions from the replica and the hint, and keeps their clocks.
	RemoveVersions(key kvstore.Key, versions version.Clock, out *core.Out)
	// Drop removes some clock entries, even if the set has changed.
	Drop(key kvstore.Key, gone version.Clock, out *core.Out) (actors int)
}

// Config configures a Remover. All fields are required.
type Config struct {
	Self          id.Node
	Start         uint64 // the random number of this start of the process
	Shard, Shards int
	TTL           time.Duration // minimum time between a delete and the removal of its tombstone
	Interval      time.Duration // between two searches of a partition
	Seed          uint64
}

// Remover removes tombstones, hidden lives and clock entries from the partitions of a shard. It leads the rounds of the partitions
// whose first reachable owner this node is, and answers the leaders of the others.
type Remover struct {
	config  Config
	local   Local
	tracker *Tracker
	budget  budget
	rng     *rand.Rand
	sender  peercall.Sender

	view    *core.View
	layout  *ring.Layout                // the live one; nil while only hidden lives are removed
	layouts uint64                      // see digestOfLayouts
	starts  map[id.Node]uint64          // of all members
	holders map[ring.Partition]*holders // cache of holdersOf
	// informedSince is the Mono since which core.View.KnowsHolders is true, or core.Never.
	informedSince time.Duration
	contacts      contacts

	partitions []*partition // sorted by their next search
	search     *search      // of the first partition; nil: it has not begun
	searchGate core.PrefetchGate

	active    peercall.Table[*round] // that exchange messages, oldest first
	suspended []*round               // sorted by dueAt
	keys      [core.RoundKinds]int   // in these rounds
	urgent    int                    // the active rounds for crowded keys
	roundKeys int                    // maxRoundKeys; tests set it lower
	numbers   uint64                 // how often newNumber was called
	durable   uint64                 // the latest durable batch

	expired  int64 // see expiredBy
	progress core.Removal
	next     time.Duration // Mono, when the next step is due
}

// New returns a Remover without a view, which removes nothing. local must report its changes to t. Background slots come from pool.
func New(c Config, local Local, t *Tracker, pool *admission.SlotPool) *Remover {
	return &Remover{
		config: c, local: local, tracker: t, roundKeys: maxRoundKeys,
		budget:  budget{pool: pool, credit: &t.roundCredit},
		rng:     core.Stream(c.Seed, "forget/"+strconv.Itoa(c.Shard)),
		sender:  peercall.Sender{Caller: peercall.WithoutRetries(), Machine: core.MachineRemoval, Shard: c.Shard, Start: c.Start},
		view:    &core.View{Self: c.Self},
		holders: make(map[ring.Partition]*holders),
		next:    core.Never,

		contacts: contacts{startedAt: core.Never, latest: make(map[id.Node]time.Duration)},
	}
}

// Progress returns the counters since the start, and what the removal waits for.
func (rm *Remover) Progress() core.Removal { return rm.progress }

// SetView installs a new view. Other layouts or other members cancel all rounds. The restart of a member cancels the rounds in which
// it takes part.
func (rm *Remover) SetView(now core.Now, v *core.View) {
	rm.view = v
	rm.contacts.startedAt = min(rm.contacts.startedAt, now.Mono)
	rm.sender.SetView(v)
	if v.ReadLayout() == nil && rm.starts == nil {
		return
	}
	rm.watchMajority(now)
	before, layouts, pause := rm.starts, digestOfLayouts(v), pauseOf(v)
	rm.starts = startsOf(v, rm.config.Start)
	sameLayouts := layouts == rm.layouts && pause == rm.progress.Pause
	if sameLayouts && maps.Equal(before, rm.starts) {
		return
	}
	clear(rm.holders)
	if !sameLayouts {
		rm.layout, rm.layouts, rm.progress.Pause = nil, layouts, pause
		if pause == core.NotPaused {
			rm.layout = v.ReadLayout()
		}
		rm.tracker.layout, rm.tracker.dropped = rm.layout, dropped{}
		rm.planSearches(now)
	}
	rm.tracker.removeIf(func(p ring.Partition, k *track) bool {
		return !sameLayouts || k.holders.digest != rm.holdersOf(p).digest
	})
	rm.cancelInvalidRounds(now)
	rm.noteRestarts(now, before)
	rm.summarize()
	rm.schedule(now)
}

// pauseOf returns why no key and no clock entry can be removed in a view.
func pauseOf(v *core.View) core.RemovalPause {
	changing := slices.ContainsFunc(v.OtherDatacentres, func(s core.Datacentre) bool { return s.Layouts.Phase != core.PhaseDone })
	if len(v.Layouts.Live) != 1 || v.Layouts.Phase != core.PhaseDone || changing {
		return core.PausedForLayout
	}
	return core.NotPaused
}

// startsOf returns the start of each member that has not left. start is that of this node.
func startsOf(v *core.View, start uint64) map[id.Node]uint64 {
	starts := map[id.Node]uint64{v.Self: start}
	for _, p := range v.Peers {
		starts[p.ID] = p.Start
	}
	return starts
}

// cancelInvalidRounds cancels the rounds of which a participant has lost its track.
func (rm *Remover) cancelInvalidRounds(now core.Now) {
	cancelled := func(r *round) bool {
		restarted := slices.IndexFunc(r.participants, func(a participant) bool { return a.start != rm.starts[a.node] })
		if restarted >= 0 {
			r.partition.delay.blame(now, r.participants[restarted].node)
		} else if rm.tracker.find(r.partition.number, r.number) != nil {
			return false
		}
		rm.cancel(r)
		return true
	}
	rm.suspended = slices.DeleteFunc(rm.suspended, cancelled)
	for _, r := range slices.Clone(rm.active) {
		cancelled(r)
	}
}

// Tick does one step that is due. Rounds that have begun go first.
func (rm *Remover) Tick(now core.Now, out *core.Out) {
	rm.tracker.expire(now.Mono)
	if now.Mono < rm.stepDue() || !rm.budget.mayStep(now.Mono) {
		return
	}
	for rm.hasRoom() && len(rm.suspended) > 0 && rm.suspended[0].dueAt <= now.Mono {
		rm.active = append(rm.active, rm.suspended[0])
		rm.suspended = slices.Delete(rm.suspended, 0, 1)
	}
	switch i := slices.IndexFunc(rm.active, func(r *round) bool { return rm.dueOf(r) <= now.Mono }); {
	case i >= 0 && rm.active[i].Pending():
		rm.retry(now, rm.active[i], out)
	case i >= 0:
		if r := rm.active[i]; r.gate.Ready(out, func() core.Prefetch { return rm.prefetchRound(r) }) {
			r.gate.Reset()
			rm.advance(now, r, out)
		}
	case rm.hasCrowded():
		rm.beginCrowded(now, out)
	case rm.searchDue() <= now.Mono && rm.searchGate.Ready(out, func() core.Prefetch { return rm.prefetchSearch(now) }):
		rm.searchGate.Reset()
		rm.stepSearch(now, out)
	}
	rm.schedule(now)
}

// Next returns when Tick is due, and false if it is not needed.
func (rm *Remover) Next() (time.Duration, bool) {
	at := min(rm.budget.allowedAt(rm.stepDue()), rm.tracker.next())
	return at, at != core.Never
}

// stepDue returns when the next step is due. Writes may have reported crowded keys since the latest step.
func (rm *Remover) stepDue() time.Duration {
	if rm.hasCrowded() {
		return 0
	}
	return rm.next
}

// hasRoom reports whether another round may become active. The rounds for crowded keys have a limit of their own.
func (rm *Remover) hasRoom() bool { return len(rm.active)-rm.urgent < maxActive }

// Durable notes that batch n and all earlier ones are durable.
func (rm *Remover) Durable(now core.Now, n uint64) {
	rm.durable = n
	if len(rm.active) > 0 {
		rm.schedule(now)
	}
}

// schedule computes when the next step is due. It releases the slot, unless that step can start at once.
func (rm *Remover) schedule(now core.Now) {
	rm.next = rm.searchDue()
	if len(rm.suspended) > 0 && rm.hasRoom() {
		rm.next = min(rm.next, rm.suspended[0].dueAt)
	}
	for _, r := range rm.active {
		rm.next = min(rm.next, rm.dueOf(r))
	}
	if rm.stepDue() > now.Mono {
		rm.budget.release(now.Mono)
	}
}

// searchDue returns when the next step of a search is due.
func (rm *Remover) searchDue() time.Duration {
	if len(rm.partitions) == 0 || !rm.hasRoom() {
		return core.Never
	}
	return max(rm.partitions[0].due, rm.searchGate.RetryAt())
}

// newNumber returns a number for a round or a track, which differs from those of other starts too. It is not 0.
func (rm *Remover) newNumber() uint64 {
	rm.numbers++
	return xxhash.Sum64(binary.AppendUvarint(binary.AppendUvarint(nil, rm.config.Start), rm.numbers)) | 1
}

// digestOf returns the digest by which members compare their sibling sets of a key.
func digestOf(set version.Siblings) uint64 { return xxhash.Sum64(set.Shape().AppendBinary(nil)) }

// expiredBy returns the time until which values have expired for certain.
func (rm *Remover) expiredBy(now core.Now) int64 {
	// Each owner goes by its own clock, and the time stays as it was while that clock may be wrong. Otherwise one node
	// whose clock is ahead could make all owners remove a key that has not expired (scenario expired-by-one-clock).
	if rm.view.Clock.MayDestroyAt(now) {
		if rm.expired > int64(now.Wall) {
			// The clock was ahead, and has been corrected. By its former time, the counters, sets and maps that clients write from now
			// on would be removed long before they expire (scenario corrected-clocks).
			rm.expired = 0
		}
		rm.expired = max(rm.expired, int64(now.Wall-core.MaxClockError))
	}
	return rm.expired
}

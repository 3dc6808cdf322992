package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// mixedKey is the history of a mixed key. audit.Judge decides what the key may show.
type mixedKey struct {
	kind    keyKind  // that most commands fit
	writes  []*write // in the order in which they began
	digits  int      // the number of digits that were used
	running int      // operations that have not ended
	// inTurn is set if clients use the key one after the other, without contexts, and with strict quorums.
	inTurn bool
	lost   audit.Set // mints that were on no disk at some time
}

// drawCommands chooses how many operations use mixed keys. It has random numbers of its own, so that runs without them do
// not change.
func (p *Plan) drawCommands(rng *rand.Rand) {
	if p.MixedShare = pick(rng, 0, 0, 0.3, 0.6); p.MixedShare > 0 {
		p.addMixedKeys()
		p.drawPauses(rng)
		p.drawWrongStarts(rng)
	}
}

// drawPauses lets nodes stand still while requests of clients and messages wait in their sockets.
func (p *Plan) drawPauses(rng *rand.Rand) {
	for range p.times(pick(rng, 0, 6, 20)) {
		at, node := drawTime(rng, p.Length), rng.IntN(p.Nodes)
		length := min(100*time.Millisecond+drawTime(rng, pick(rng, time.Second, 12*time.Second)), p.Length-at)
		p.Faults = append(p.Faults, Fault{At: at, For: length, Kind: Pause, Nodes: 1 << node})
		p.Bursts = append(p.Bursts, Burst{At: max(0, at-time.Second), For: length + 2*time.Second, Focused: rng.IntN(2) == 0, Key: rng.IntN(p.Keys), Node: node})
	}
}

// wrongStart is by how much the clocks of some nodes are wrong when they start: by more than farEnd.
const wrongStart = 5 * time.Hour

// drawWrongStarts lets nodes start with wrong clocks, as before a time service has set them.
func (p *Plan) drawWrongStarts(rng *rand.Rand) {
	count := p.times(pick(rng, 0, 0, 6))
	if p.HintsOnly {
		return
	}
	for range count {
		at, node := drawTime(rng, p.Length), rng.IntN(p.Nodes)
		length := min(pick(rng, 5*time.Second, 30*time.Second), p.Length-at)
		p.Faults = append(p.Faults,
			Fault{At: at, For: min(length, drawTime(rng, time.Second)), Kind: Restart, Nodes: 1 << node},
			Fault{At: at, For: length, Kind: Skew, Nodes: 1 << node, By: pick(rng, -wrongStart, wrongStart)})
		p.Bursts = append(p.Bursts, Burst{At: at, For: length, Focused: true, Key: rng.IntN(p.Keys), Node: node})
	}
}

func (p *Plan) addMixedKeys() { p.MixedKeys = mixedAtOnce * max(1, int(p.Length/mixedTurn)) }

// mixedOf returns the history of a key, by its index, or nil if it is no mixed key.
func (p *Plan) mixedOf(key int) *mixedKey {
	i := key - p.Keys - p.TypedKeys
	if i < 0 {
		return nil
	}
	return &mixedKey{kind: keyKind(i % int(keyKinds)), inTurn: i/int(keyKinds)%2 > 0}
}

// mayNotRead reports whether the operation is a put that may mint its version before it has read a quorum.
func (o *operation) mayNotRead() bool {
	return o.op == core.OpPut && !o.options.Previous && o.options.Expires == 0
}

// isFollowed reports whether another write of the key was minted after the first version of this one.
func (wr *write) isFollowed() bool {
	return len(wr.mints) > 0 && slices.ContainsFunc(wr.key.mints[wr.mints[0]:], func(m mint) bool { return m.write != wr })
}

// noteReplacedWrites marks the other writes whose first version a write has replaced or built on. kind is that of the version
// that this write has minted, and set is the key after it.
func (k *keyHistory) noteReplacedWrites(by *write, kind version.Kind, set *version.Siblings) {
	for _, wr := range k.mixed.writes {
		if wr == by || len(wr.mints) == 0 {
			continue
		}
		first := k.mints[wr.mints[0]].dot
		if wr.builtOn = wr.builtOn || kind != version.Value && set.Clock.Covers(first); len(wr.mints) > 1 {
			continue
		}
		stays := slices.ContainsFunc(set.Versions, func(v version.Version) bool { return v.Dot == first })
		wr.firstReplaced = wr.firstReplaced || set.Clock.Covers(first) && !stays
	}
}

// noteDropped records the writes of a mixed key that a node lacks when it stores a version without its data.
func (k *keyHistory) noteDropped(dot version.Dot, clock version.Clock) {
	at, ok := k.At(dot)
	if !ok || k.mixed == nil {
		return
	}
	for i, wr := range k.mixed.writes {
		if slices.ContainsFunc(wr.mints, func(n int) bool { return !clock.Covers(k.mints[n].dot) }) {
			k.mints[at].write.change.DroppedWithout.Add(i)
		}
	}
}

// countKeys returns the number of keys of a run.
func (p *Plan) countKeys() int { return p.Keys + p.TypedKeys + p.MixedKeys }

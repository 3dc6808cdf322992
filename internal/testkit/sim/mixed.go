package sim

import (
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// mixedKey is the history of a mixed key. Package usermodel decides what the key may show.
type mixedKey struct {
	kind    keyKind  // that most commands fit
	writes  []*write // in the order in which they began
	digits  int      // the number of digits that were used
	running int      // operations that have not ended
	// inTurn is set if clients use the key one after the other, without contexts, and with strict quorums.
	inTurn    bool
	ofVisitor bool      // only an application uses the key
	lost      audit.Set // mints that were on no disk at some time
	// wrongClock is set if a node has written the key by a wrong clock that it could not compare with others.
	wrongClock bool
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

// wrongStart is by how much the clocks of some nodes are wrong when they start: by more than farExpiry.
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
	if i >= p.MixedKeys {
		return &mixedKey{ofVisitor: true}
	}
	return &mixedKey{kind: keyKind(i % int(keyKinds)), inTurn: i/int(keyKinds)%2 > 0}
}

// mayReadOnlyW reports whether the operation is a put whose read may end with as few nodes as its write needs.
func (o *operation) mayReadOnlyW() bool { return o.op == clientop.OpPut && !o.options.Previous }

// countKeys returns the number of keys of a run.
func (p *Plan) countKeys() int { return p.Keys + p.TypedKeys + p.MixedKeys + p.Visitors }

// maySendTwice reports whether the client or a node may have asked more than one node to execute the write.
func (wr *write) maySendTwice() bool { return wr.attempts > 1 || wr.forwardedTo != 0 }

// noteMixedRecord records what the excuses must know of a record, before the process has it.
func (h *history) noteMixedRecord(p *process, l *loop, k *keyHistory, set *version.Siblings) {
	for i := range set.Versions {
		v := &set.Versions[i]
		if _, known := k.At(v.Dot); known {
			continue
		}
		uncompared := l.view.Clock.At(core.Now{Wall: h.wall(p), Mono: h.mono(p)}) == core.ClockUnknown
		k.mixed.wrongClock = k.mixed.wrongClock || uncompared && p.skew.Abs() > core.MaxClockError
	}
}

package sim

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// TestClocksOfKeysInUseAreShortened lets a node crash repeatedly. Each start adds an entry to the
// clocks of keys in use. The entries must be removed while clients write the keys.
func TestClocksOfKeysInUseAreShortened(t *testing.T) {
	long.Only(t)
	p := NewPlan(1, 12*time.Minute)
	p.Initial, p.Nodes, p.N, p.R, p.W = 3, 3, 3, 2, 2
	p.Strict, p.HintsOnly, p.VaryQuorums, p.NoWarmup, p.Warmup = true, false, false, false, time.Minute
	p.AntiEntropy, p.Noise = 30*time.Second, Fault{}
	p.HintBytes, p.Gossip = unlimitedHints, time.Second
	p.TTL, p.RemovalInterval = minTTL, 10*time.Second
	p.Keys, p.noIdleKeys = 2, true
	p.Bursts = []Burst{{For: p.Length}}
	p.Faults = nil
	const crashes = 3 * id.ShortenClockEntries
	for i := range time.Duration(crashes) {
		p.Faults = append(p.Faults, Fault{At: i * 10 * time.Second, For: 2 * time.Second, Kind: Crash, Nodes: thirdNode})
	}
	r := Run(p, nil)
	for _, v := range r.Violations {
		t.Error(v)
	}
	if n := r.Stats.RemovedEntriesInUse; n < crashes {
		t.Errorf("%d clock entries of keys in use are removed; want at least %d, one for each start", n, crashes)
	}
}

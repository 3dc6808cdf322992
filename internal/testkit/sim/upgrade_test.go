package sim

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// upgradeBesideDeadNode upgrades two of three nodes while the third one is down, and that one later.
func upgradeBesideDeadNode(first core.Format) *Report {
	p := manualPlan(1, 3)
	p.Length, p.Warmup, p.FirstFormat, p.Keys, p.MixedShare = 3*time.Minute, 20*time.Second, first, 3, 1
	p.addMixedKeys()
	p.Faults = []Fault{
		{Kind: Crash, Nodes: thirdNode, For: 90 * time.Second},
		{At: time.Second, Kind: Upgrade, Nodes: 1},
		{At: 5 * time.Second, Kind: Upgrade, Nodes: 2},
		{At: 2 * time.Minute, Kind: Upgrade, Nodes: thirdNode},
	}
	p.Bursts = []Burst{{At: time.Minute, For: 10 * time.Second}, {At: 2 * time.Minute, For: 10 * time.Second}}
	return Run(p, nil)
}

func TestUpgradeBesideDeadNode(t *testing.T) {
	for _, first := range []core.Format{core.FormatTypes, core.FormatGuarded} {
		r := upgradeBesideDeadNode(first)
		if r.Failed() || r.Stats.Upgrades.Agreed < 3 || r.Stats.Excuses[olderMember] == 0 {
			t.Errorf("from the format %d: %v, %+v, %d requests unsupported", first, r.Violations, r.Stats.Upgrades, r.Stats.Excuses[olderMember])
		}
	}
}

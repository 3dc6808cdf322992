package sim

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// TestUpgradeBesideDeadNode upgrades two of three nodes while the third one is down for longer than the trial period. The members
// must agree on the newest format only after that node is upgraded too.
func TestUpgradeBesideDeadNode(t *testing.T) {
	p := manualPlan(1, 3)
	p.Length, p.Warmup, p.FirstFormat, p.Keys = agreementTimeout+2*time.Minute, 20*time.Second, core.FormatOldest, 3
	p.Faults = []Fault{
		{Kind: Crash, Nodes: thirdNode, For: agreementTimeout},
		{At: time.Second, Kind: Upgrade, Nodes: 1},
		{At: 5 * time.Second, Kind: Upgrade, Nodes: 2},
		{At: agreementTimeout + time.Minute, Kind: Upgrade, Nodes: thirdNode},
	}
	p.Bursts = []Burst{{At: time.Minute, For: 10 * time.Second}, {At: agreementTimeout + time.Minute, For: 10 * time.Second}}
	if r := Run(p, nil); r.Failed() || r.Stats.Upgrades.Agreed != 3 {
		t.Errorf("%v, %+v; want no violation, and an agreement at each node", r.Violations, r.Stats.Upgrades)
	}
}

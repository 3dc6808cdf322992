package operator_test

import (
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

func TestDrainIsRefused(t *testing.T) {
	alone, second := guarded(t, "aaa", "aaa"), guarded(t, "aaa", "aaa")
	alone.OtherDatacentres = nil
	second.OtherDatacentres[0].Decisions.Drain = 1
	for _, c := range []struct {
		st               *telemetry.ClusterStatus
		datacentre, want string
	}{
		{guarded(t, "aaa"), "eu", "there is no datacentre eu"},
		{guarded(t, "aaa", "aaa"), "us", "ask one of them"},
		{guarded(t, "aaa", "ddd"), "us", "no node of us answers"},
		{guarded(t, "aaa", "aa"), "eu", "the guarded keys of"},
		{renewed(guarded(t, "aaa", "aaa"), "n4"), "eu", "the guarded keys of"},
		{alone, "eu", "the only datacentre"},
		{second, "eu", "us is leaving too"},
	} {
		next, _, refusal := operator.Apply(c.st, 0, &clientop.Change{Kind: clientop.DrainDatacentre, Datacentre: c.datacentre}, c.st.Decisions)
		if next.Drain != 0 || !strings.Contains(refusal, c.want) {
			t.Errorf("the drain is %d and the refusal %q; want %q", next.Drain, refusal, c.want)
		}
	}
}

// A barrier counts only for its own drain, and only while the cluster can be without the datacentre.
func TestDrainNeedsItsOwnBarrier(t *testing.T) {
	st := guarded(t, "aaa", "aaa")
	st.Decisions.Format = uint32(core.FormatOldest)
	decide := func(kind clientop.ChangeKind) {
		next, _, refusal := operator.Apply(st, 0, &clientop.Change{Kind: kind, Datacentre: "eu"}, st.Decisions)
		next.Number++
		var err error
		if st.Decisions, err = decision.DecodeState(next.AppendBinary(nil)); err != nil || refusal != "" {
			t.Fatal(err, refusal)
		}
	}
	expect := func(when string, drained bool) {
		t.Helper()
		if d := nodestatus.DrainOf(st); d == nil || d.Drained != drained {
			t.Errorf("%s: %v", when, d)
		}
	}
	decide(clientop.DrainDatacentre)
	expect("at first", false)
	st.Links = []core.Link{{Target: st.OtherDatacentres[0].ID, Drained: st.Decisions.Drain}}
	decide(clientop.DrainDatacentre)
	expect("after a barrier and a repeated command", true)
	st.OtherDatacentres[0].Decisions.Drain = 1
	expect("while both datacentres leave", false)
	st.OtherDatacentres[0].Decisions.Drain = 0
	decide(clientop.CancelChange)
	decide(clientop.DrainDatacentre)
	expect("in a second drain", false)
}

package telemetry_test

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// TestNamesAreUnique checks that the values which metrics and status show have different names.
func TestNamesAreUnique(t *testing.T) {
	var all [][]fmt.Stringer
	named := func(from, to int, of func(i int) fmt.Stringer) {
		var names []fmt.Stringer
		for i := from; i < to; i++ {
			names = append(names, of(i))
		}
		all = append(all, names)
	}
	named(1, clientop.Ops, func(i int) fmt.Stringer { return clientop.Op(i) })
	named(1, contract.Codes, func(i int) fmt.Stringer { return contract.Code(i) })
	named(0, telemetry.QuorumKinds, func(i int) fmt.Stringer { return telemetry.QuorumKind(i) })
	named(0, telemetry.QuorumResults, func(i int) fmt.Stringer { return telemetry.QuorumResult(i) })
	named(0, telemetry.Limits, func(i int) fmt.Stringer { return telemetry.LimitName(i) })
	named(0, int(core.CircuitHalfOpen)+1, func(i int) fmt.Stringer { return core.CircuitState(i) })
	named(0, int(core.SpaceFull)+1, func(i int) fmt.Stringer { return core.SpaceState(i) })
	named(0, int(core.Dead)+1, func(i int) fmt.Stringer { return core.Status(i) })
	named(1, int(core.Left)+1, func(i int) fmt.Stringer { return core.State(i) })
	named(0, int(core.PhaseDone)+1, func(i int) fmt.Stringer { return core.Phase(i) })
	named(1, int(core.RefusedStorageFull)+1, func(i int) fmt.Stringer { return core.Refusal(i) })
	named(1, int(clientop.Unknown)+1, func(i int) fmt.Stringer { return clientop.Outcome(i) })
	for _, names := range all {
		seen := map[string]bool{"": true, "unknown op": true, "unknown refusal": true}
		if _, outcome := names[0].(clientop.Outcome); !outcome {
			seen["unknown"] = true
		}
		for i, n := range names {
			if seen[n.String()] {
				t.Errorf("%T number %d has no name of its own: %q", n, i, n)
			}
			seen[n.String()] = true
		}
	}
}

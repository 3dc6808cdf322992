package sim_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// TestLargeValues runs clusters whose clients write large guarded values.
func TestLargeValues(t *testing.T) {
	long.Only(t)
	withLargeValues := func(p *sim.Plan) *sim.Plan { return p.WithGuarded().WithLargeValues() }
	if s := runFeature(t, 2, withLargeValues).Guarded.LargeValues; min(s.Written, s.Read, s.Postponed) == 0 {
		t.Errorf("too little has happened: %+v", s)
	}
}

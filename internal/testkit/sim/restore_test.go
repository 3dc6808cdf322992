package sim_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// TestRestores runs some seeds whose clients restore keys. make sim-long RESTORES=true runs more.
func TestRestores(t *testing.T) {
	for _, seed := range []uint64{3, 4, 7} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r := sim.Run(sim.NewPlan(seed, 30*time.Minute).WithRestores(), nil)
			check(t, r)
			if s := r.Stats.Restores; s.Sliced == 0 || s.Unknown == 0 || s.Single == 0 {
				t.Errorf("too little has happened: %+v", s)
			}
		})
	}
}

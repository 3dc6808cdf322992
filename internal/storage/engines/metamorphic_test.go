//go:build long || race

package engines_test

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

// Flags of TestMetamorphic.
var (
	metaSeed    = flag.Uint64("metamorphic.seed", 1, "first seed of TestMetamorphic")
	metaOps     = flag.Int("metamorphic.ops", long.Or(250, 80), "number of operations for each seed")
	metaSeeds   = flag.Uint64("metamorphic.seeds", long.Or[uint64](3, 1), "number of seeds")
	metaMinutes = flag.Float64("metamorphic.minutes", 0, "duration in minutes; if it is set, the number of seeds is ignored")
	metaEngine  = flag.String("metamorphic.engine", "", "engine to test; empty means all")
)

// TestMetamorphic runs the same random operations on all engines, for several seeds.
func TestMetamorphic(t *testing.T) {
	began := time.Now()
	more := func(n uint64) bool {
		if *metaMinutes == 0 {
			return n < *metaSeeds
		}
		return time.Since(began).Minutes() < *metaMinutes
	}
	seed := *metaSeed
	for ; !t.Failed() && more(seed-*metaSeed); seed++ {
		for _, s := range subjects() {
			if *metaEngine != "" && *metaEngine != s.Name {
				continue
			}
			t.Run(fmt.Sprintf("%d/%s", seed, s.Name), func(t *testing.T) {
				storagetest.Metamorphic(t, s, seed, *metaOps,
					fmt.Sprintf("make metamorphic SEED=%d OPS=%d", seed, *metaOps))
			})
		}
	}
	t.Logf("seeds %d to %d, %d operations each", *metaSeed, seed-1, *metaOps)
}

// TestStops checks restarts of each engine.
func TestStops(t *testing.T) {
	long.Only(t)
	for _, s := range subjects() {
		t.Run(s.Name, func(t *testing.T) { storagetest.Restart(t, s) })
	}
}

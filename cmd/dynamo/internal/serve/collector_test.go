package serve

import (
	"runtime"
	"runtime/metrics"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

func TestGrowthOfTheHeap(t *testing.T) {
	const mib = 1 << 20
	tuner := collectorTuner{minGrowth: 64 * mib}
	for name, c := range map[string]struct {
		live, scanned uint64
		want          int
	}{
		"before the first collection": {0, 0, 1600},
		"a small heap":                {16 * mib, 8 * mib, 400},
		"many pointers":               {1000 * mib, 600 * mib, 100},
		"some pointers":               {1000 * mib, 100 * mib, 40},
		"hardly any pointers":         {1000 * mib, mib, 25},
	} {
		if got := tuner.percent(c.live, c.scanned); got != c.want {
			t.Errorf("%s: GOGC is %d; want %d", name, got, c.want)
		}
	}
}

func gcPercent() uint64 {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func TestCollectorFollowsTheHeap(t *testing.T) {
	afterCollection := func() uint64 {
		runtime.GC()
		return gcPercent()
	}
	t.Setenv("GOGC", "")
	stop := tuneCollector(8 << 30)
	defer stop()
	cache := make([]byte, 512<<20)
	eventually.Reaches(t, "a large heap without pointers grows little", afterCollection, func(p uint64) bool { return p < 100 })
	runtime.KeepAlive(cache)
	eventually.Reaches(t, "a small heap more than doubles", afterCollection, func(p uint64) bool { return p > 100 })
	stop()

	t.Setenv("GOGC", "100")
	defer tuneCollector(8 << 30)()
	if got := afterCollection(); got != 100 {
		t.Errorf("GOGC=100 was changed to %d", got)
	}
}

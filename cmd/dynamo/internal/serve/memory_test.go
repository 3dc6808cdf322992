package serve

import (
	"log/slog"
	"math"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/host/settings"
)

// The caches grow with the memory, unless their size is set or the engine has all data in
// memory.
func TestCachesGrowWithTheMemory(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		args           []string
		memory         int64
		blocks, record int64
	}{
		"much":             {nil, 64 << 30, 8 << 30, 8 << 30},
		"another engine":   {[]string{"--engine", "lss"}, 64 << 30, 8 << 30, 2 << 30},
		"enough":           {nil, 512 * mib, 64 * mib, 64 * mib},
		"enough for lss":   {[]string{"--engine", "lss"}, 512 * mib, 64 * mib, 32 * mib},
		"little":           {nil, 256 * mib, 64 * mib, 16 * mib},
		"less":             {nil, 128 * mib, 32 * mib, 8 * mib},
		"hardly any":       {nil, 4 * mib, mib, mib},
		"nobody knows":     {nil, 0, 64 * mib, 32 * mib},
		"one is set":       {[]string{"--cache-bytes", "2097152"}, 16 << 30, 2 * mib, 2 << 30},
		"the other is off": {[]string{"--config", writeConfig(t, "record-cache-bytes: 0")}, 16 << 30, 2 << 30, 0},
		"all in memory":    {[]string{"--engine", "Memory"}, 16 << 30, 64 * mib, 32 * mib},
	} {
		s, _, err := loaded(t, c.args...)
		if err != nil {
			t.Fatal(err)
		}
		s.sizeCaches(c.memory)
		if s.config.CacheBytes != c.blocks || s.config.RecordCacheBytes != c.record {
			t.Errorf("%s: the caches have %d and %d bytes; want %d and %d", name, s.config.CacheBytes, s.config.RecordCacheBytes, c.blocks, c.record)
		}
	}
	if memoryBytes() <= 0 {
		t.Error("the memory of this machine is unknown")
	}
}

// The lowest limit counts, whether it is that of the machine, of the container or of Go.
func TestLowestLimitOfMemory(t *testing.T) {
	for limits, want := range map[[3]uint64]int64{
		{8, 4, math.MaxInt64}: 4, {0, 4, 2}: 2, {2, 4, 8}: 2, {math.MaxUint64, 0, math.MaxInt64}: 0,
	} {
		if got := lowestLimit(limits[:]...); got != want {
			t.Errorf("the lowest of %v is %d; want %d", limits, got, want)
		}
	}
	limit := memoryBytes() - 1
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit)) // as GOMEMLIMIT does
	if got := memoryBytes(); got != limit {
		t.Errorf("the memory is %d bytes, and Go's limit %d", got, limit)
	}
}

func TestLimitOfGarbageCollector(t *testing.T) {
	const before = 100 << 30
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for chosen, want := range map[string]int64{"": 9 << 30, "4GiB": 4<<30 - programBytes, "128MiB": 96 << 20, "off": before} {
		t.Setenv("GOMEMLIMIT", chosen)
		debug.SetMemoryLimit(before)
		limitMemory(10<<30, 0)
		if got := debug.SetMemoryLimit(-1); got != want {
			t.Errorf("GOMEMLIMIT=%s: the limit is %d; want %d", chosen, got, want)
		}
	}
}

func TestLimitLeavesSpaceForCacheOutsideOfHeap(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, tt := range []struct {
		chosen, engine string
		withCgo        bool
		cache, want    int64
	}{
		{"", "pebble", true, 1 << 30, 8 << 30},
		{"", "pebble", false, 1 << 30, 9 << 30},
		{"", "badger", true, 1 << 30, 9 << 30},
		{"4GiB", "pebble", true, 1 << 30, 3<<30 - programBytes},
		{"", "pebble", true, 20 << 30, 9 << 28},
	} {
		t.Setenv("GOMEMLIMIT", tt.chosen)
		limitMemory(10<<30, unmanagedBytes(tt.engine, tt.cache, tt.withCgo))
		if got := debug.SetMemoryLimit(-1); got != tt.want {
			t.Errorf("%+v: the limit is %d", tt, got)
		}
	}
}

func TestWarningAboutLargeCaches(t *testing.T) {
	for flag, warns := range map[string]bool{"--n=3": false, "--cache-bytes=100000000": true, "--engine=memory": false} {
		s, _, err := loaded(t, flag)
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		s.sizeCaches(128 << 20)
		s.checkCaches(128<<20, slog.New(slog.NewTextHandler(&log, nil)))
		if strings.Contains(log.String(), "lower cache-bytes") != warns {
			t.Errorf("%s: the log has %q", flag, log.String())
		}
	}
}

func TestShardsFollowTheMemory(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(16))
	for flag, want := range map[string]int{"--shards=0": 4, "--shards=3": 3, "--shards=64": 64} {
		s, _, err := loaded(t, flag)
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		s.chooseShards(1<<30, slog.New(slog.NewTextHandler(&log, nil)))
		if warned := log.Len() > 0; s.config.Shards != want || warned != (want == 64) {
			t.Errorf("%s with 1 GiB: %d shards, want %d; the log has %q", flag, s.config.Shards, want, &log)
		}
	}
}

func TestMemoryEngineFollowsTheMemory(t *testing.T) {
	for flags, want := range map[string]int64{
		"--engine=memory": 128 << 20, "--engine=pebble": 0, "--engine=memory --max-memory-bytes=0": 0,
		"--engine=memory --max-memory-bytes=200MiB": 200 << 20,
	} {
		s, _, err := loaded(t, strings.Fields(flags)...)
		if err != nil {
			t.Fatal(err)
		}
		if s.limitData(256 << 20); s.config.MaxMemoryBytes != want {
			t.Errorf("%s with 256 MiB: the limit is %d, want %d", flags, s.config.MaxMemoryBytes, want)
		}
	}
}

func TestAllSizesTakeUnits(t *testing.T) {
	for _, one := range settings.All() {
		if !strings.Contains(one.Text, "in bytes") {
			continue
		}
		s, _, err := loaded(t, "--"+one.Flag, "2MiB")
		if err != nil {
			t.Errorf("%s: %v", one.Flag, err)
		} else if got := reflect.ValueOf(one.In(s.config)).Elem().Int(); got != 2<<20 {
			t.Errorf("%s is %d", one.Flag, got)
		}
	}
}

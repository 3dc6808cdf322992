package redis

import (
	"flag"
	"fmt"
	"math"
	"testing"
	"time"
)

var loadTime = flag.Duration("load.time", 0, "length of each measurement of TestLoad; 0 skips the test")

const (
	loadCallers = 150
	warmUpTime  = 2 * time.Second
)

// loadCase is a library with the settings of its nodes.
type loadCase struct {
	name     string
	library  string
	program  *loadProgram
	settings []string // of the nodes
	check    func(*testing.T, loadPhase, loadResult)
}

// loadKeys says how many keys the callers use, and how many calls a limiter allows for each in a window.
type loadKeys struct{ count, limit int }

// TestLoad runs rate limiters and a lock with many callers, against Redis and against a cluster. No call may fail, and the limits and
// the lock must hold. The test logs speed and CPU time, but does not judge them.
func TestLoad(t *testing.T) {
	if *loadTime == 0 {
		t.Skip("run make redis-load")
	}
	java := startLoadProgram(t, javaCommand(t, "libraries/Load.java")...)
	node := startLoadProgram(t, "node", "libraries/load.js")
	unordered := []string{"--redis-unordered", "0"}
	for _, c := range []loadCase{
		{name: "gateway-unordered", library: "gateway", program: java, settings: unordered, check: checkLimits},
		{name: "gateway", library: "gateway", program: java, check: checkLimits},
		{name: "nest-unordered", library: "nest", program: node, settings: unordered, check: checkLimits},
		{name: "nest", library: "nest", program: node, check: checkLimits},
		{name: "redisson-limiter", library: "redisson-limiter", program: java, check: checkLimits},
		{name: "redisson-lock", library: "redisson-lock", program: java, check: checkLocks},
	} {
		for _, keys := range []loadKeys{{count: 1, limit: 100}, {count: 1000, limit: 2}} {
			t.Run(fmt.Sprintf("%s/keys=%d", c.name, keys.count), func(t *testing.T) {
				t.Run("redis", func(t *testing.T) { c.measure(t, keys, startLoadRedis(t)) })
				t.Run("one-node", func(t *testing.T) { c.measure(t, keys, startLoadCluster(t, 1, c.settings)) })
				t.Run("all-nodes", func(t *testing.T) { c.measure(t, keys, startLoadCluster(t, 3, c.settings)) })
			})
		}
	}
}

func (c loadCase) measure(t *testing.T, keys loadKeys, servers loadServers) {
	runPhase := func(name string, length, window time.Duration) loadResult {
		phase := loadPhase{
			Library:       c.library,
			Addrs:         servers.addrs,
			Callers:       loadCallers,
			Limit:         keys.limit,
			WindowSeconds: int(window.Seconds()),
			Millis:        length.Milliseconds(),
		}
		for i := range keys.count {
			phase.Keys = append(phase.Keys, fmt.Sprint(name, "-", i))
		}
		result := c.program.run(t, phase, servers.pids)
		if result.Errors > 0 {
			t.Errorf("%d calls of the %s failed, the last with: %s", result.Errors, name, result.LastError)
		}
		c.check(t, phase, result)
		return result
	}

	// No limiter refills during the warm-up, so its check is exact. The measurement needs short windows, because a limiter that
	// only refuses may write nothing.
	runPhase("warm-up", warmUpTime, 24*time.Hour)
	result := runPhase("measurement", *loadTime, time.Second)

	var calls float64
	for _, count := range result.Calls {
		calls += float64(count)
	}
	rate := calls / result.elapsed.Seconds()
	cpuMillis := 1000 * result.serverCPU.Seconds() / calls
	t.Logf("%.0f calls a second, %d errors, %.3f ms of CPU time a call, slowest call %.0f ms", rate, result.Errors, cpuMillis, result.SlowestMillis)
}

// checkLimits checks that each key has got its first window's limit, and no more than the limits of all its windows.
func checkLimits(t *testing.T, phase loadPhase, result loadResult) {
	t.Helper()
	windows := 1
	if phase.WindowSeconds == 1 {
		// The gateway refills at each full second of the clock, so its first window can be very short.
		windows += int(math.Ceil(result.elapsed.Seconds()))
	}
	for i, key := range phase.Keys {
		least := min(result.Calls[i], phase.Limit)
		most := windows * phase.Limit
		if passed := result.Passed[i]; passed < least || passed > most {
			t.Errorf("%d of %d calls for %s passed; want %d to %d", passed, result.Calls[i], key, least, most)
			return
		}
	}
}

// checkLocks checks that no lock had two holders.
func checkLocks(t *testing.T, phase loadPhase, result loadResult) {
	t.Helper()
	for i, key := range phase.Keys {
		if shared := result.Calls[i] - result.Passed[i]; shared > 0 {
			t.Errorf("%d calls got the lock %s while another caller held it", shared, key)
			return
		}
	}
}

//go:build linux || darwin

package runtime

import (
	"runtime"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// busyEngine is an engine whose gets compute for some CPU time.
type busyEngine struct {
	Engine
	cpu time.Duration
}

func (e busyEngine) Get([]byte) ([]byte, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for end := threadTime() + e.cpu; threadTime() < end; {
		runtime.Gosched()
	}
	return nil, kvstore.ErrNotFound
}

func TestOnlyBackgroundPrefetchesCountTheirCPUTime(t *testing.T) {
	const cpu = time.Millisecond
	s := &shardStore{prefetcher: newPrefetcher(busyEngine{cpu: 2 * cpu})}
	s.fetch(core.PrefetchKeys([]byte("a")), true)
	if counted := time.Duration(s.backgroundCPU.Load()); counted != 0 {
		t.Errorf("a client's read counts as %v of background work", counted)
	}
	s.fetch(core.PrefetchKeys([]byte("a"), []byte("b")), false)
	if counted := time.Duration(s.backgroundCPU.Load()); counted < 2*cpu {
		t.Errorf("two background reads count as %v; want at least %v", counted, 2*cpu)
	}
}

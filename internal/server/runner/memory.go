package runner

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// keptValues is the memory of the large values that a KeyQueue or a Transaction keeps for its writes.
type keptValues struct {
	memory *rules.Memory
	bytes  int64
}

// reserve reserves the memory for the values that some requests fetch, and once for a huge attempt. It returns the rest of their timeout, and false if it has waited
// for half of that in vain.
func (k *keptValues) reserve(timeout time.Duration, isHuge bool, requests ...*clientop.Request) (left time.Duration, ok bool) {
	// Those who have memory or have reserved keys must not wait, because the others may wait for them.
	mustGoOn := k.bytes > 0
	var bytes int64
	if isHuge && k.bytes == 0 {
		bytes = schedule.HugeBytes
	}
	for _, q := range requests {
		if q.Options.ForWrite {
			bytes += int64(q.ExpectedBytes)
		}
		mustGoOn = mustGoOn || q.Guarded.BlocksOthers(q.Op)
	}
	if bytes == 0 {
		return timeout, true
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), timeout/2)
	defer cancel()
	if mustGoOn {
		k.memory.Add(bytes)
	} else if !k.memory.Await(ctx, bytes) {
		return 0, false
	}
	k.bytes += bytes
	return timeout - time.Since(began), true
}

// isNeeded reports whether others may wait for the memory.
func (k *keptValues) isNeeded() bool {
	return k.bytes > 0 && k.memory.Held() > k.bytes && k.memory.IsShort(0)
}

func (k *keptValues) release() {
	if k.bytes > 0 {
		k.memory.Release(k.bytes)
		k.bytes = 0
	}
}

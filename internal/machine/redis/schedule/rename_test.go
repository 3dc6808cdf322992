package schedule

import (
	"bytes"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// The owners may have measured the time left at the very end of a slow read, so RENAME must not subtract the read's duration.
func TestSlowRenameKeepsTheTTL(t *testing.T) {
	const left = 2 * time.Second
	rename, _ := exec.NewTable()["rename"].Parse(bytes.Fields([]byte("rename old new")))
	job := &Job{Command: rename, Done: func(Result) {}}
	q := NewScheduler(Limits{Timeout: time.Minute, MaxBytes: 100}, newRandom()).Add(job)[0]
	for now := (core.Now{}); now.Mono < 5*time.Second; {
		requests, _ := q.Next(func() core.Now { return now })
		var results []clientop.Result
		for _, r := range requests {
			if v := r.Guarded.Write.Value; v.Exists() {
				if v.TTL != left {
					t.Errorf("the new key gets the TTL %v; want %v", v.TTL, left)
				}
				return
			}
			found := &clientop.GuardedValue{Type: types.Value, Version: 1, Stamp: 1, Expires: int64(time.Hour), Left: left}
			results = append(results, clientop.Result{Code: contract.CodeOK, Guarded: found})
		}
		now.Mono += time.Second
		q.Finish(now, results)
	}
	t.Error("the new key is not written")
}

package runner

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func TestKeepWatching(t *testing.T) {
	const database, lasts = core.FirstCacheDatabase, time.Minute
	failures := func(n int) func(*register) {
		return func(r *register) {
			r.failures = slices.Repeat([]clientop.Result{clientop.NotExecuted(contract.CodeNoMajority)}, n)
		}
	}
	for _, tt := range []struct {
		name      string
		meanwhile func(*register)
		holds     bool
		maxReads  int
	}{
		{"the key stays missing", func(*register) {}, true, 24},
		{"some reads fail", failures(3), true, 27},
		{"all reads fail", failures(100), false, 8},
		{"the key is created", func(r *register) { r.replace("1") }, false, 8},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &register{}
			limits := schedule.Limits{Timeout: timeout}
			r.runner = New(Options{Backend: coretest.Backend(r.do), Limits: limits})
			w := &exec.Watch{Key: []byte("k")}
			r.runner.Go(r.runner.Add(&schedule.Job{Command: w.Begin(), Database: database, Done: func(schedule.Result) {}}))
			r.runner.Wait()
			tt.meanwhile(r)

			renewal := r.runner.KeepWatching(database, 0, []*exec.Watch{w})
			time.Sleep(lasts)
			synctest.Wait()
			renewal.Stop()
			r.runner.Wait()
			w = renewal.Watches()[0]
			if holds := w.Until() > lasts; holds != tt.holds || len(r.events) > tt.maxReads {
				t.Errorf("%s: the WATCH lasts until %v, after %d reads", tt.name, w.Until(), len(r.events))
			}
		})
	}
}

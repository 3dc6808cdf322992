package restore

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// slowBackend has no keys, and needs a second for each request.
type slowBackend struct {
	rules.Backend
	yielding bool
}

func (b slowBackend) Status() telemetry.ClusterStatus {
	return telemetry.ClusterStatus{Background: telemetry.Background{Yielding: b.yielding}}
}

func (slowBackend) Do(context.Context, *clientop.Request, time.Duration) clientop.Result {
	time.Sleep(time.Second)
	return clientop.Result{Code: contract.CodeOK}
}

func TestKeysTakeTurnsOnlyUnderClientLoad(t *testing.T) {
	for yielding, want := range map[bool]time.Duration{false: 2 * time.Second, true: 8 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			var records []backup.Record
			for i := range 8 {
				records = append(records, backup.Record{Key: kvstore.NewKey(fmt.Sprint(i)), Values: []backup.Value{{}}})
			}
			w, began := Writer{Backend: slowBackend{yielding: yielding}, Turns: make(Turns, 2)}, time.Now()
			if got := w.Write(t.Context(), records); got.Written != 8 || time.Since(began) != want {
				t.Errorf("yielding %v: %+v after %v; want 8 keys after %v", yielding, got, time.Since(began), want)
			}
		})
	}
}

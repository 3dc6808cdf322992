package schedule

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script"
)

// storeTime returns a job that stores the seconds of TIME.
func storeTime() *Job {
	s, _ := script.NewEngine(exec.NewTable()).Load([]byte("redis.call('set', KEYS[1], redis.call('time')[1])"))
	return &Job{Command: s.Command(script.Call{Keys: [][]byte{[]byte("k")}}), Done: func(Result) {}}
}

func atFiveSeconds() core.Now { return core.Now{Wall: 5 * time.Second} }

// The SET before the script does not read the key, so only its result has the key's time.
func TestScriptGetsTheTimeOfAGuardedKey(t *testing.T) {
	for stored, want := range map[time.Duration]clientop.GuardedValue{
		3 * time.Second: {Data: []byte("5"), Time: int64(5 * time.Second)},
		7 * time.Second: {Data: []byte("7")},
	} {
		q := NewKeyQueue(Limits{Timeout: time.Second, MaxBytes: 100}, 1, kvstore.NewKey("k"), newRandom())
		q.Add(&Job{Command: parse("set k v"), Done: func(Result) {}}, storeTime())
		q.Next(atFiveSeconds)
		q.Finish(atFiveSeconds(), clientop.Result{Code: contract.CodeOK, Guarded: &clientop.GuardedValue{Version: 1, Time: int64(stored)}})
		r, _ := q.Next(atFiveSeconds)
		if got := r.Guarded.Write.Value; string(got.Data) != string(want.Data) || got.Time != want.Time {
			t.Errorf("a key with the time %v gets %+v; want %+v", stored, got, want)
		}
	}
}

func TestScriptGetsTheClockOfTheOwner(t *testing.T) {
	q := NewOrdinaryQueue(Limits{Timeout: time.Second, MaxBytes: 100}, kvstore.NewKey("k"), newRandom())
	q.Add(storeTime())
	q.Next(atFiveSeconds)
	q.Finish(atFiveSeconds(), clientop.Result{Code: contract.CodeOK})
	if r, _ := q.Next(atFiveSeconds); len(r.Update.Transaction.Steps) > 0 {
		t.Fatalf("the script writes %+v without the owner's clock", r.Update.Transaction)
	}
	q.Finish(atFiveSeconds(), clientop.Result{Code: contract.CodeOK, Found: &types.Snapshot{At: int64(3 * time.Second)}})
	if r, _ := q.Next(atFiveSeconds); string(r.Update.Transaction.Steps[0].Value) != "3" {
		t.Errorf("with the owner's clock at 3 s, the script writes %+v", r.Update.Transaction)
	}
}

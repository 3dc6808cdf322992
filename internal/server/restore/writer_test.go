package restore

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// loneCopy is a cluster in which one node stores a set. Each confirmation ends with a code.
type loneCopy struct {
	rules.Backend
	set           version.Siblings
	code          contract.Code
	confirmations int
}

func (*loneCopy) Status() (s telemetry.ClusterStatus) { return s }

func (b *loneCopy) Do(_ context.Context, q *clientop.Request, _ time.Duration) clientop.Result {
	if q.Op == clientop.OpGet {
		return clientop.Result{Code: contract.CodeOK, Set: b.set, Context: b.set.Clock, Unconfirmed: q.Options.ForWrite}
	}
	if q.Update.IsTransaction() && q.Context.Equal(b.set.Clock) {
		b.confirmations++
	}
	return clientop.Result{Code: b.code}
}

// An earlier restore has failed after one node had stored the key.
func TestKeyIsPresentOnlyOnWNodes(t *testing.T) {
	key := kvstore.NewKey("k")
	set, _ := version.Siblings{}.Put(version.Clock{}, clientop.NotMinted(), version.Write{Data: []byte("v")})
	record := backup.RecordOf(key, set, 0)
	items := []clientop.Item{{Key: key, Set: set.Shape()}}
	for name, r := range map[string]target{"read": {Record: &record}, "listed": targetsOf([]backup.Record{record}, items, items)[0]} {
		for _, code := range []contract.Code{contract.CodeOK, contract.CodeQuorum} {
			b := &loneCopy{set: set, code: code}
			f, err := (&Writer{Backend: b, Limits: rules.Limits{MaxValueBytes: 1}}).restoreKey(t.Context(), r)
			if isPresent := f == present && err == nil; b.confirmations != 1 || isPresent != (code == contract.CodeOK) {
				t.Errorf("%s: after %d confirmations with %v, the key has the fate %d and the error %v", name, b.confirmations, code, f, err)
			}
		}
	}
}

func TestLimitsOfGuardedKeys(t *testing.T) {
	hash := func(members, valueBytes int) backup.Value {
		fields := make([]types.Field, members)
		for i := range fields {
			fields[i] = types.Field{Name: []byte(strconv.Itoa(1e6 + i)), Value: make([]byte, valueBytes)}
		}
		return backup.Value{Type: types.Map, Data: kinds.EncodeFields(fields)}
	}
	for i, tt := range []struct {
		value backup.Value
		want  string // in the refusal
	}{
		{hash(clientop.MaxGuardedEntries, 150), ""},
		{hash(clientop.MaxGuardedEntries+1, 0), "the limits are 16777216 and 100000"},
		{hash(1, clientop.MaxGuardedBytes), "the limits are 16777216 and 100000"},
		{backup.Value{Data: make([]byte, 1<<20+1)}, "max-value-bytes"},
	} {
		w := Writer{Limits: rules.Limits{MaxValueBytes: 1 << 20}}
		err := w.checkGuarded(&backup.Record{Database: 1, Values: []backup.Value{tt.value}})
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Message, tt.want) {
			t.Errorf("case %d: the error is %v; want %q", i, err, tt.want)
		}
	}
}

package explain

import (
	"context"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Guarded says which nodes decide on a guarded key, and what it holds. It reads the key with get, like a client,
// and also answers if that fails. The status must have a layout.
func Guarded(ctx context.Context, backend rules.Backend, st *telemetry.ClusterStatus, get *clientop.Request, timeout time.Duration) nodestatus.GuardedKey {
	out := nodestatus.GuardedKeyOf(st, kvstore.NewGuardedKey(get.Guarded.Database, get.Key))
	found := clientop.Result{Code: contract.CodeNotFound}
	if st.Guard != nil { // a read would make the cluster decide on a guard
		found = backend.Do(ctx, get, timeout)
	}
	if v := found.Guarded; found.Code == contract.CodeOK {
		out.Held = &nodestatus.GuardedValue{
			Type: typeName(v.Kind()), Version: strconv.FormatUint(v.Version, 10), Expires: optionalTime(v.Expires), Bytes: len(v.Data),
		}
	} else if found.Code != contract.CodeNotFound {
		out.Error = rules.Explain(clientop.OpGuardedGet, found)
	}
	return out
}

// typeName returns nodestatus.GuardedValue.Type.
func typeName(kind kinds.Kind) string {
	switch kind {
	case kinds.SortedSet: // programs know it by this name
		return kinds.Hash.String()
	case kinds.None, kinds.String, kinds.Set, kinds.Hash, kinds.List, kinds.Stream:
	}
	return kind.String()
}

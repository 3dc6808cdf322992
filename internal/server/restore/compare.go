package restore

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// compare returns the fate of a key that keeps its stored values: present, expiresEarlier or different. The order and the
// timestamps of the values do not matter, and neither does a sibling that only repeats another one.
func compare(stored, wanted []backup.Value) fate {
	stored, wanted = distinct(stored), distinct(wanted)
	if len(stored) != len(wanted) {
		return different
	}
	f := present
	for i, has := range stored {
		switch want := wanted[i]; {
		case has.Type != want.Type || !bytes.Equal(has.Data, want.Data):
			return different
		case has.Expires == want.Expires:
		case has.Expires != 0 && has.Expires < want.Expires:
			f = expiresEarlier
		default:
			return different
		}
	}
	return f
}

// distinct returns sorted values without repeats. A write that was sent again while it was still running can be stored twice.
func distinct(values []backup.Value) []backup.Value {
	order := func(a, b backup.Value) int {
		return cmp.Or(bytes.Compare(a.Data, b.Data), cmp.Compare(a.Expires, b.Expires), cmp.Compare(a.Type, b.Type))
	}
	return slices.CompactFunc(slices.SortedFunc(slices.Values(values), order), func(a, b backup.Value) bool { return order(a, b) == 0 })
}

// compareGuarded is compare for a guarded key. Its version does not matter. Neither does the order of a hash, which a restore
// during an upgrade cannot keep.
func compareGuarded(stored *clientop.GuardedValue, r *backup.Record) fate {
	has := backup.Value{Type: stored.Type, Data: kinds.WithoutInsertionOrder(stored.Type, stored.Data), Expires: stored.Expires}
	want := r.WithoutInsertionOrder().Values[0]
	want.Type = want.Guarded().Type
	return compare([]backup.Value{has}, []backup.Value{want})
}

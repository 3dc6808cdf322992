package doctor_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/ops/doctor"
)

func lockIn(database kvstore.Database) string {
	return string(kvstore.NewGuardedKey(database, kvstore.NewKey("lock")).Data())
}

// guardedRecord returns a record with the promised ballot 9, and a state of this type.
func guardedRecord(accepted byte, typ types.Type) []byte {
	return []byte{1, 0, 0, 9, accepted, 1, 1, 1, byte(typ), accepted, 0, 0}
}

// guardedStore returns a complete store with two guarded keys, of which one is deleted.
func guardedStore(t *testing.T) store {
	t.Helper()
	layout, err := ring.Form(1<<partitionBits, 1, []ring.Member{{ID: self, Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	var out core.Out
	stored.WriteGuard(&out, stored.Guard{Guard: decision.NewGuard(3, false, decision.NewGroup([]*ring.Layout{layout}, nil))})
	s := completeStore(t)
	s[string(out.Writes[0].Key)] = out.Writes[0].Value
	s[lockIn(1)], s[lockIn(2)] = guardedRecord(9, types.Value), guardedRecord(8, types.None)
	s[string(kvstore.TenureKey(5))] = []byte{1, 0, 7, 0}
	return s
}

func TestGuardedKeys(t *testing.T) {
	r := runCheck(t, guardedStore(t))
	if g := r.Guarded; !r.Healthy || g.Keys != 1 || g.Deleted != 1 || g.Bytes == 0 || !strings.HasPrefix(g.Guard, "3-") || r.Data.Keys != 41 {
		t.Errorf("guarded keys %+v, data %+v, damage %+v", g, r.Data, r.Damage)
	}
}

func TestDamageOfGuardedKeys(t *testing.T) {
	lock := lockIn(1)
	for want, change := range map[string]func(s store){
		`the guarded key "lock" in database 1: `:                         func(s store) { s[lock] = s[lock][:3] },
		`the guarded key "lock" in database 1: it has accepted`:          func(s store) { s[lock] = guardedRecord(10, types.Value) },
		`the guarded key "lock" in database 17: its database`:            func(s store) { s[lockIn(17)] = s[lock] },
		`the guarded key "locks" in database 1: its position`:            func(s store) { s[lock+"s"] = s[lock] },
		`the record of the guarded keys of partition 5: `:                func(s store) { s[string(kvstore.TenureKey(5))] = []byte{1, 0} },
		`the control record "guard": it is missing, although the node h`: func(s store) { delete(s, string(kvstore.ControlKey("guard"))) },
	} {
		s := guardedStore(t)
		change(s)
		r := runCheck(t, s)
		if !slices.ContainsFunc(r.Damage, func(d doctor.Damage) bool {
			return strings.HasPrefix(d.Record+": "+d.What, want) && d.Cost == doctor.CostStore
		}) {
			t.Errorf("%+v; want %s", r.Damage, want)
		}
	}
}

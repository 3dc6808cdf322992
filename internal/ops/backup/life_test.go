package backup

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A new expiry changes no value. A later backup must still see that the key has changed.
func TestRecordHasTheExpiryOfItsLife(t *testing.T) {
	actor := version.Actor{Node: "a", Epoch: version.Epoch{Start: 1, Seq: 1}}
	value, _ := version.Siblings{}.Put(version.Clock{}, actor, version.Write{Data: []byte("x"), Expires: 100})
	add := types.Update{Type: types.Set, Changes: []types.Change{{Action: types.Put, Field: []byte("x")}}}
	members, _ := add.Apply(version.Siblings{}, types.Stamp{Actor: actor, Wall: 1})
	key, expire := kvstore.NewKey("k"), types.Update{Changes: []types.Change{{Action: types.Expire}}}
	for name, before := range map[string]version.Siblings{"value": value, "set": members.Set} {
		after, _ := expire.Apply(before, types.Stamp{Actor: actor, Wall: 2, Expires: 200})
		if r := RecordOf(key, after.Set, 150); len(r.Values) != 1 || r.Values[0].Expires != 200 {
			t.Errorf("a %s before its end: %+v", name, r)
		}
		if r := RecordOf(key, after.Set, 200); len(r.Values) != 0 || r.Digest != 0 {
			t.Errorf("a %s after its end: %+v", name, r)
		}
		if d := Digest(after.Set.Shape(), 50); d == Digest(before, 50) || d != Digest(after.Set, 50) {
			t.Errorf("the digest of a %s does not show the end, or needs the data", name)
		}
	}
}

package replica

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// TestLongClocks checks that a key can be deleted, and replaced by a client that has
// read it, however long its clock is. Only writes that leave siblings are refused. The
// same applies to hints.
func TestLongClocks(t *testing.T) {
	var old version.Siblings
	for i := range 2 * id.MaxClockEntries {
		a := version.Actor{Node: "b", Epoch: version.Epoch{Start: uint64(i + 1), Seq: 1}}
		old, _ = old.Put(old.Clock, a, version.Write{ID: version.WriteID{1}, Data: []byte("old")})
	}
	for _, hintFor := range [][]id.Node{nil, {"b"}} {
		for _, c := range []struct {
			name string
			w    core.LocalWrite
			want contract.Code
		}{
			{"a put with the whole context", core.LocalWrite{Context: old.Clock}, contract.CodeOK},
			{"an overwrite", core.LocalWrite{Overwrite: true}, contract.CodeOK},
			{"a delete", core.LocalWrite{Context: old.Clock, Write: version.Write{Tombstone: true}}, contract.CodeOK},
			{"a delete without a context", core.LocalWrite{Write: version.Write{Tombstone: true}}, contract.CodeOK},
			{"a put without a context", core.LocalWrite{}, contract.CodeClockTooLong},
			{"a write that another owner can coordinate", core.LocalWrite{Overwrite: true, RefuseLongClock: true}, contract.CodeClockTooLong},
		} {
			if hintFor != nil && c.w.RefuseLongClock {
				continue // fallbacks do not ask other owners
			}
			h := newHintHarness(t, largeLimit)
			h.mustHint("k", old, "b")
			if _, why := h.Apply(newKey("k"), old, &h.out); why != 0 {
				t.Fatal(why)
			}
			c.w.Key, c.w.For, c.w.Write.ID = newKey("k"), hintFor, version.WriteID{9}
			if got := h.Write(c.w, &h.out).Code; got != c.want {
				t.Errorf("hint for %v, %s: %v, want %v", hintFor, c.name, got, c.want)
			}
		}
	}
}

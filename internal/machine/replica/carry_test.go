package replica

import (
	"errors"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// TestCarryOver checks that the keys that a node has written since its latest start, as an owner and as a fallback, are
// kept as hints, unless they have older versions too.
func TestCarryOver(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	put := func(key, value string) {
		h.ids++
		h.Write(core.LocalWrite{Key: newKey(key), Write: version.Write{ID: version.WriteID{h.ids}, Data: []byte(value)}}, &h.out)
	}
	put("old", "before")
	put("both", "before")
	put("replaced", "before")
	h.store.Commit(h.out.Writes)
	h.restartHints(2, largeLimit)
	put("both", "since")
	put("new", "since")
	before, _ := h.Read(newKey("replaced"), &h.out)
	h.Write(core.LocalWrite{Key: newKey("replaced"), Context: before.Clock, Write: version.Write{ID: version.WriteID{99}, Data: []byte("since")}}, &h.out)
	h.fallbackPut("hinted", "since", "b")
	h.store.Commit(h.out.Writes)

	members := []ring.Member{{ID: "b", Weight: 1}, {ID: "f", Weight: 1}}
	layout, err := ring.Form(hintPartitions, 2, members)
	if err != nil {
		t.Fatal(err)
	}
	fresh := coretest.NewStore()
	err = CarryOver(h.store, "f", 2, []*ring.Layout{layout}, func(batch []kvstore.Write) error {
		fresh.Commit(batch)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	h.store = fresh
	h.restartHints(3, largeLimit)
	carried := map[string]bool{}
	for _, item := range h.allHints() {
		carried[item.Key.String()] = true
		var owners []id.Node
		for _, o := range item.Owners {
			if o.Data {
				owners = append(owners, o.Node)
			}
		}
		if live := item.Set.Live(); len(live) != 1 || string(live[0].Data) != "since" || len(owners) != 2 {
			t.Errorf("the hint of %s is for %v and has %d versions, want the one of the latest start for both owners", item.Key, owners, len(live))
		}
	}
	if len(carried) != 3 || carried["old"] || carried["both"] {
		t.Errorf("hints for %v, want replaced, new and hinted", carried)
	}
}

func TestCarryOverReturnsReadErrors(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	h.store.Broken = errors.New("the disk is gone")
	if err := CarryOver(h.store, "f", 1, nil, nil); !errors.Is(err, h.store.Broken) {
		t.Errorf("error %v", err)
	}
	h.store.Broken = nil
	h.store.Commit([]kvstore.Write{{Key: newKey("k").Data(), Value: []byte("?")}})
	if err := CarryOver(h.store, "f", 1, nil, nil); err == nil {
		t.Error("no error for a record that cannot be decoded")
	}
}

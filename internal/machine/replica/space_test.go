package replica

import (
	"bytes"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// setMeasurement passes a new measurement to the replica.
func (h *harness) setMeasurement(state core.SpaceState, allowance uint64) {
	h.SetSpace(&core.Space{State: state, Allowance: allowance, Measurement: h.space.Measurement + 1})
}

// write writes a value or a tombstone, which may be refused.
func (h *harness) write(value string, ctx version.Clock, tombstone bool) contract.Code {
	h.ids++
	w := version.Write{ID: version.WriteID{h.ids}, Tombstone: tombstone}
	if !tombstone {
		w.Data = []byte(value)
	}
	return h.Write(core.LocalWrite{Key: newKey("k"), Context: ctx, Write: w}, &h.out).Code
}

// TestFullReplica checks that a full replica refuses data that needs space, and nothing
// else.
func TestFullReplica(t *testing.T) {
	h := newHarness(t)
	first := h.put("k", strings.Repeat("v", 200), version.Clock{})
	h.commit()
	h.setMeasurement(core.SpaceFull, 0)
	if h.HasSpace() {
		t.Error("HasSpace is true on a full node")
	}
	if code := h.write("w", first.Context, false); code != contract.CodeStorageFull {
		t.Errorf("a smaller value: %v", code)
	}
	if _, why := h.Apply(newKey("k"), first.Set, &h.out); why != 0 {
		t.Errorf("a set that is already stored: %v", why)
	}
	more, _ := first.Set.Put(version.Clock{}, version.Actor{Node: "b", Epoch: version.Epoch{Start: 7, Seq: 1}}, version.Write{Data: []byte("x")})
	if _, why := h.Apply(newKey("k"), more, &h.out); why != core.RefusedStorageFull {
		t.Errorf("another sibling: %v", why)
	}
	if set, _ := h.Read(newKey("k"), &h.out); !set.Equal(first.Set) || len(h.out.Writes) != 0 {
		t.Fatalf("after the refusals the key has %v, and there are %d writes", set, len(h.out.Writes))
	}
	if code := h.write("", version.Clock{}, true); code != contract.CodeStorageFull {
		t.Errorf("a tombstone that replaces nothing: %v", code)
	}
	if code := h.write("", first.Context, true); code != contract.CodeOK {
		t.Errorf("a delete: %v", code)
	}
	h.commit()
	tombstone := h.read()
	if !h.Remove(newKey("k"), tombstone, &h.out) {
		t.Error("the tombstone is not removed")
	}
	if got := h.SpaceRefusals(); got != 3 {
		t.Errorf("%d refusals, want 3", got)
	}
	h.setMeasurement(core.SpacePlenty, 1<<20)
	if code := h.write("w", version.Clock{}, false); code != contract.CodeOK {
		t.Errorf("with enough space again: %v", code)
	}
}

// TestFullReplicaRefusesHints checks that a full replica keeps and removes hints, but
// stores no new ones.
func TestFullReplicaRefusesHints(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	set := setOf("c", "one")
	h.mustHint("k", set, "a")
	h.commit()
	h.setMeasurement(core.SpaceFull, 0)
	if _, why := h.hint("k", set, "a"); why != 0 {
		t.Errorf("a hint that is already stored: %v", why)
	}
	if _, why := h.hint("k", set, "b"); why != core.RefusedStorageFull {
		t.Errorf("another owner of the hint: %v", why)
	}
	if _, why := h.hint("l", set, "a"); why != core.RefusedStorageFull {
		t.Errorf("another hint: %v", why)
	}
	if h.HasHintSpace(1) || h.Hints().Refused != 0 {
		t.Errorf("HasHintSpace returns %v; %d hints were refused because of the hint limit", h.HasHintSpace(1), h.Hints().Refused)
	}
	res := h.Write(core.LocalWrite{Key: newKey("l"), For: []id.Node{"a"}, Write: version.Write{ID: version.WriteID{9}, Data: []byte("v")}}, &h.out)
	if res.Code != contract.CodeStorageFull {
		t.Errorf("a write to a hint: %v", res.Code)
	}
	h.Mark(core.Now{Wall: 5}, newKey("m"), []id.Node{"b"}, &h.out)
	if _, ok := h.TakeDirty(); !ok || len(h.out.Writes) != 0 {
		t.Errorf("a marker was stored (%d writes), or its partition is not dirty", len(h.out.Writes))
	}
	if !h.RemoveHint(newKey("k"), "a", set, &h.out) || h.Hints().Records != 0 {
		t.Errorf("the delivered hint is still there: %+v", h.Hints())
	}
}

// The tombstone of a small value needs more space than the value. It takes that from its headroom, or else from the reserve.
func TestDeleteOfSmallValueNeedsSpace(t *testing.T) {
	for name, test := range map[string]struct {
		space core.Space
		want  contract.Code
	}{
		"reserve":    {core.Space{Allowance: 1000}, contract.CodeOK},
		"no reserve": {core.Space{}, contract.CodeStorageFull},
		"headroom":   {core.Space{KeepsHeadroom: true}, contract.CodeOK},
	} {
		h := newHarness(t)
		first := h.put("k", "v", version.Clock{})
		h.commit()
		test.space.State, test.space.Measurement = core.SpaceFull, 1
		h.SetSpace(&test.space)
		if code := h.write("", first.Context, true); code != test.want {
			t.Errorf("%s: the delete ends with %v; want %v", name, code, test.want)
		}
	}
}

func TestStoredBytesUseUpTheReserve(t *testing.T) {
	h := newHarness(t)
	const size = 6000
	h.SetSpace(&core.Space{State: core.SpaceFull, Allowance: 10_000, Measurement: 1})
	key := kvstore.NewGuardedKey(1, kvstore.NewKey("k"))
	for i, want := range []bool{true, false} {
		got := h.Fits(key, size) || h.FitsReserve(size)
		if h.Reserve(key, size, got); got != want {
			t.Errorf("record %d is stored: %v", i, got)
		}
	}
}

func TestRewritesArePacedWithoutReserve(t *testing.T) {
	h := newHarness(t)
	key := kvstore.NewGuardedKey(1, kvstore.NewKey("k"))
	rewrite := func(bytes int) bool {
		allowed := h.Fits(key, bytes) || h.MayRewrite(bytes, false)
		h.Reserve(key, bytes, allowed)
		return allowed
	}
	h.SetSpace(&core.Space{State: core.SpaceFull, Measurement: 1})
	if !rewrite(100) || !rewrite(1<<20) {
		t.Error("the first records are refused")
	}
	if !h.MayRewrite(1<<20, true) {
		t.Error("the change that follows a promise is refused")
	}
	if rewrite(100) {
		t.Error("a record is written again before the engine has had time to free space")
	}
	h.SetSpace(&core.Space{State: core.SpaceFull, Measurement: 2})
	h.SetSpace(&core.Space{State: core.SpaceFull, Measurement: 3})
	if !rewrite(100) {
		t.Error("after two measurements, a small record is still refused")
	}
}

// TestAllowance checks that a replica stores no more than its allowance before the next
// measurement.
func TestAllowance(t *testing.T) {
	h := newHarness(t)
	const allowance = 10_000
	h.setMeasurement(core.SpaceLow, allowance)
	stored := 0
	ctx := version.Clock{}
	for h.write(strings.Repeat("v", 1000), ctx, false) == contract.CodeOK {
		stored++
		set, _ := h.Read(newKey("k"), &h.out)
		ctx = set.Clock
	}
	if stored < 5 || stored > 10 {
		t.Errorf("%d values of 1000 bytes fit into an allowance of %d", stored, allowance)
	}
	h.SetSpace(&core.Space{State: core.SpaceLow, Allowance: 2 * allowance, Measurement: h.space.Measurement})
	if code := h.write(strings.Repeat("v", 1000), ctx, false); code != contract.CodeStorageFull {
		t.Errorf("a repeated measurement allows more data: %v", code)
	}
	h.setMeasurement(core.SpaceLow, allowance) // it may not include the latest data
	if code := h.write(strings.Repeat("v", 1000), ctx, false); code != contract.CodeStorageFull {
		t.Errorf("data stored just before the measurement is not counted: %v", code)
	}
	h.setMeasurement(core.SpaceLow, allowance)
	if code := h.write(strings.Repeat("v", 1000), ctx, false); code != contract.CodeOK {
		t.Errorf("with a new allowance: %v", code)
	}
	h.SetSpace(nil)
	if code := h.write(string(bytes.Repeat([]byte("v"), 1<<20)), ctx, false); code != contract.CodeOK {
		t.Errorf("without measurements: %v", code)
	}
}

//go:build linux

package replica

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// BenchmarkLargeKey measures how long one step for a key with types.MaxFields fields holds the loop. It reports the
// median CPU time of the thread, so other programs on the machine matter little.
func BenchmarkLargeKey(b *testing.B) {
	for _, k := range []benchKey{
		{name: "set", typ: types.Set, action: types.Put, writers: 1},
		{name: "counters", typ: types.Map, action: types.Add, writers: 1},
		{name: "counters-of-3-nodes", typ: types.Map, action: types.Add, writers: 3},
		{name: "map-of-30-MiB", typ: types.Map, action: types.Put, writers: 1, value: make([]byte, 3<<10)},
	} {
		b.Run(k.name, func(b *testing.B) {
			k.fill(b)
			for _, s := range k.steps(b) {
				b.Run(s.name, func(b *testing.B) { s.measure(b) })
			}
		})
	}
}

// benchKey is a set or map with as many fields as are allowed. Each of the writers has changed each field.
type benchKey struct {
	name    string
	typ     types.Type
	action  types.Action
	writers int
	value   []byte // of each field
	set     version.Siblings
	epoch   version.Epoch // of node a
}

// largeStep is one call of a replica that stores the record.
type largeStep struct {
	name   string
	stored record
	cold   bool // the record is not in the cache
	run    func(r *Replica, out *core.Out)
}

func (k *benchKey) fill(b *testing.B) {
	for i, node := range []id.Node{"a", "b", "c"}[:k.writers] {
		r := largeReplica(b, node, record{set: k.set}, false)
		mustWrite(b, r, k.update(byte(i+1), types.MaxFields), new(core.Out))
		rec, _, _, _ := r.load(kvstore.NewKey("k").Data(), new(core.Out))
		if k.set = rec.set; i == 0 {
			k.epoch = rec.epoch
		}
	}
}

// update returns a write that changes n fields, after a quorum has returned the key.
func (k *benchKey) update(writeID byte, n int) core.LocalWrite {
	u := &types.Update{Type: k.typ}
	for i := range n {
		u.Changes = append(u.Changes, types.Change{Action: k.action, Field: fmt.Append(nil, "field-", i), Value: k.value, Number: 1})
	}
	w := k.write(version.Write{ID: version.WriteID{writeID}})
	w.Update = u
	return w
}

func (k *benchKey) write(w version.Write) core.LocalWrite {
	return core.LocalWrite{Key: kvstore.NewKey("k"), Overwrite: true, Context: k.set.Clock, Known: k.set, Wall: 1, Write: w}
}

// restore returns the write that restores the key from a backup, which has one version for each field.
func (k *benchKey) restore() core.LocalWrite {
	var writes []version.Write
	for i, v := range k.set.Versions[:types.MaxFields] {
		w := version.Write{Kind: v.Kind, Data: v.Data}
		binary.BigEndian.PutUint64(w.ID[8:], uint64(i+1))
		writes = append(writes, w)
	}
	return core.LocalWrite{Key: kvstore.NewKey("k"), Wall: 1, Write: writes[0], More: writes[1:]}
}

func (k *benchKey) steps(b *testing.B) []largeStep {
	key, full := kvstore.NewKey("k"), record{epoch: k.epoch, set: k.set}
	write := func(w core.LocalWrite) func(*Replica, *core.Out) {
		return func(r *Replica, out *core.Out) { mustWrite(b, r, w, out) }
	}
	sent := func(stored record, w core.LocalWrite) version.Siblings {
		_, set := mustWrite(b, largeReplica(b, "a", stored, false), w, new(core.Out)).Set.Encode(nil)
		return set
	}
	apply := func(w core.LocalWrite) func(*Replica, *core.Out) {
		_, set := sent(full, w).Since(full.set).Encode(nil)
		return func(r *Replica, out *core.Out) {
			if _, why := r.Apply(key, set, out); why != 0 {
				b.Fatal(why)
			}
		}
	}
	hint := func(w core.LocalWrite) func(*Replica, *core.Out) {
		m := &core.Hint{Key: key, Set: sent(full, w), Owner: "b"}
		return func(r *Replica, out *core.Out) {
			if _, why := r.Hint(core.Now{}, m, false, out); why != 0 {
				b.Fatal(why)
			}
		}
	}
	// after returns a step with a write that follows another one.
	after := func(name string, first, w core.LocalWrite) largeStep {
		w.Write.ID, w.Known = version.WriteID{10}, sent(full, first)
		return largeStep{name: name, stored: record{epoch: k.epoch, set: w.Known}, run: write(w)}
	}
	expire := k.write(version.Write{ID: version.WriteID{9}, Expires: 2})
	expire.Update = &types.Update{Changes: []types.Change{{Action: types.Expire}}}
	remove := k.write(version.Write{ID: version.WriteID{9}, Tombstone: true})
	one, all := k.update(9, 1), k.update(9, types.MaxChanges)
	return []largeStep{
		{name: "read", stored: full, cold: true, run: func(r *Replica, out *core.Out) { r.Read(key, out) }},
		{name: "read-as-value", stored: full, run: func(*Replica, *core.Out) { types.AsValues(k.set, 1) }},
		{name: "change-one", stored: full, run: write(one)},
		after("change-one-with-end", expire, one),
		{name: "change-1000", stored: full, run: write(k.update(9, 1000))},
		{name: "change-all", stored: full, run: write(all)},
		{name: "expire", stored: full, run: write(expire)},
		{name: "delete", stored: full, run: write(remove)},
		after("trim", remove, k.update(9, 1000)),
		{name: "overwrite", stored: full, run: write(k.write(version.Write{ID: version.WriteID{9}, Data: []byte("x")}))},
		{name: "restore", run: write(k.restore())},
		{name: "restore-again", stored: record{set: sent(record{}, k.restore())}, run: write(k.restore())},
		{name: "apply-one", stored: record{set: k.set}, run: apply(one)},
		{name: "apply-all", stored: record{set: k.set}, run: apply(all)},
		{name: "apply-delete", stored: record{set: k.set}, run: apply(remove)},
		{name: "hint-all", run: hint(all)},
	}
}

func (s *largeStep) measure(b *testing.B) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	b.ReportAllocs()
	var times []time.Duration
	for b.Loop() {
		b.StopTimer()
		r := largeReplica(b, "a", s.stored, s.cold)
		b.StartTimer()
		began := threadTime(b)
		s.run(r, new(core.Out))
		times = append(times, threadTime(b)-began)
	}
	slices.Sort(times)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(times[len(times)/2].Seconds()*1000, "cpu-ms/op")
}

func threadTime(b *testing.B) time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
		b.Fatal(err)
	}
	return time.Duration(t.Nano())
}

// largeReplica returns a replica with hash trees that stores a record for the key k.
func largeReplica(b *testing.B, self id.Node, stored record, cold bool) *Replica {
	layout, err := ring.Form(1, 1, []ring.Member{{ID: self, Weight: 1}})
	if err != nil {
		b.Fatal(err)
	}
	store, out := coretest.NewStore(), new(core.Out)
	r := New(Config{Self: self, Start: 1, Shards: 1, CacheBytes: 1 << 40, MaxHintBytes: 64 << 20}, store)
	r.SetView(&core.View{Self: self, Layouts: core.LayoutState{Live: []*ring.Layout{layout}, Phase: core.PhaseCopy}})
	r.OpenHints(1, out)
	for r.BuildTrees(kvstore.Limit{Keys: 1000, Bytes: 1 << 20}, out) > 0 {
	}
	switch key := kvstore.NewKey("k").Data(); {
	case stored.set.IsEmpty():
	case cold:
		value, _ := stored.encode()
		store.Commit([]kvstore.Write{{Key: key, Value: value}})
	default:
		r.put(key, record{}, stored, out)
		r.Durable(r.EndBatch())
	}
	return r
}

func mustWrite(b *testing.B, r *Replica, w core.LocalWrite, out *core.Out) core.LocalResult {
	result := r.Write(w, out)
	if result.Code != contract.CodeOK {
		b.Fatal(result.Code)
	}
	return result
}

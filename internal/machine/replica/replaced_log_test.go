package replica

import (
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func writeIDScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "retry-after-restart", Bug: "write-ids-in-memory", Run: retryAfterRestart},
		{Name: "stored-ids-expire", Bug: "keep-write-ids", Run: storedIDsExpire},
	}
}

func TestWriteIDScenarios(t *testing.T) { coretest.RunScenarios(t, writeIDScenarios()) }

// startShard starts a shard of a node with a disk, and returns its view.
func (h *harness) startShard(shard, shards int) *core.View {
	l, err := ring.Form(16, 1, []ring.Member{{ID: "a", Weight: 1}})
	if err != nil {
		h.t.Fatal(err)
	}
	h.out.Reset()
	h.ids++
	h.Replica = New(Config{Self: "a", Start: uint64(h.ids), Shard: shard, Shards: shards, JournalBytes: 1 << 20}, h.store)
	v := &core.View{Self: "a", Layouts: core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseCopy}}
	h.OpenReplaced(core.Now{}, v, &h.out)
	return v
}

// overwrite executes the write with a number, and reports whether it was executed before.
func (h *harness) overwrite(key string, number int) (repeated bool) {
	w := core.LocalWrite{Key: newKey(key), Overwrite: true, Earlier: core.EarlierPossible, Write: version.Write{Data: []byte("v")}}
	binary.BigEndian.PutUint64(w.Write.ID[:], uint64(number+1))
	return h.Write(w, &h.out).Repeated
}

// storedIDs returns the number of stored entries.
func (h *harness) storedIDs() (n int) {
	from, to := kvstore.AllReplaced()
	_, err := h.store.Scan(from, to, kvstore.Limit{Keys: 1 << 30, Bytes: 1 << 30}, func(_, value []byte) bool {
		n += len(value) / replacedEntryBytes
		return true
	})
	if err != nil {
		h.t.Fatal(err)
	}
	return n
}

// runUntil ticks whenever the replica asks for it.
func (h *harness) runUntil(end time.Duration) {
	for now := time.Duration(0); h.ReplacedDue() <= end; h.commit() {
		now = max(now, h.ReplacedDue())
		h.ForgetReplaced(core.Now{Mono: now}, &h.out)
	}
}

// Writes are replaced, and the node crashes. It starts with the same or another number of shards, and gets the retries.
func retryAfterRestart(t *testing.T) string {
	const keys = 100
	h := newHarness(t)
	h.startShard(0, 1)
	for i := range 2 * keys {
		if h.overwrite(fmt.Sprint(i/2), i); i%3 == 0 {
			h.commit()
		}
	}
	h.commit()
	for _, shards := range []int{1, 3} {
		for shard := range shards {
			l := h.startShard(shard, shards).ReadLayout()
			h.ForgetReplaced(core.Now{Mono: id.MaxMessageAge}, &h.out)
			for i := range keys {
				key := fmt.Sprint(i)
				if int(l.At(newKey(key).Position()))%shards == shard && !h.overwrite(key, 2*i) {
					return fmt.Sprintf("with %d shards, the retry for the key %s is executed again", shards, key)
				}
			}
		}
	}
	return ""
}

// The records of this start and of an earlier one are removed after two minutes without writes.
func storedIDsExpire(t *testing.T) string {
	h := newHarness(t)
	for start, shards := range []int{2, 1} {
		h.startShard(shards-1, shards)
		for i := range 50 {
			h.overwrite("k", 50*start+i)
		}
		h.commit()
	}
	if h.runUntil(2*id.MaxMessageAge - 1); h.storedIDs() != 99 {
		return fmt.Sprintf("%d IDs are stored before their time is over; want 99", h.storedIDs())
	}
	if h.runUntil(2 * id.MaxMessageAge); h.storedIDs() != 0 {
		return fmt.Sprintf("%d IDs are left", h.storedIDs())
	}
	return ""
}

func TestStoredIDsAreBounded(t *testing.T) {
	h := newHarness(t)
	h.startShard(0, 1)
	key := newKey("k").Data()
	for range 3 * maxReplaced {
		h.noteReplaced(key, []version.Version{{WriteID: version.WriteID{1}}}, nil, &h.out)
	}
	if h.runUntil(0); h.storedIDs() != 2*maxReplaced {
		t.Errorf("%d IDs are stored; want %d", h.storedIDs(), 2*maxReplaced)
	}
}

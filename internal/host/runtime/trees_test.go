package runtime_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
)

const compareEach = 10 * time.Second

// member is a node whose store survives restarts.
type member struct {
	*runtime.Runtime
	store  *memory.Engine
	starts uint64
	change func(*runtime.Options) // changes the options; may be nil
}

// members starts three nodes, which own all keys.
func members(t *testing.T, network *testNetwork, change func(*runtime.Options)) []*member {
	t.Helper()
	all := []*member{{}, {}, {}}
	for i, m := range all {
		m.store, m.change = memory.New(), change
		m.start(t, network, i)
	}
	for _, m := range all {
		await(t, m.Runtime, func(s telemetry.ClusterStatus) bool {
			return len(s.Members) == 3 && !s.UnderReplicated && s.Layouts.Phase == core.PhaseDone && allActive(s)
		})
	}
	return all
}

func (m *member) start(t *testing.T, network *testNetwork, i int) {
	t.Helper()
	m.starts++
	o := runtime.Options{
		Engine: m.store,
		Logger: slog.New(slog.DiscardHandler),
		Connect: func(h runtime.Handler, mono func() time.Duration) (runtime.Transport, error) {
			return network.Transport(string(name(i)), h, mono)
		},
		Node: node.Options{
			Self: name(i), Start: m.starts<<8 + uint64(i), Instance: uint64(i + 1), Addr: string(name(i)), Weight: 1, Seed: m.starts,
			Shards: 4, Partitions: 32, N: 3,
			GossipInterval: time.Second, LayoutDelay: time.Second, LayoutAuto: true, AntiEntropyInterval: compareEach,
			TombstoneTTL: id.MinTombstoneTTL, TombstoneInterval: time.Hour,
			Admit: true, Admission: admission.DefaultLimits(),
			Coordinator: coordinator.Config{R: 2, W: 2, PeerTimeout: 300 * time.Millisecond},
		},
	}
	if i > 0 {
		o.Node.Seeds = []string{string(name(0))}
	}
	if m.change != nil {
		m.change(&o)
	}
	r, err := runtime.New(o)
	if err != nil {
		t.Fatal(err)
	}
	m.Runtime = r
	t.Cleanup(func() {
		if err := r.Stop(); err != nil {
			t.Error(err)
		}
	})
}

// data returns the number of client keys in a store, and their records as one byte slice.
func (m *member) data(t *testing.T) (keys int, all []byte) {
	t.Helper()
	from, to := kvstore.AllData()
	_, err := m.store.Scan(from, to, kvstore.Limit{Keys: 1 << 20, Bytes: 1 << 30}, func(k, v []byte) bool {
		keys++
		all = append(append(all, k...), v[len(v)-20:]...) // only the end of the set, because its start has local fields
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	return keys, all
}

func (m *member) savedTrees(t *testing.T) (n int) {
	t.Helper()
	from, to := kvstore.SavedTrees()
	if _, err := m.store.Scan(from, to, kvstore.Limit{Keys: 1000, Bytes: 1 << 30}, func(_, _ []byte) bool {
		n++
		return true
	}); err != nil {
		t.Fatal(err)
	}
	return n
}

// loseKeys stops a node and removes its keys from its store. Unlike with an empty disk, only anti-entropy can find that.
func (m *member) loseKeys(t *testing.T) {
	t.Helper()
	if err := m.Stop(); err != nil {
		t.Fatal(err)
	}
	var batch []kvstore.Write
	for _, area := range []func() (from, to []byte){kvstore.AllData, kvstore.SavedTrees} {
		from, to := area()
		if _, err := m.store.Scan(from, to, kvstore.Limit{Keys: 1 << 20, Bytes: 1 << 30}, func(key, _ []byte) bool {
			batch = append(batch, kvstore.Write{Key: key, Delete: true})
			return true
		}); err != nil {
			t.Fatal(err)
		}
	}
	done := make(chan error, 1)
	m.store.Commit(batch, kvstore.Sync, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

func (m *member) put(t *testing.T, i int) {
	t.Helper()
	key := fmt.Appendf(nil, "key-%d", i)
	q := &clientop.Request{Op: clientop.OpPut, Key: kvstore.NewKey(key), Value: bytes.Repeat(key, 5), Options: clientop.Options{Overwrite: true}}
	if r := m.Do(t.Context(), q, 2*time.Second); r.Outcome != clientop.Written {
		t.Fatalf("put %s: %v", key, r.Code)
	}
}

// awaitRound waits until all pairs have been compared once more. Each node starts a part of the
// comparisons.
func awaitRound(t *testing.T, all []*member) {
	t.Helper()
	began := time.Duration(time.Now().UnixNano())
	for _, m := range all {
		await(t, m.Runtime, func(s telemetry.ClusterStatus) bool { return s.Serving && s.Trees.Since > began })
	}
	synctest.Wait()
}

// A member that has lost its keys gets them all back through anti-entropy alone. The layout
// does not change, and there are no reads or hints that could repair it.
func TestAntiEntropyRestoresLostKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newNetwork()
		all := members(t, network, nil)
		for i := range 300 {
			all[i%3].put(t, i)
		}
		wiped := all[2]
		wiped.loseKeys(t)
		wiped.start(t, network, 2)
		awaitRound(t, all)
		want, content := all[0].data(t)
		got, mine := wiped.data(t)
		if want != 300 || got != want || !bytes.Equal(mine, content) {
			t.Errorf("%d keys of %d, all equal: %v", got, want, bytes.Equal(mine, content))
		}
		if s := wiped.Status().Trees; s.Pairs == 0 || s.Since == 0 || s.Building != 0 {
			t.Errorf("the status says %+v", s)
		}
		// The status follows within a second. Any of the nodes may have sent the keys.
		await(t, wiped.Runtime, func(telemetry.ClusterStatus) bool {
			return all[0].Status().Trees.Repaired+all[1].Status().Trees.Repaired+wiped.Status().Trees.Repaired > 0
		})
	})
}

// A clean shutdown saves the hash trees, and the next start loads them. The first write to a
// partition deletes its saved tree.
func TestTreesSurviveACleanShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newNetwork()
		all := members(t, network, nil)
		for i := range 300 {
			all[0].put(t, i)
		}
		awaitRound(t, all) // this builds all trees
		m := all[1]
		if n := m.savedTrees(t); n != 0 {
			t.Errorf("%d trees are saved while it runs", n)
		}
		if err := m.Stop(); err != nil {
			t.Fatal(err)
		}
		saved := m.savedTrees(t)
		if saved != 32 {
			t.Errorf("%d trees were saved of 32", saved)
		}
		m.start(t, network, 1)
		await(t, m.Runtime, func(s telemetry.ClusterStatus) bool { return s.Trees.Loaded+s.Trees.Built >= 32 })
		if s := m.Status().Trees; int(s.Loaded) != saved || s.Built != 0 || s.Wrong != 0 {
			t.Errorf("after the next start: %+v", s)
		}
		// The write goes through the restarted node, because its peers may not have reconnected to it yet.
		m.put(t, 0)
		synctest.Wait()
		if n := m.savedTrees(t); n != saved-1 {
			t.Errorf("%d trees are saved after a write; want %d", n, saved-1)
		}
	})
}

// Without anti-entropy no pairs are reported as waiting for a comparison. An alert on them would
// never end.
func TestNoPairsWithoutAntiEntropy(t *testing.T) {
	for every, want := range map[time.Duration]int{compareEach: 3 * 32, 0: 0} {
		synctest.Test(t, func(t *testing.T) {
			nodes := members(t, newNetwork(), func(o *runtime.Options) { o.Node.AntiEntropyInterval = every })
			time.Sleep(10 * time.Second) // until the shards have reported their pairs
			pairs := 0
			for _, m := range nodes {
				pairs += m.Status().Trees.Pairs
			}
			if pairs != want {
				t.Errorf("with an interval of %v there are %d pairs; want %d", every, pairs, want)
			}
		})
	}
}

package runtime_test

import (
	"bytes"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// takeoverEngine counts the writes with which a node takes over the disk of an older release.
type takeoverEngine struct {
	runtime.Engine
	writes atomic.Int64
}

func (e *takeoverEngine) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	for _, w := range batch {
		// Each start stores its incarnation in these two records, which does not keep an older release from opening the disk.
		if !bytes.Equal(w.Key, kvstore.ControlKey(stored.IdentityRecord)) && !bytes.Equal(w.Key, kvstore.ControlKey(stored.IndexedRecord)) {
			e.writes.Add(1)
		}
	}
	e.Engine.Commit(batch, d, done)
}

// stoppedNode returns the engine of a single node that has stopped. Its cluster has decided on this format.
func stoppedNode(t *testing.T, format core.Format) *takeoverEngine {
	t.Helper()
	e := new(takeoverEngine)
	c := newCluster(t, 0, nil)
	c.add(0, func(store runtime.Engine) runtime.Engine {
		e.Engine = store
		return store
	})
	await(t, c.nodes[0], isServing)
	decided := c.nodes[0].Status().Decisions
	if err := c.nodes[0].Stop(); err != nil {
		t.Fatal(err)
	}

	decided.Format = uint32(format)
	var out core.Out
	stored.Write(&out, stored.DecisionsRecord, decided.AppendBinary(nil))
	committed := make(chan error, 1)
	e.Engine.Commit(out.Writes, kvstore.Sync, func(err error) { committed <- err })
	if err := <-committed; err != nil {
		t.Fatal(err)
	}
	return e
}

func isServing(s telemetry.ClusterStatus) bool { return s.Serving }

// restartWithFence starts a node on the engine of stoppedNode.
func restartWithFence(t *testing.T, e *takeoverEngine, fence func() error) *runtime.Runtime {
	t.Helper()
	c := &cluster{t: t, network: newNetwork()}
	o := c.options(0, e)
	o.Node.Start++
	o.Fence = fence
	r, err := runtime.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// Release 0.10 must be able to open a disk again that has agreed on its format. Any other older disk is fenced first.
func TestFencePrecedesTheTakeover(t *testing.T) {
	for format, want := range map[core.Format]int64{core.FormatOldest - 1: 1, core.FormatOldest: 0} {
		synctest.Test(t, func(t *testing.T) {
			e := stoppedNode(t, format)
			var fences atomic.Int64
			r := restartWithFence(t, e, func() error {
				fences.Add(1)
				time.Sleep(time.Second) // the other loops must not write meanwhile
				if n := e.writes.Load(); n > 0 {
					t.Errorf("%d records are written before the fence is durable", n)
				}
				return nil
			})
			await(t, r, isServing)
			if err := r.Stop(); err != nil || fences.Load() != want || e.writes.Load() == 0 {
				t.Errorf("format %d: %d fences and %d writes, want %d fences and some writes: %v", format, fences.Load(), e.writes.Load(), want, err)
			}
		})
	}
}

func TestFailedFenceStopsTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := stoppedNode(t, core.FormatOldest-1)
		failure := errors.New("the disk is read-only")
		r := restartWithFence(t, e, func() error { return failure })
		<-r.Done()
		if err := errors.Join(r.Stop(), r.Err()); !errors.Is(err, failure) || e.writes.Load() > 0 {
			t.Errorf("the node stops with %v after %d writes; want the failure of the fence, and no writes", err, e.writes.Load())
		}
	})
}

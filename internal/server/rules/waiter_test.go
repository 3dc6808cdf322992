package rules

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// oneRow is a backend whose collections have one row, and whose watches are always reset. Each read returns a new copy.
type oneRow struct {
	Backend
	value   []byte
	encoded int // calls of Encode
}

func (o *oneRow) get(*clientop.Request) clientop.Result {
	actor := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 7, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, actor, version.Write{Timestamp: 1, Data: bytes.Clone(o.value)})
	return clientop.Result{Code: contract.CodeOK, Set: set}
}

func (o *oneRow) Do(_ context.Context, q *clientop.Request, _ time.Duration) clientop.Result {
	r := clientop.Result{Code: contract.CodeOK}
	if q.Op == clientop.OpWatch {
		r.Events = &clientop.Events{Reset: true, Items: []clientop.Item{{Key: q.Watch.Collection.Row([]byte("r")), Set: o.get(q).Set}}}
	}
	return r
}

func (o *oneRow) Encode(rows []Row) []byte {
	o.encoded++
	return rows[0].Values[0].Data
}

// withWaiters runs a test with a large row, at a node that allows 10 connections. Afterwards nothing may be held.
func withWaiters(t *testing.T, test func(t *testing.T, row *oneRow, w *Watches, admit func() *Waiter)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		row := &oneRow{value: make([]byte, 2*freeBytes)}
		w := NewWatches(row, func(ring.Position) (<-chan struct{}, func()) { return nil, func() {} }, 10, nil)
		var all []*Waiter
		test(t, row, w, func() *Waiter {
			one, err := w.Admit(WaitingClient{Conn: "only", Encoding: row})
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, one)
			return one
		})
		for _, one := range all {
			one.Close()
		}
		time.Sleep(2 * keepAnswer)
		if s := w.Stats(); s.Reads != 0 || s.Bytes != 0 || len(w.waiters.conns)+len(w.waiters.answers.latest) != 0 {
			t.Errorf("without waiters the figures are %+v", s)
		}
	})
}

func nextOf(t *testing.T, w *Waiter, cursor string) (*Batch, contract.Code) {
	t.Helper()
	limits := Limits{Replicas: func() int { return 3 }, Partitions: func() int { return 16 }}
	b, r, err := w.Next(t.Context(), limits, WatchQuery{Collection: "c", Cursor: cursor})
	if err != nil {
		t.Fatal(err)
	}
	return b, r.Code
}

func TestWatchersShareEqualRows(t *testing.T) {
	withWaiters(t, func(t *testing.T, row *oneRow, w *Watches, admit func() *Waiter) {
		for state := range 2 {
			row.value[0]++ // the key and the size stay the same
			for range 10 {
				one := admit()
				if nextOf(t, one, ""); !bytes.Equal(one.Encoded(), row.value) {
					t.Fatal("a watcher gets another state of the row")
				}
			}
			if held := w.Stats().Bytes; row.encoded != state+1 || held == 0 || held > int64(6*len(row.value)) {
				t.Errorf("%d states were encoded %d times, and take %d bytes", state+1, row.encoded, held)
			}
		}
	})
}

func TestWaitingReadsShareEqualValues(t *testing.T) {
	withWaiters(t, func(t *testing.T, row *oneRow, _ *Watches, admit func() *Waiter) {
		guarded := func(*clientop.Request) clientop.Result {
			return clientop.Result{Code: contract.CodeOK, Guarded: &clientop.GuardedValue{Version: 1, Data: bytes.Clone(row.value)}}
		}
		q, wait := &clientop.Request{Key: kvstore.NewKey("k")}, WaitWhile(0, time.Minute)
		copies := map[*byte]bool{}
		for range 3 {
			r, _ := admit().Await(t.Context(), q, wait, row.get)
			copies[&r.Set.Versions[0].Data[0]] = true
		}
		for range 3 {
			r, _ := admit().Await(t.Context(), q, wait, guarded)
			copies[&r.Guarded.Data[0]] = true
		}
		if len(copies) != 2 {
			t.Errorf("two values have %d copies", len(copies))
		}
	})
}

func TestLargeRowsWaitForMemory(t *testing.T) {
	withWaiters(t, func(t *testing.T, row *oneRow, w *Watches, admit func() *Waiter) {
		memory, large := w.waiters.answers.memory, row.value
		memory.Add(maxSharedBytes)
		time.AfterFunc(memoryWait*3/2, func() { memory.Release(maxSharedBytes) })
		for _, step := range []struct {
			value []byte
			code  contract.Code
			takes time.Duration
		}{{[]byte("small"), contract.CodeOK, 0}, {large, contract.CodeOverloaded, memoryWait}, {large, contract.CodeOK, memoryWait / 2}} {
			row.value = step.value
			began := time.Now()
			if _, code := nextOf(t, admit(), ""); code != step.code || time.Since(began) != step.takes {
				t.Errorf("%d bytes: %v after %v; want %v after %v", len(step.value), code, time.Since(began), step.code, step.takes)
			}
		}
	})
}

func TestFirstListIsNoReset(t *testing.T) {
	withWaiters(t, func(t *testing.T, _ *oneRow, w *Watches, admit func() *Waiter) {
		first, _ := nextOf(t, admit(), "")
		if nextOf(t, admit(), first.Cursor); w.Stats().Resets != 1 {
			t.Errorf("the figures are %+v", w.Stats())
		}
	})
}

func TestWaitingReadsTakeTurns(t *testing.T) {
	withWaiters(t, func(t *testing.T, _ *oneRow, _ *Watches, admit func() *Waiter) {
		var all sync.WaitGroup
		var begun atomic.Int32
		get := func(*clientop.Request) clientop.Result {
			begun.Add(1)
			time.Sleep(time.Millisecond)
			return clientop.Result{Code: contract.CodeNotFound}
		}
		for range 2 * maxWaitReads {
			one := admit()
			all.Go(func() {
				_, _ = one.Await(t.Context(), &clientop.Request{Key: kvstore.NewKey("k")}, WaitWhile(0, 0), get)
			})
		}
		synctest.Wait()
		atOnce := begun.Load()
		if all.Wait(); atOnce != maxWaitReads || begun.Load() != 2*maxWaitReads {
			t.Errorf("%d of %d gets have run at once", atOnce, begun.Load())
		}
	})
}

func TestLimitsOfWaiters(t *testing.T) {
	for want, client := range map[int]func(i int) WaitingClient{
		MaxWatchers: func(i int) WaitingClient { return WaitingClient{Conn: 1, Watches: i%2 == 0} },
		9:           func(i int) WaitingClient { return WaitingClient{Conn: i} },
		5:           func(int) WaitingClient { return WaitingClient{Conn: 1, MostOnConn: 5} },
	} {
		w := NewWatches(nil, nil, 10, nil)
		for i := range want + 1 {
			_, _ = w.Admit(client(i))
		}
		if s := w.Stats(); s.Watches+s.Reads != want || s.Refused != 1 {
			t.Errorf("the figures are %+v; want %d waiters and one refusal", s, want)
		}
	}
}

func TestManyWatchersAreDismissedInTurn(t *testing.T) {
	withWaiters(t, func(t *testing.T, _ *oneRow, w *Watches, _ func() *Waiter) {
		const watchers = 1000
		var gone atomic.Int64
		var running sync.WaitGroup
		for range watchers {
			one, err := w.Admit(WaitingClient{Watches: true})
			if err != nil {
				t.Fatal(err)
			}
			running.Go(func() {
				<-one.dismissed
				gone.Add(1)
				one.Close()
			})
		}
		running.Go(func() { w.Dismiss(nil) })
		time.Sleep(watchers * dismissPause / 2)
		if n := gone.Load(); n < watchers/4 || n > watchers*3/4 {
			t.Errorf("%d of %d watchers have left after half of the time", n, watchers)
		}
		running.Wait()
		if !w.isStopping() {
			t.Error("the watches are not stopped")
		}
	})
}

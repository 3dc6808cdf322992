package storagetest

import (
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// testCompletionOrder has several callers that commit without waiting, with different
// durabilities. The completions of each caller must come in order.
func testCompletionOrder(t *testing.T, e storage.Engine) {
	const callers, commits = 4, 200
	var wg sync.WaitGroup
	for caller := range callers {
		wg.Go(func() {
			done := make(chan int, commits)
			for i := range commits {
				d := kvstore.Sync
				if (i+caller)%3 == 0 {
					d = kvstore.NoSync
				}
				batch := []kvstore.Write{set(fmt.Sprintf("%d/%d", caller, i), "v")}
				if i%17 == 0 {
					batch = nil
				}
				e.Commit(batch, d, func(err error) {
					check(t, "completion", err)
					done <- i
				})
			}
			for want := range commits {
				if got := <-done; got != want {
					t.Errorf("caller %d: got the completion of commit %d, want that of %d", caller, got, want)
				}
			}
		})
	}
	wg.Wait()
}

// testCompletionOnce checks that each commit has completed once when Close returns, and that
// a later one completes once too.
func testCompletionOnce(t *testing.T, e storage.Engine) {
	const mixed, commits = 100, 600 // the first ones have all durabilities, and some are empty
	var times [commits]atomic.Int64
	for i := range commits {
		batch, d := []kvstore.Write{set(fmt.Sprint(i), "v")}, kvstore.Sync
		if i < mixed {
			batch, d = batch[:i%3%2], kvstore.Durability(i%2)
		}
		e.Commit(batch, d, func(err error) {
			times[i].Add(1)
			check(t, "completion", err)
		})
	}
	mustClose(t, e)
	for i := range commits {
		if n := times[i].Load(); n != 1 {
			t.Errorf("commit %d was completed %d times", i, n)
		}
	}
	closed := 0
	e.Commit([]kvstore.Write{set("late", "v")}, kvstore.Sync, func(error) { closed++ })
	if closed != 1 {
		t.Errorf("a commit to a closed engine was completed %d times", closed)
	}
}

func testEmptyBatch(t *testing.T, e storage.Engine) {
	put(t, e, set("a", "1"))
	put(t, e)
	check(t, "commit", storage.Commit(e, kvstore.NoSync))
	checkAll(t, e, []pair{{"a", "1"}})
}

// testConcurrent runs several writers and readers. Each writer has a key of its own,
// and all share one key.
func testConcurrent(t *testing.T, e storage.Engine) {
	const committers = 8
	commits := long.Or(100, 20)
	var writing, reading sync.WaitGroup
	var finished atomic.Bool
	for c := range committers {
		writing.Go(func() {
			for i := range commits {
				own, value := fmt.Sprintf("own/%d", c), fmt.Sprint(i)
				if err := storage.Commit(e, kvstore.Durability(i%2), set(own, value), set("shared", own)); err != nil {
					t.Errorf("commit: %v", err)
					return
				}
				if got, ok := get(t, e, own); !ok || got != value {
					t.Errorf("%q reads %q, %v; want %q", own, got, ok, value)
				}
			}
		})
	}
	for range 2 {
		reading.Go(func() {
			for !finished.Load() {
				if n := len(all(t, e)); n > committers+1 {
					t.Errorf("%d pairs, want at most %d", n, committers+1)
				}
			}
		})
	}
	writing.Wait()
	finished.Store(true)
	reading.Wait()
	if n := len(all(t, e)); n != committers+1 {
		t.Errorf("%d pairs, want %d", n, committers+1)
	}
}

// testAtomic checks that readers never see a part of a batch.
func testAtomic(t *testing.T, e storage.Engine) {
	const keys = 20
	commits := long.Or(200, 40)
	write := func(value string) []kvstore.Write {
		batch := make([]kvstore.Write, 0, keys)
		for k := range keys {
			batch = append(batch, set(fmt.Sprintf("%02d", k), value))
		}
		return batch
	}
	put(t, e, write("0")...)
	var finished atomic.Bool
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			for !finished.Load() {
				checkWhole(t, all(t, e), keys)
			}
		})
	}
	for i := range commits {
		check(t, "commit", storage.Commit(e, kvstore.NoSync, write(fmt.Sprint(i))...))
	}
	finished.Store(true)
	wg.Wait()
}

// checkWhole checks that all pairs of a scan are from the same batch.
func checkWhole(t *testing.T, found []pair, keys int) {
	if len(found) != keys {
		t.Errorf("%d pairs, want %d", len(found), keys)
		return
	}
	for _, p := range found {
		if p.value != found[0].value {
			t.Errorf("one scan returns %q and %q, which are from different batches", found[0].value, p.value)
			return
		}
	}
}

func testClose(t *testing.T, e storage.Engine) {
	put(t, e, set("a", "1"))
	mustClose(t, e)
	mustClose(t, e)
	_, err := e.Get([]byte("a"))
	isClosed(t, "Get", err)
	_, err = e.Scan(nil, nil, everything(), func(_, _ []byte) bool {
		t.Error("a scan of a closed engine returns a pair")
		return true
	})
	isClosed(t, "Scan", err)
	for _, d := range []kvstore.Durability{kvstore.Sync, kvstore.NoSync} {
		isClosed(t, "Commit", storage.Commit(e, d, set("b", "2")))
		isClosed(t, "Commit of nothing", storage.Commit(e, d))
	}
	if s := e.Stats(); !reflect.DeepEqual(s, storage.Stats{}) {
		t.Errorf("the stats of a closed engine are %+v, want zero values", s)
	}
}

// testCloseWaitsForScan checks that Close waits for a running scan, which must return
// all pairs.
func testCloseWaitsForScan(t *testing.T, e storage.Engine) {
	pairs := fill(t, e, 10)
	var closed atomic.Bool
	var closing sync.WaitGroup
	var found []pair
	_, err := e.Scan(nil, nil, everything(), func(k, v []byte) bool {
		if len(found) == 0 {
			closing.Go(func() {
				check(t, "close", e.Close())
				closed.Store(true)
			})
			for { // wait until Close has begun
				if _, err := e.Get([]byte("000")); errors.Is(err, storage.ErrClosed) {
					break
				}
			}
		}
		if closed.Load() {
			t.Error("Close has returned during a scan")
		}
		found = append(found, pair{string(k), string(v)})
		return true
	})
	closing.Wait()
	check(t, "a scan that began before Close", err)
	check(t, "a scan that began before Close", equal(found, pairs))
}

// testCloseRaces closes an engine twice and concurrently, while it is in use.
func testCloseRaces(t *testing.T, e storage.Engine) {
	var users, closers sync.WaitGroup
	started := make(chan struct{}, 4)
	for u := range cap(started) {
		users.Go(func() {
			for i := 0; ; i++ {
				err := storage.Commit(e, kvstore.Durability(i%2), set(fmt.Sprintf("%d/%d", u, i), "v"))
				if err == nil {
					_, err = e.Get([]byte("0/0"))
				}
				if err == nil {
					_, err = e.Scan(nil, nil, kvstore.Limit{Keys: 10, Bytes: 1000}, func(_, _ []byte) bool { return true })
				}
				if i == 0 {
					started <- struct{}{}
				}
				if errors.Is(err, storage.ErrClosed) {
					return
				}
				if err != nil && !errors.Is(err, kvstore.ErrNotFound) {
					t.Errorf("call during Close: %v", err)
				}
			}
		})
	}
	for range cap(started) {
		<-started
	}
	for range 2 {
		closers.Go(func() { check(t, "close", e.Close()) })
	}
	closers.Wait()
	users.Wait()
}

package grouped_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/grouped"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

func TestMain(m *testing.M) { leaks.Main(m) }

var errBroken = errors.New("broken library")

// library is a simple Library: a sorted slice that is copied for each change.
type library struct {
	mu     sync.Mutex // guards the fields below, except the channels
	pairs  []pair
	groups [][][]kvstore.Write // arguments of Apply
	broken bool                // Apply and Get fail
	closed int

	// If proceed is not nil, Apply first sends to entered, and then waits for proceed.
	proceed, entered chan struct{}
}

type pair struct{ key, value []byte }

func compare(p pair, key []byte) int { return bytes.Compare(p.key, key) }

func (l *library) Get(key []byte) (value []byte, found bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.broken {
		return nil, false, errBroken
	}
	if i, ok := slices.BinarySearchFunc(l.pairs, key, compare); ok {
		return append([]byte{}, l.pairs[i].value...), true, nil
	}
	return nil, false, nil
}

func (l *library) Apply(batches [][]kvstore.Write) error {
	if l.proceed != nil {
		l.entered <- struct{}{}
		<-l.proceed
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.groups = append(l.groups, batches)
	if l.broken {
		return errBroken
	}
	pairs := slices.Clone(l.pairs)
	for _, w := range slices.Concat(batches...) {
		i, ok := slices.BinarySearchFunc(pairs, w.Key, compare)
		if ok {
			pairs = slices.Delete(pairs, i, i+1)
		}
		if !w.Delete {
			pairs = slices.Insert(pairs, i, pair{w.Key, w.Value})
		}
	}
	l.pairs = pairs
	return nil
}

func (l *library) Snapshot() (grouped.Snapshot, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.broken {
		return nil, errBroken
	}
	return snapshot(l.pairs), nil
}

func (l *library) Stats() storage.Stats { return storage.Stats{Keys: -1, MemoryBytes: 1} }

func (l *library) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed++
	return nil
}

type snapshot []pair

func (s snapshot) Ascend(from []byte, f func(key, value []byte) bool) error {
	i, _ := slices.BinarySearchFunc(s, from, compare)
	for _, p := range s[i:] {
		if !f(p.key, p.value) {
			break
		}
	}
	return nil
}

func (s snapshot) Close() {}

func newEngine(l *library, onFailure func(error)) *grouped.Engine {
	return grouped.New("dumb", l, storage.Options{OnFailure: onFailure}.WithDefaults())
}

func open(testing.TB) storage.Engine { return newEngine(new(library), nil) }

func TestEngine(t *testing.T) { storagetest.Run(t, open) }

func TestModel(t *testing.T) { storagetest.Model(t, open) }

// newBlockedLibrary returns a library whose Apply blocks until the test sends to
// proceed.
func newBlockedLibrary() *library {
	return &library{proceed: make(chan struct{}), entered: make(chan struct{})}
}

func set(key, value string) []kvstore.Write {
	return []kvstore.Write{{Key: []byte(key), Value: []byte(value)}}
}

// scanAll returns all pairs of the store as text.
func scanAll(t *testing.T, e storage.Engine) string {
	t.Helper()
	var b bytes.Buffer
	if _, err := e.Scan(nil, nil, kvstore.Limit{Keys: 1000, Bytes: 1 << 20}, func(k, v []byte) bool {
		fmt.Fprintf(&b, "%s=%s ", k, v)
		return true
	}); err != nil {
		t.Error(err)
	}
	return b.String()
}

// TestGroups commits while the library is busy. The batches must be visible at once, be
// applied together and in order, and complete afterwards.
func TestGroups(t *testing.T) {
	l := newBlockedLibrary()
	e := newEngine(l, nil)
	done := make(chan error, 100)
	commit := func(batch []kvstore.Write, d kvstore.Durability) {
		e.Commit(batch, d, func(err error) { done <- err })
	}
	commit(append(set("a", "1"), set("c", "1")...), kvstore.Sync)
	<-l.entered
	commit(set("a", "2"), kvstore.NoSync)
	commit([]kvstore.Write{{Key: []byte("c"), Delete: true}}, kvstore.Sync)
	commit(set("b", "3"), kvstore.Sync)
	const want = "a=2 b=3 "
	if got := scanAll(t, e); got != want {
		t.Errorf("before the first transaction, a scan returns %q, want %q", got, want)
	}
	l.proceed <- struct{}{}
	<-l.entered
	if err := <-done; err != nil {
		t.Error(err)
	}
	if got := scanAll(t, e); got != want {
		t.Errorf("after the first transaction, a scan returns %q, want %q", got, want)
	}
	if n := len(done); n != 0 {
		t.Errorf("%d batches completed before they were applied", n)
	}
	l.proceed <- struct{}{}
	for range 3 {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	if got := scanAll(t, e); got != want {
		t.Errorf("after all transactions, a scan returns %q, want %q", got, want)
	}
	if len(l.groups) != 2 || len(l.groups[1]) != 3 {
		t.Errorf("the library got %d groups, want one with one batch and one with three", len(l.groups))
	}
	if s := e.Stats(); s.Commits != 4 || s.Fsyncs != 2 {
		t.Errorf("%d commits and %d fsyncs, want 4 and 2", s.Commits, s.Fsyncs)
	}
	if err := e.Close(); err != nil {
		t.Error(err)
	}
}

// TestNoSyncIsBuffered checks that commits with kvstore.NoSync stay in memory until a
// commit waits, or the engine closes.
func TestNoSyncIsBuffered(t *testing.T) {
	l := new(library)
	e := newEngine(l, nil)
	done := make(chan error, 1)
	for i := range 10 {
		e.Commit(set(fmt.Sprint(i), "v"), kvstore.NoSync, func(err error) { done <- err })
		if err := <-done; err != nil { // NoSync commits complete at once
			t.Fatal(err)
		}
	}
	e.Commit(nil, kvstore.Sync, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if len(l.groups) != 1 || len(l.pairs) != 10 {
		t.Errorf("the library has %d pairs from %d groups, want 10 from 1", len(l.pairs), len(l.groups))
	}
	e.Commit(set("last", "v"), kvstore.NoSync, func(error) {})
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	if len(l.pairs) != 11 || l.closed != 1 {
		t.Errorf("after Close the library has %d pairs and was closed %d times, want 11 and once", len(l.pairs), l.closed)
	}
}

// TestBackpressure checks that commits wait when too much data is buffered.
func TestBackpressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBlockedLibrary()
		e := newEngine(l, nil)
		const batches, size, fit = 6, 20 << 20, 3
		returned, done := make(chan int, batches), make(chan error, batches)
		go func() {
			for i := range batches {
				w := kvstore.Write{Key: []byte{byte(i)}, Value: make([]byte, size)}
				e.Commit([]kvstore.Write{w}, kvstore.Sync, func(err error) { done <- err })
				returned <- i
			}
		}()
		synctest.Wait()
		if n := len(returned); n != fit {
			t.Errorf("%d commits returned before the first transaction, want %d", n, fit)
		}
		time.Sleep(time.Second) // virtual time
		for range batches {
			<-l.entered
			l.proceed <- struct{}{}
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
		synctest.Wait()
		if s := e.Stats(); s.Stalls == 0 || s.Stalled != time.Second {
			t.Errorf("%d stalls of %v in total, want at least one, and 1s", s.Stalls, s.Stalled)
		}
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	})
}

// TestFailure makes the library fail while batches wait. All of them must fail, the
// library must get no more batches, and OnFailure must be called once.
func TestFailure(t *testing.T) {
	l := newBlockedLibrary()
	var reported []error
	e := newEngine(l, func(err error) { reported = append(reported, err) })
	done := make(chan error, 100)
	for i := range 3 {
		e.Commit(set(fmt.Sprint(i), "v"), kvstore.Sync, func(err error) { done <- err })
		if i == 0 {
			<-l.entered
		}
	}
	l.mu.Lock()
	l.broken = true
	l.mu.Unlock()
	l.proceed <- struct{}{}
	var errs []error
	for range 3 {
		errs = append(errs, <-done)
	}
	for _, d := range []kvstore.Durability{kvstore.Sync, kvstore.NoSync} {
		e.Commit(set("late", "v"), d, func(err error) { done <- err })
		errs = append(errs, <-done)
	}
	_, err := e.Get([]byte("0"))
	errs = append(errs, err)
	_, err = e.Scan(nil, nil, kvstore.Limit{}, func(_, _ []byte) bool { return true })
	errs = append(errs, err, e.Close(), e.Close())
	for i, err := range errs {
		if !errors.Is(err, storage.ErrFailed) || !errors.Is(err, errBroken) {
			t.Errorf("%d: %v, want ErrFailed and its cause", i, err)
		}
	}
	if len(l.groups) != 1 || l.closed != 1 || len(reported) != 1 {
		t.Errorf("%d groups, closed %d times, OnFailure called %d times; want each once", len(l.groups), l.closed, len(reported))
	}
}

// TestReadFailure checks that a failed read also stops the engine.
func TestReadFailure(t *testing.T) {
	l := &library{broken: true}
	e := newEngine(l, nil)
	if _, err := e.Get([]byte("key")); !errors.Is(err, storage.ErrFailed) || !errors.Is(err, errBroken) {
		t.Errorf("get: %v, want ErrFailed and its cause", err)
	}
	done := make(chan error, 1)
	e.Commit(set("key", "v"), kvstore.Sync, func(err error) { done <- err })
	if err := <-done; !errors.Is(err, storage.ErrFailed) {
		t.Errorf("commit after a failed read: %v, want ErrFailed", err)
	}
	if err := e.Close(); !errors.Is(err, errBroken) {
		t.Errorf("close: %v, want the failure", err)
	}
	if len(l.groups) != 0 {
		t.Error("the library got a batch after the failure")
	}
}

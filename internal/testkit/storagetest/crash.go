package storagetest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// CrashDisk is the disk of a machine that can crash.
type CrashDisk interface {
	// Open starts the engine on the disk. No other engine is open on it. Completions must
	// come without further calls.
	Open(t testing.TB) storage.Engine
	// Crash cuts the power. An engine may be open and in use. The disk keeps all synced
	// batches that have completed, and any prefix of the others in commit order. After that
	// there may be a torn write, which recovery removes. The seed determines what is kept.
	// Over many seeds, some unsynced batches must be kept, and some must be lost.
	Crash(t testing.TB, seed uint64)
}

// crashSeeds is the number of random histories in a crash test. It is so large that
// many unsynced batches are kept and many are lost.
const crashSeeds = 24

// Crash tests that synced batches survive a crash, and that a prefix of the others
// does.
func Crash(t *testing.T, newDisk func(t testing.TB) CrashDisk) {
	t.Run("Prefix", func(t *testing.T) { testPrefix(t, newDisk) })
	t.Run("Barrier", func(t *testing.T) { testBarrier(t, newDisk) })
	t.Run("SyncAmongOthers", func(t *testing.T) { testSyncAmongOthers(t, newDisk) })
	t.Run("Concurrent", func(t *testing.T) { testCrashInUse(t, newDisk) })
	t.Run("Idle", func(t *testing.T) { testCrashIdle(t, newDisk) })
	t.Run("CleanClose", func(t *testing.T) { testCleanClose(t, newDisk) })
}

// History is a sequence of batches that were committed to one engine. Batch n writes n
// to the key "last", so that the number of surviving batches can be read after a crash.
// It also changes random other keys, so that missing and partial batches are found.
//
// Only one goroutine at a time may call Commit. The other methods may be called
// concurrently.
type History struct {
	mu     sync.Mutex
	states []model // states[n] is the content after n batches
	synced int     // number of batches that are certainly durable
}

// NewHistory returns the history of an empty engine.
func NewHistory() *History { return &History{states: []model{{}}} }

// Commit commits a random batch with values of up to size bytes. It sends the result to
// done, if done is not nil.
func (h *History) Commit(e storage.Engine, rng *rand.Rand, d kvstore.Durability, size int, done chan<- error) {
	n, batch := h.next(rng, size)
	e.Commit(batch, d, func(err error) {
		if err == nil && d == kvstore.Sync {
			h.noteSynced(n)
		}
		if done != nil {
			done <- err
		}
	})
}

func (h *History) next(rng *rand.Rand, size int) (n int, batch []kvstore.Write) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n = len(h.states)
	batch = append(batch, set("last", fmt.Sprint(n)))
	for range 1 + rng.IntN(5) {
		key := fmt.Sprintf("key %02d", rng.IntN(30))
		if rng.IntN(4) == 0 {
			batch = append(batch, remove(key))
			continue
		}
		batch = append(batch, set(key, strings.Repeat(fmt.Sprintf("%d,", n), 1+rng.IntN(1+size/4))))
	}
	h.states = append(h.states, h.states[n-1].apply(batch))
	return n, batch
}

func (h *History) noteSynced(n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.synced = max(h.synced, n)
}

// Synced returns the number of batches that are certainly durable.
func (h *History) Synced() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.synced
}

// Committed returns the number of committed batches.
func (h *History) Committed() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.states) - 1
}

// Check returns how many batches the engine has. It returns an error if the data is not
// exactly that of a prefix with at least least and at most most batches.
func (h *History) Check(e storage.Engine, least, most int) (n int, err error) {
	found, err := readAll(e)
	if err != nil {
		return 0, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return checkPrefix(found, "last", least, most, func(n int) model { return h.states[n] })
}

// truncate removes all batches after the first n, because they were lost.
func (h *History) truncate(n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.states = h.states[:n+1]
	h.synced = n
}

// openAfterCrash opens the engine after a crash, and checks its data. least is the
// number of batches that were synced before the crash. Data that was read is durable,
// so the next crash must not remove it.
func openAfterCrash(t testing.TB, disk CrashDisk, h *History, least int) (storage.Engine, int) {
	t.Helper()
	e := disk.Open(t)
	n, err := h.Check(e, least, h.Committed())
	must(t, "after a crash", err)
	return e, n
}

// unsyncedCount counts unsynced batches that were kept and lost, over all seeds of a
// test.
type unsyncedCount struct{ kept, lost int }

// testPrefix runs random histories of one caller over several crashes.
func testPrefix(t *testing.T, newDisk func(t testing.TB) CrashDisk) {
	var sum unsyncedCount
	for seed := range uint64(crashSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			disk, h := newDisk(t), NewHistory()
			e := disk.Open(t)
			for range 3 {
				writeSome(t, e, h, rng)
				least := h.Synced()
				disk.Crash(t, rng.Uint64())
				var n int
				e, n = openAfterCrash(t, disk, h, least)
				sum.kept += n - least
				sum.lost += h.Committed() - n
				h.truncate(n)
			}
			mustClose(t, e)
		})
	}
	t.Logf("%d unsynced batches were kept, %d were lost", sum.kept, sum.lost)
	if !t.Failed() && (sum.kept == 0 || sum.lost == 0) {
		t.Errorf("%d unsynced batches were kept and %d were lost; want both", sum.kept, sum.lost)
	}
}

// writeSome commits batches with all durabilities, and waits for some of them.
func writeSome(t testing.TB, e storage.Engine, h *History, rng *rand.Rand) {
	t.Helper()
	syncing := rng.IntN(100) // percentage of synced batches
	for range 5 + rng.IntN(40) {
		d := kvstore.NoSync
		if rng.IntN(100) < syncing {
			d = kvstore.Sync
		}
		size := 100
		if rng.IntN(4) == 0 {
			size = 20_000
		}
		done := make(chan error, 1)
		h.Commit(e, rng, d, size, done)
		if rng.IntN(3) == 0 {
			must(t, "completion", <-done)
		}
	}
}

// testBarrier checks that an empty synced batch makes all earlier batches durable.
func testBarrier(t *testing.T, newDisk func(t testing.TB) CrashDisk) {
	for seed := range uint64(crashSeeds) / 4 {
		rng := rand.New(rand.NewPCG(seed, 2))
		disk, h := newDisk(t), NewHistory()
		e := disk.Open(t)
		for range 10 {
			h.Commit(e, rng, kvstore.NoSync, 2000, nil)
		}
		put(t, e)
		least := h.Committed()
		for range 10 {
			h.Commit(e, rng, kvstore.NoSync, 2000, nil)
		}
		disk.Crash(t, seed)
		e, _ = openAfterCrash(t, disk, h, least)
		mustClose(t, e)
	}
}

// testSyncAmongOthers commits one synced batch among unsynced ones, as a loop does for guarded keys. The loop takes the
// completion of a batch for that of all earlier ones. So the synced batch must survive once the next one has completed.
func testSyncAmongOthers(t *testing.T, newDisk func(t testing.TB) CrashDisk) {
	for seed := range uint64(crashSeeds) / 4 {
		rng := rand.New(rand.NewPCG(seed, 8))
		disk, h := newDisk(t), NewHistory()
		e := disk.Open(t)
		for range seed {
			h.Commit(e, rng, kvstore.NoSync, 2000, nil)
		}
		h.Commit(e, rng, kvstore.Sync, 2000, nil)
		least, done := h.Committed(), make(chan error, 1)
		h.Commit(e, rng, kvstore.NoSync, 2000, done)
		must(t, "completion", <-done)
		disk.Crash(t, seed)
		e, _ = openAfterCrash(t, disk, h, least)
		mustClose(t, e)
	}
}

// testCrashInUse crashes a machine while several callers write to different keys. A
// prefix of the batches of each caller must survive.
func testCrashInUse(t *testing.T, newDisk func(t testing.TB) CrashDisk) {
	const callers = 4
	for seed := range uint64(crashSeeds) / 2 {
		disk := newDisk(t)
		e := disk.Open(t)
		var wg sync.WaitGroup
		var acked, sent [callers]atomic.Int64
		enough := make(chan struct{})
		for c := range callers {
			wg.Go(func() { commitCounter(t, e, c, &sent[c], &acked[c], enough) })
		}
		for range callers {
			<-enough
		}
		var least [callers]int64
		for c := range callers {
			least[c] = acked[c].Load()
		}
		disk.Crash(t, seed)
		wg.Wait()
		e = disk.Open(t)
		for c := range callers {
			checkCounter(t, e, c, least[c], sent[c].Load())
		}
		mustClose(t, e)
	}
}

// crashAfter is the number of batches that each caller has durable before the crash.
const crashAfter = 5

// commitCounter commits 1, 2, 3 and so on under both keys of a caller until the engine
// is closed or has failed. It sends to enough when crashAfter batches are durable.
func commitCounter(t *testing.T, e storage.Engine, caller int, sent, acked *atomic.Int64, enough chan<- struct{}) {
	const ahead = 4 // largest number of incomplete batches
	slots := make(chan struct{}, ahead)
	var stopped atomic.Bool
	signalled := false
	for i := int64(1); !stopped.Load(); i++ {
		slots <- struct{}{}
		sent.Store(i)
		value := fmt.Sprint(i)
		batch := []kvstore.Write{set(fmt.Sprintf("%d/first", caller), value), set(fmt.Sprintf("%d/second", caller), value)}
		e.Commit(batch, kvstore.Sync, func(err error) {
			if err == nil {
				acked.Store(i)
			} else {
				stopped.Store(true)
				if !errors.Is(err, storage.ErrClosed) {
					check(t, "commit after the crash", unlessFailed(err))
				}
			}
			<-slots
		})
		if i == crashAfter+ahead {
			signalled = true
			enough <- struct{}{}
		}
	}
	if !signalled {
		t.Errorf("caller %d: the engine stopped before the crash", caller)
		enough <- struct{}{}
	}
}

// checkCounter checks the data of commitCounter after a crash.
func checkCounter(t *testing.T, e storage.Engine, caller int, least, most int64) {
	t.Helper()
	first, _ := get(t, e, fmt.Sprintf("%d/first", caller))
	second, _ := get(t, e, fmt.Sprintf("%d/second", caller))
	if first != second {
		t.Errorf("caller %d: one batch has the values %q and %q", caller, first, second)
	}
	var n int64
	if first != "" {
		if _, err := fmt.Sscan(first, &n); err != nil {
			t.Errorf("caller %d: a damaged value: %v", caller, err)
		}
	}
	if n < least || n > most {
		t.Errorf("caller %d: the last batch is %d; %d were durable and %d committed", caller, n, least, most)
	}
}

// testCrashIdle crashes several times without a commit. Data that was read after a
// crash must stay.
func testCrashIdle(t *testing.T, newDisk func(t testing.TB) CrashDisk) {
	for seed := range uint64(crashSeeds) / 2 {
		rng := rand.New(rand.NewPCG(seed, 3))
		disk, h := newDisk(t), NewHistory()
		e := disk.Open(t)
		writeSome(t, e, h, rng)
		least := h.Synced()
		disk.Crash(t, rng.Uint64())
		for range 3 {
			var n int
			_, n = openAfterCrash(t, disk, h, least)
			h.truncate(n)
			least = n
			disk.Crash(t, rng.Uint64())
			disk.Crash(t, rng.Uint64()) // with no engine open
		}
		e, _ = openAfterCrash(t, disk, h, least)
		mustClose(t, e)
	}
}

// testCleanClose checks that all commits are durable after Close.
func testCleanClose(t *testing.T, newDisk func(t testing.TB) CrashDisk) {
	for seed := range uint64(crashSeeds) / 4 {
		rng := rand.New(rand.NewPCG(seed, 4))
		disk, h := newDisk(t), NewHistory()
		for round := range 3 {
			e := disk.Open(t)
			_, err := h.Check(e, h.Committed(), h.Committed())
			must(t, "after a clean close", err)
			for range 20 {
				h.Commit(e, rng, kvstore.NoSync, 2000, nil)
			}
			mustClose(t, e)
			if round > 0 {
				disk.Crash(t, rng.Uint64())
			}
		}
		e, _ := openAfterCrash(t, disk, h, h.Committed())
		mustClose(t, e)
	}
}

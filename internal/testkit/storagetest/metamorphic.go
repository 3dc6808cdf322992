package storagetest

import (
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// Subject is an engine for Metamorphic.
type Subject struct {
	Name string
	// Durable engines keep their data when they are stopped. Others are empty then.
	Durable bool
	// Crashes reports that the engine can run on a faultfs.Disk. Others use the file system
	// of the operating system, and get a clean shutdown instead of a crash.
	Crashes bool
	// Open opens the engine in a directory, or creates it, with random options from
	// rng.
	Open func(dir string, fs vfs.FS, rng *rand.Rand) (storage.Engine, error)
}

// Metamorphic runs a list of random operations on an engine and on a model: batches,
// gets, scans, scans during writes, concurrent readers, stops, crashes, and starts with
// other options. The list depends only on the seed, so all engines get the same one.
// Each engine must give the same answers as the model. Data that is lost by a crash, or
// by a stop of an engine that is not durable, is written again, so that all engines
// stay equal.
//
// A failure prints the seed, a shortened list of operations that still fails, and
// replay, which is the command that repeats the test.
func Metamorphic(t *testing.T, s Subject, seed uint64, operations int, replay string) {
	t.Helper()
	list := drawActions(rand.New(rand.NewPCG(seed, 1)), operations)
	err := execute(t, s, list)
	if err == nil {
		return
	}
	t.Logf("%s, seed %d: %v; shortening the list of operations", s.Name, seed, err)
	short := shorten(list, func(part []action) bool { return execute(t, s, part) != nil })
	var text strings.Builder
	for i, a := range short {
		fmt.Fprintf(&text, "%4d  %v\n", i, a)
	}
	t.Errorf("%s, seed %d: %v\nthese %d of %d operations fail too:\n%sreplay: %s",
		s.Name, seed, err, len(short), len(list), text.String(), replay)
}

const (
	// maxShorten and shortenTime limit how many lists shorten tries, and for how long.
	// This is enough to reduce hundreds of operations to a few.
	maxShorten  = 400
	shortenTime = 2 * time.Minute
)

// shorten removes parts of a list, beginning with halves, as long as the rest still
// fails.
func shorten(list []action, fails func([]action) bool) []action {
	tries, began := 0, time.Now()
	for size := len(list) / 2; size > 0; size /= 2 {
		for at := 0; at < len(list) && tries < maxShorten && time.Since(began) < shortenTime; tries++ {
			end := min(at+size, len(list))
			part := slices.Concat(list[:at], list[end:])
			if fails(part) {
				list = part
			} else {
				at = end
			}
		}
	}
	return list
}

// execute runs a list of operations on an engine in a new directory.
func execute(t *testing.T, s Subject, list []action) (err error) {
	r := &metaRun{subject: s, dir: "data", model: make(model)}
	if s.Crashes {
		r.disk = faultfs.NewDisk()
	} else {
		r.dir = t.TempDir()
	}
	i := -1
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("operation %d panics: %v\n%s", i, p, debug.Stack())
		}
	}()
	if err := r.open(0); err != nil {
		return err
	}
	for i = range list {
		if err := list[i].do(r); err != nil {
			_ = r.engine.Close() // the first error is more useful
			return fmt.Errorf("operation %d, %v: %w", i, list[i], err)
		}
	}
	return r.end()
}

// metaRun is the state of a list of operations.
type metaRun struct {
	subject Subject
	dir     string
	disk    *faultfs.Disk // nil: the file system of the operating system
	engine  storage.Engine
	current *startState
	model   model // expected content of the engine
}

// startState is the state of an engine since its last start.
type startState struct {
	models []model // content after each batch; the first one is before any batch

	mu        sync.Mutex // guards the fields below
	completed sync.Cond  // signalled when a batch has completed
	done      int        // number of completed batches
	synced    int        // number of batches that are certainly durable
	failure   error      // first wrong completion
}

func newStartState(m model) *startState {
	l := &startState{models: []model{m}}
	l.completed.L = &l.mu
	return l
}

// complete is called when batch n has completed.
func (l *startState) complete(n int, d kvstore.Durability, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.failure != nil:
	case err != nil:
		l.failure = fmt.Errorf("completion of batch %d: %w", n, err)
	case n != l.done+1:
		l.failure = fmt.Errorf("batch %d completed before batch %d", n, l.done+1)
	}
	l.done++
	if d == kvstore.Sync && err == nil {
		l.synced = n
	}
	l.completed.Broadcast()
}

// await waits until n batches have completed.
func (l *startState) await(n int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.done < n {
		l.completed.Wait()
	}
	return l.failure
}

func (l *startState) durable() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.synced
}

// batches returns the number of batches.
func (l *startState) batches() int { return len(l.models) - 1 }

// fs returns the file system of the engine.
func (r *metaRun) fs() vfs.FS {
	if r.disk == nil {
		return vfs.OS()
	}
	return r.disk.FS()
}

// open starts the engine with random options. options is their seed.
func (r *metaRun) open(options uint64) error {
	e, err := r.subject.Open(r.dir, r.fs(), rand.New(rand.NewPCG(options, 3)))
	if err != nil {
		return fmt.Errorf("open: %w", err)
	}
	r.engine = e
	r.current = newStartState(r.model)
	return nil
}

// commit commits a batch to the engine and the model.
func (r *metaRun) commit(batch []kvstore.Write, d kvstore.Durability) {
	r.model = r.model.apply(batch)
	r.current.models = append(r.current.models, r.model)
	r.commitOnly(batch, d, r.current.batches())
}

func (r *metaRun) commitOnly(batch []kvstore.Write, d kvstore.Durability, n int) {
	l := r.current
	r.engine.Commit(batch, d, func(err error) { l.complete(n, d, err) })
}

// close stops the engine.
func (r *metaRun) close() error {
	if err := r.engine.Close(); err != nil {
		return fmt.Errorf("close: %w", err)
	}
	r.current.mu.Lock()
	defer r.current.mu.Unlock()
	if done := r.current.done; done != r.current.batches() {
		return fmt.Errorf("close returned after %d of %d completions", done, r.current.batches())
	}
	return r.current.failure
}

// restart starts the engine again. It must have its content after one of the batches
// from least on. Then restart writes the lost data again.
func (r *metaRun) restart(options uint64, least int) error {
	before := r.current
	if err := r.open(options); err != nil {
		return err
	}
	found, err := readAll(r.engine)
	if err != nil {
		return err
	}
	states := before.models[least:]
	if !r.subject.Durable {
		states = []model{{}}
	}
	for _, state := range slices.Backward(states) {
		if err = equal(found, state.pairs(nil, nil)); err == nil {
			r.current.models[0] = state
			return r.restore()
		}
	}
	return fmt.Errorf("the content differs from that after each of the batches %d to %d; the first of them: %w", least, before.batches(), err)
}

// restoreBytes is the size of a batch that restores lost data. All engines accept it
// with all options.
const restoreBytes = 64 << 10

// restore writes lost data again.
func (r *metaRun) restore() error {
	want, has := r.model, r.current.models[0]
	r.model = has
	var batch []kvstore.Write
	size := 0
	flush := func() {
		r.commit(batch, kvstore.Sync)
		batch, size = nil, 0
	}
	for _, p := range has.pairs(nil, nil) {
		if _, ok := want[p.key]; !ok {
			batch = append(batch, remove(p.key))
		}
	}
	for _, p := range want.pairs(nil, nil) {
		if v, ok := has[p.key]; ok && v == p.value {
			continue
		}
		batch = append(batch, set(p.key, p.value))
		if size += len(p.value); size > restoreBytes {
			flush()
		}
	}
	if len(batch) > 0 {
		flush()
	}
	return r.current.await(r.current.batches())
}

// end checks all data again, and closes the engine.
func (r *metaRun) end() error {
	if err := r.current.await(r.current.batches()); err != nil {
		return err
	}
	found, err := readAll(r.engine)
	if err == nil {
		err = equal(found, r.model.pairs(nil, nil))
	}
	if err != nil {
		_ = r.engine.Close() // the first error is more useful
		return fmt.Errorf("at the end: %w", err)
	}
	return r.close()
}

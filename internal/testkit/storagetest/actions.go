package storagetest

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// action is an operation of a metamorphic run. It is data, so that a list of actions
// can be run on any engine, shortened and printed.
type action interface {
	fmt.Stringer
	do(r *metaRun) error
}

// actCommit commits a batch. If wait is true, it waits for the completion.
type actCommit struct {
	batch      []kvstore.Write
	durability kvstore.Durability
	wait       bool
}

func (a actCommit) do(r *metaRun) error {
	r.commit(a.batch, a.durability)
	if a.wait {
		return r.current.await(r.current.batches())
	}
	return nil
}

func (a actCommit) String() string {
	var b strings.Builder
	b.WriteString("commit")
	if a.durability == kvstore.Sync {
		b.WriteString(" synced")
	}
	if a.wait {
		b.WriteString(" and wait")
	}
	b.WriteString(":")
	for _, w := range a.batch {
		switch {
		case w.Delete:
			fmt.Fprintf(&b, " delete %s", quoteShort(string(w.Key)))
		default:
			fmt.Fprintf(&b, " put %s %d bytes", quoteShort(string(w.Key)), len(w.Value))
		}
	}
	return b.String()
}

// actGet reads a key.
type actGet struct{ key string }

func (a actGet) do(r *metaRun) error {
	v, err := r.engine.Get([]byte(a.key))
	want, ok := r.model[a.key]
	switch {
	case !ok && err != kvstore.ErrNotFound: //nolint:errorlint // engines must not wrap it
		return fmt.Errorf("%s, %w; want ErrNotFound", quoteShort(string(v)), err)
	case ok && err != nil:
		return err
	case ok && (v == nil || string(v) != want):
		return fmt.Errorf("reads %s, want %s", quoteShort(string(v)), quoteShort(want))
	}
	return nil
}

func (a actGet) String() string { return fmt.Sprintf("get %s", quoteShort(a.key)) }

// actScan scans once. If stop is not 0, f ends the scan after this many pairs. The
// operations of within run at the first pair, and the scan must not return their
// changes.
type actScan struct {
	from, to []byte
	limit    kvstore.Limit
	stop     int
	within   []action
}

func (a actScan) do(r *metaRun) error {
	want, wantNext := r.model.scan(a.from, a.to, a.limit)
	if a.stop > 0 && a.stop < len(want) {
		want, wantNext = want[:a.stop], []byte(want[a.stop].key)
	}
	var found []pair
	var inside error
	next, err := r.engine.Scan(a.from, a.to, a.limit, func(k, v []byte) bool {
		if len(found) == 0 {
			for _, w := range a.within {
				inside = errors.Join(inside, w.do(r))
			}
		}
		found = append(found, pair{string(k), string(v)})
		return len(found) != a.stop
	})
	return errors.Join(err, inside, equal(found, want), equalNext(next, wantNext))
}

func (a actScan) String() string {
	text := fmt.Sprintf("scan from %s to %s (nil: %v), %d keys, %d bytes, stopped after %d",
		quoteShort(string(a.from)), quoteShort(string(a.to)), a.to == nil, a.limit.Keys, a.limit.Bytes, a.stop)
	if len(a.within) > 0 {
		text += fmt.Sprintf(", within it %v", a.within)
	}
	return text
}

// actPages scans all data in pages.
type actPages struct{ limit kvstore.Limit }

func (a actPages) do(r *metaRun) error {
	found, err := readPages(r.engine, a.limit, len(r.model))
	return cmp.Or(err, equal(found, r.model.pairs(nil, nil)))
}

func (a actPages) String() string {
	return fmt.Sprintf("scan all by %d keys and %d bytes", a.limit.Keys, a.limit.Bytes)
}

// raceKey has the number of the last batch of an actRace.
const raceKey = "race"

// actRace commits batches while readers scan all data. Each reader must see the state
// after one of the batches, and never an older state than before.
type actRace struct{ batches []actCommit }

func (a actRace) do(r *metaRun) error {
	first := r.current.batches() + 1
	r.commit([]kvstore.Write{set(raceKey, "0")}, kvstore.NoSync)
	batches := make([][]kvstore.Write, len(a.batches))
	for i, b := range a.batches {
		batches[i] = append(slices.Clone(b.batch), set(raceKey, fmt.Sprint(i+1)))
		r.model = r.model.apply(batches[i])
		r.current.models = append(r.current.models, r.model)
	}
	var started, returned atomic.Int64
	var readers sync.WaitGroup
	const width = 2
	faults := make(chan error, width)
	ended := make(chan struct{})
	for range width {
		readers.Go(func() { faults <- r.read(r.current.models[first:], &started, &returned, ended) })
	}
	for i, b := range a.batches {
		started.Add(1)
		r.commitOnly(batches[i], b.durability, first+i+1)
		returned.Add(1)
	}
	close(ended)
	readers.Wait()
	return errors.Join(<-faults, <-faults, r.current.await(r.current.batches()))
}

// read scans all data until the race has ended.
func (r *metaRun) read(states []model, started, returned *atomic.Int64, ended <-chan struct{}) error {
	for {
		least := returned.Load()
		found, err := readAll(r.engine)
		most := started.Load()
		if err != nil {
			return err
		}
		if _, err := checkPrefix(found, raceKey, int(least), int(most), func(n int) model { return states[n] }); err != nil {
			return fmt.Errorf("a reader: %w", err)
		}
		select {
		case <-ended:
			return nil
		default:
		}
	}
}

func (a actRace) String() string { return fmt.Sprintf("during two readers: %v", a.batches) }

// actAwait waits for all completions.
type actAwait struct{}

func (actAwait) do(r *metaRun) error { return r.current.await(r.current.batches()) }

func (actAwait) String() string { return "wait for all completions" }

// actStats checks the counters.
type actStats struct{}

func (actStats) do(r *metaRun) error {
	s := r.engine.Stats()
	switch {
	case s.Keys != -1 && s.Keys != int64(len(r.model)):
		return fmt.Errorf("%d keys counted, want %d", s.Keys, len(r.model))
	case s.Commits != uint64(r.current.batches()):
		return fmt.Errorf("%d commits counted, want %d", s.Commits, r.current.batches())
	case s.Damaged != 0:
		return fmt.Errorf("%d records are damaged", s.Damaged)
	}
	return nil
}

func (actStats) String() string { return "stats" }

// actReopen stops the engine, and starts it with other options.
type actReopen struct{ options uint64 }

func (a actReopen) do(r *metaRun) error {
	if err := r.close(); err != nil {
		return err
	}
	return r.restart(a.options, r.current.batches())
}

func (a actReopen) String() string { return fmt.Sprintf("reopen with options from seed %d", a.options) }

// actCrash cuts the power.
type actCrash struct {
	seed uint64
	keep int // percentage of unsynced data that is kept
}

func (a actCrash) do(r *metaRun) error {
	if r.disk == nil {
		return actReopen{a.seed}.do(r)
	}
	least := r.current.durable()
	disk := r.disk.PowerCut(rand.New(rand.NewPCG(a.seed, 4)), a.keep)
	if err := r.close(); err != nil { // on the old disk
		return err
	}
	r.disk = disk
	return r.restart(a.seed, least)
}

func (a actCrash) String() string {
	return fmt.Sprintf("crash, keeping %d %% of the unsynced data, and open with options from seed %d", a.keep, a.seed)
}

// actionDrawer draws random operations.
type actionDrawer struct {
	*rand.Rand
	values int // number of drawn values; makes each of them unique
}

func drawActions(rng *rand.Rand, n int) []action {
	d := &actionDrawer{Rand: rng}
	list := make([]action, 0, n)
	for range n {
		list = append(list, d.action())
	}
	return list
}

func (d *actionDrawer) action() action {
	switch n := d.IntN(100); {
	case n < 48:
		return d.commit()
	case n < 64:
		return actGet{d.key()}
	case n < 78:
		return d.scan()
	case n < 83:
		a := d.scan()
		for range 1 + d.IntN(4) {
			a.within = append(a.within, d.commit(), actGet{d.key()}, d.scan())
		}
		return a
	case n < 86:
		return actPages{d.limit()}
	case n < 88:
		var a actRace
		for range 1 + d.IntN(20) {
			a.batches = append(a.batches, d.commit())
		}
		return a
	case n < 91:
		return actAwait{}
	case n < 94:
		return actStats{}
	case n < 96:
		return actReopen{d.Uint64()}
	default:
		return actCrash{d.Uint64(), []int{0, 30, 70, 100}[d.IntN(4)]}
	}
}

// key draws from a small set of keys, so that operations use the same ones. Some are
// prefixes of others, some contain the smallest and the largest byte, and a few are
// long.
func (d *actionDrawer) key() string {
	const letters = "ab\x00\xff"
	if d.IntN(40) == 0 {
		return strings.Repeat(string(letters[d.IntN(len(letters))]), id.MaxKeyBytes)
	}
	key := make([]byte, d.IntN(5))
	for i := range key {
		key[i] = letters[d.IntN(len(letters))]
	}
	return string(key)
}

func (d *actionDrawer) bound() []byte {
	if d.IntN(4) == 0 {
		return nil
	}
	return []byte(d.key())
}

func (d *actionDrawer) limit() kvstore.Limit {
	l := everything()
	if d.IntN(2) == 0 {
		l.Keys = d.IntN(30)
	}
	if d.IntN(2) == 0 {
		l.Bytes = d.IntN(2000)
	}
	return l
}

func (d *actionDrawer) scan() actScan {
	a := actScan{from: d.bound(), to: d.bound(), limit: d.limit()}
	if d.IntN(3) == 0 {
		a.stop = 1 + d.IntN(10)
	}
	return a
}

func (d *actionDrawer) commit() actCommit {
	a := actCommit{durability: kvstore.Durability(d.IntN(2)), wait: d.IntN(3) == 0}
	n := d.IntN(6)
	if d.IntN(30) == 0 {
		n = 60
	}
	for range n {
		if key := d.key(); d.IntN(3) == 0 {
			a.batch = append(a.batch, remove(key))
		} else {
			a.batch = append(a.batch, kvstore.Write{Key: []byte(key), Value: d.value()})
		}
	}
	return a
}

// value draws a unique value. Its size is small, or near a threshold of an engine, or
// many pages.
func (d *actionDrawer) value() []byte {
	d.values++
	size := d.IntN(40)
	switch d.IntN(20) {
	case 0:
		size = 1000 + d.IntN(50)
	case 1, 2:
		size = d.IntN(10_000)
	case 3:
		if d.IntN(5) == 0 {
			size = d.IntN(200_000)
		}
	}
	text := fmt.Sprintf("%d,", d.values)
	return []byte(strings.Repeat(text, size/len(text)+1)[:size])
}

package runtime_test

import (
	"fmt"
	goruntime "runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

const (
	coldKeys       = 400
	coldPartitions = 4
	diskTime       = 4 * time.Millisecond
	// warmTime is how long a record stays in memory after it was read or written.
	warmTime = 5 * time.Second
)

// coldReads counts the records that were read while they were not in memory.
type coldReads struct {
	mu      sync.Mutex
	all     int
	inLoops map[string]int // by the functions of the machines that have read them
}

// forgetfulDisk is an engine that counts cold reads. All its reads are slow, so its node always prefetches.
type forgetfulDisk struct {
	runtime.Engine
	*coldReads
	used map[string]time.Time // guarded by mu
}

func (d forgetfulDisk) Get(key []byte) ([]byte, error) {
	time.Sleep(diskTime)
	value, err := d.Engine.Get(key)
	if err == nil {
		d.read(key)
	}
	return value, err
}

func (d forgetfulDisk) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	time.Sleep(diskTime)
	return d.Engine.Scan(from, to, limit, func(key, value []byte) bool {
		d.read(key)
		return f(key, value)
	})
}

func (d forgetfulDisk) Commit(batch []kvstore.Write, durability kvstore.Durability, done func(error)) {
	d.mu.Lock()
	for _, w := range batch {
		d.used[string(w.Key)] = time.Now()
	}
	d.mu.Unlock()
	d.Engine.Commit(batch, durability, done)
}

func (d forgetfulDisk) read(key []byte) {
	_, _, _, named, _ := kvstore.ParseDueKey(key)
	if !kvstore.IsDataKey(key) && !kvstore.IsHintKey(key) && !kvstore.IsGuardedKey(key) && len(named) == 0 {
		return // a start reads a few records about each partition
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.used[string(key)]) > warmTime {
		d.all++
		if step, inLoop := callingStep(); inLoop {
			d.inLoops[step]++
		}
	}
	d.used[string(key)] = time.Now()
}

// callingStep returns the functions of machines on the caller's stack, and whether a loop has called them.
func callingStep() (step string, inLoop bool) {
	var callers [64]uintptr
	for _, pc := range callers[:goruntime.Callers(0, callers[:])] {
		name := goruntime.FuncForPC(pc - 1).Name()
		inLoop = inLoop || strings.HasSuffix(name, "(*loop).drain")
		if _, function, ok := strings.Cut(name, "/machine/"); ok {
			step += " " + function
		}
	}
	return step, inLoop
}

// coldCluster has three nodes with forgetful disks, and keys of one kind.
type coldCluster struct {
	t       *testing.T
	guarded bool
	network *testNetwork
	members []*member
	reads   coldReads

	instance uint64 // of the third node's disk
}

func newColdCluster(t *testing.T, guarded bool, hintBytes uint64) *coldCluster {
	c := &coldCluster{t: t, guarded: guarded, network: newNetwork(), reads: coldReads{inLoops: map[string]int{}}, instance: 3}
	c.members = members(t, c.network, func(o *runtime.Options) {
		o.Engine = forgetfulDisk{o.Engine, &c.reads, map[string]time.Time{}}
		o.Node.Shards, o.Node.Partitions = 1, coldPartitions
		o.Node.TombstoneInterval, o.Node.AntiEntropyInterval = time.Minute, time.Minute
		o.Node.MaxHintBytes = hintBytes
		o.Node.RecordCacheBytes = 8 << 10
		if o.Node.Self == name(2) {
			o.Node.Instance = c.instance
		}
	})
	c.write(0)
	time.Sleep(2 * warmTime)
	return c
}

func (c *coldCluster) do(q *clientop.Request) {
	c.t.Helper()
	r := c.members[0].Do(c.t.Context(), q, 30*time.Second)
	if r.Code != contract.CodeOK {
		c.t.Fatalf("%v ends with %v", q.Op, r.Code)
	}
}

// write overwrites all keys. A TTL of 0 means none.
func (c *coldCluster) write(ttl time.Duration) {
	value, expires := make([]byte, 1000), int64(0)
	if c.guarded {
		value = make([]byte, 8000) // so that the shards cannot keep most of them as recent writes
	}
	if ttl > 0 {
		expires = time.Now().Add(ttl).UnixNano()
	}
	for i := range coldKeys {
		q := &clientop.Request{Op: clientop.OpPut, Value: value, Options: clientop.Options{Overwrite: true, Expires: expires}}
		if c.guarded {
			write := clientop.GuardedWrite{Value: clientop.GuardedValue{Type: types.Value, Data: value, Expires: expires, TTL: ttl}}
			q = &clientop.Request{Op: clientop.OpGuardedWrite, Guarded: &clientop.Guarded{Database: 1, Write: write}}
		}
		q.Key = kvstore.NewKey(fmt.Sprint(i))
		c.do(q)
	}
}

func (c *coldCluster) get(i int) {
	q := &clientop.Request{Op: clientop.OpGet, Key: kvstore.NewKey(fmt.Sprint(i))}
	if c.guarded {
		q.Op, q.Guarded = clientop.OpGuardedGet, &clientop.Guarded{Database: 1}
	}
	c.do(q)
}

// getAll sends more gets at once than a node prefetches.
func (c *coldCluster) getAll() {
	var all sync.WaitGroup
	for i := range coldKeys {
		all.Go(func() { c.get(i) })
	}
	all.Wait()
}

// list reads all values, as a backup does.
func (c *coldCluster) list() {
	for p := range ring.Partition(coldPartitions) {
		q := &clientop.Request{Op: clientop.OpList, Range: new(clientop.Range), List: &clientop.ListOptions{Data: true}}
		q.Range.First, q.Range.Last = c.members[0].Status().Layouts.Reading().Range(p)
		if c.guarded {
			q.Op, q.Guarded = clientop.OpGuardedList, &clientop.Guarded{Database: 1}
		}
		c.do(q)
	}
}

// restore writes slices of new keys between the others, as an import does.
func (c *coldCluster) restore() {
	var all [coldPartitions][]clientop.RestoredKey
	for i := range coldKeys {
		key := kvstore.NewKey(fmt.Sprint("new", i))
		p := c.members[0].Status().Layouts.Reading().At(key.Position())
		all[p] = append(all[p], clientop.RestoredKey{Key: key, Writes: []version.Write{{ID: version.WriteID{1}, Data: []byte("v")}}})
	}
	for _, slice := range all {
		slices.SortFunc(slice, func(a, b clientop.RestoredKey) int { return a.Key.Compare(b.Key) })
		c.do(&clientop.Request{Op: clientop.OpRestoreSlice, Key: slice[0].Key, Slice: slice})
	}
}

// restartThird stops the third node, calls meanwhile, and lets the node catch up.
func (c *coldCluster) restartThird(meanwhile func()) {
	if err := c.members[2].Stop(); err != nil {
		c.t.Fatal(err)
	}
	time.Sleep(30 * time.Second)
	meanwhile()
	time.Sleep(2 * warmTime)
	c.members[2].start(c.t, c.network, 2)
	time.Sleep(2 * time.Minute)
}

func (c *coldCluster) missWrites() { c.restartThird(func() { c.write(0) }) }

func (c *coldCluster) refill() {
	c.restartThird(func() { c.members[2].store, c.instance = memory.New(), 30 })
	if keys := c.storedAtThird(); keys != coldKeys {
		c.t.Errorf("the new disk has %d keys of %d", keys, coldKeys)
	}
}

func (c *coldCluster) expire() {
	c.write(time.Minute)
	time.Sleep(id.MinTombstoneTTL + 5*time.Minute)
	if keys := c.storedAtThird(); keys > 0 {
		c.t.Errorf("%d expired keys are not removed", keys)
	}
}

func (c *coldCluster) storedAtThird() (keys int) {
	_, _ = c.members[2].store.Scan(nil, nil, kvstore.Limit{Keys: 1 << 20, Bytes: 1 << 30}, func(key, _ []byte) bool {
		if kvstore.IsDataKey(key) || kvstore.IsGuardedKey(key) {
			keys++
		}
		return true
	})
	return keys
}

// In each event, event loops read less than 1 % of the records that come from the disk.
func TestLoopsReadNoColdData(t *testing.T) {
	long.Only(t)
	overwrite := func(c *coldCluster) { c.write(0) }
	for name, event := range map[string]struct {
		happen    func(*coldCluster)
		hintBytes uint64
	}{
		"gets":               {happen: (*coldCluster).getAll},
		"overwrites":         {happen: overwrite},
		"lists":              {happen: (*coldCluster).list},
		"import":             {happen: (*coldCluster).restore},
		"hints":              {happen: (*coldCluster).missWrites, hintBytes: 1 << 20},
		"anti-entropy":       {happen: (*coldCluster).missWrites},
		"refill":             {happen: (*coldCluster).refill},
		"expiry and removal": {happen: (*coldCluster).expire},
		"guarded gets":       {happen: (*coldCluster).getAll},
		"guarded overwrites": {happen: overwrite},
		"guarded lists":      {happen: (*coldCluster).list},
		"guarded catch-up":   {happen: (*coldCluster).missWrites},
		"guarded refill":     {happen: (*coldCluster).refill},
		"guarded expiry":     {happen: (*coldCluster).expire},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newColdCluster(t, strings.HasPrefix(name, "guarded"), event.hintBytes)
				c.reads.take()
				event.happen(c)
				if all, inLoops, steps := c.reads.take(); all < coldKeys/10 || inLoops*100 >= all {
					t.Errorf("loops have read %d of %d cold records:%s", inLoops, all, steps)
				}
			})
		})
	}
}

// take returns the counts and resets them.
func (r *coldReads) take() (all, inLoops int, steps string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for step, n := range r.inLoops {
		inLoops += n
		steps += fmt.Sprintf("\n%d in%s", n, step)
	}
	all, r.all = r.all, 0
	clear(r.inLoops)
	return all, inLoops, steps
}

func TestGetReadsItsCopiesAtTheSameTime(t *testing.T) {
	long.Only(t)
	for _, guarded := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newColdCluster(t, guarded, 0)
			var times []time.Duration
			for i := range 21 {
				began := time.Now()
				c.get(i)
				times = append(times, time.Since(began))
			}
			slices.Sort(times)
			if median := times[len(times)/2]; median != diskTime {
				t.Errorf("guarded %v: a get takes %v, and one read %v", guarded, median, diskTime)
			}
		})
	}
}

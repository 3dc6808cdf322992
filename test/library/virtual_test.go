//go:build long || race || simbugs

package library

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/memconn"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// These are the tests of tier 2 (contributing/testing.md). Whole nodes, as users embed them, run in virtual
// time, with networks and disks in memory. Clients use a few keys and record their operations and the
// results. At the end, the checks of package audit compare them with the promises of the database.
//
// The tests always use pebble, because most other engines cannot store data on the disks in memory.

const (
	virtualKeys    = 16
	virtualClients = 4
	virtualQuorum  = 2 // R and W of three replicas

	// syncTime is the virtual time that a disk needs to sync the log of the engine. It is long
	// enough for messages to arrive before. Nothing else needs time on the disk, and the sync only
	// while the node serves, because the engine then holds no lock.
	syncTime = 5 * time.Millisecond
)

// lab is a cluster of machines in memory.
type lab struct {
	t     *testing.T
	net   *memconn.Network
	hosts []*host
	rng   *rand.Rand // for faults

	mu  sync.Mutex
	log *audit.Log
}

// host is a machine with its disk, and the node on it.
type host struct {
	name   string
	config *dynamo.Config
	disk   *faultfs.Disk
	// syncs receives a value when the disk begins a sync, if awaitSync waits for it.
	syncs chan struct{}
	left  atomic.Uint64 // free space of the disk, in MiB of 1 GiB; 0 means unknown
	slow  *atomic.Bool  // whether syncs need syncTime
	node  *dynamo.Node  // nil without power; lab.mu guards it while clients work
	life  int           // number of power cuts; guarded by lab.mu
	ended chan struct{} // closed when the node before the last power cut has stopped

	hung atomic.Pointer[chan struct{}] // syncs wait until it is closed; nil: they do not
	worn atomic.Int64                  // nanoseconds that a sync needs beyond syncTime
}

// inLab runs a test with a cluster on machines in memory, in virtual time. change may be nil.
func inLab(t *testing.T, machines int, seed uint64, change func(*dynamo.Config), test func(t *testing.T, l *lab)) {
	t.Helper()
	testnode.Run(t, func(t *testing.T) {
		l := &lab{t: t, net: testnode.Network(t), rng: rand.New(rand.NewPCG(seed, 0)), log: audit.NewLog(3, seed)}
		for i := range machines {
			c := dynamo.DefaultConfig()
			c.Partitions = 32
			c.Shards = 4
			c.AntiEntropyInterval = 5 * time.Second
			if i > 0 {
				c.Seeds = []string{"n1:7171"}
			}
			if change != nil {
				change(c)
			}
			l.add(c)
		}
		for _, h := range l.hosts {
			testnode.AwaitReady(t, h.node)
		}
		l.await("all to be members", func() bool {
			for _, h := range l.hosts {
				if s := h.node.Status(); len(s.Members) != machines || !s.Layout.Stable {
					return false
				}
			}
			return true
		})
		test(t, l)
		for _, h := range l.hosts {
			if h.node != nil {
				l.stop(h.node, h.slow)
			}
		}
	})
}

// add adds a machine, and starts a node on it.
func (l *lab) add(c *dynamo.Config) {
	l.t.Helper()
	i := len(l.hosts)
	l.hosts = append(l.hosts, &host{name: fmt.Sprint("n", i+1), config: c, disk: faultfs.NewDisk(), syncs: make(chan struct{})})
	l.start(i)
}

// start starts a node on machine i.
func (l *lab) start(i int) {
	l.t.Helper()
	h := l.hosts[i]
	slow, config := new(atomic.Bool), *h.config
	config.Insecure = config.Insecure || config.SecretFile == ""           // the hosts of the network in memory are not loopback
	config.StoragePath = cmp.Or(config.StoragePath, "dynamo-data/"+h.name) // on the disk in memory
	n, err := testnode.New(l.t, h.name, h.name+":7171", &config)
	if err != nil {
		l.t.Fatal(err)
	}
	o := testaccess.Options(n)
	o.Storage.FS = limitedFS{h.slowed(h.disk.FS(), slow), &h.left}
	if err := testaccess.Reconfigure(n, o); err != nil {
		l.t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		l.t.Fatal(err)
	}
	slow.Store(true)
	l.mu.Lock()
	defer l.mu.Unlock()
	h.node, h.slow = n, slow
}

// end stops a node after it has made its disk fast.
func end(n *dynamo.Node, slow *atomic.Bool) error {
	slow.Store(false)
	time.Sleep(syncTime) // until the last sync has ended
	return n.Stop()
}

func (l *lab) stop(n *dynamo.Node, slow *atomic.Bool) {
	l.t.Helper()
	if err := end(n, slow); err != nil {
		l.t.Fatal(err)
	}
}

// limitedFS is a file system that reports the free space that a test has set.
type limitedFS struct {
	vfs.FS
	left *atomic.Uint64
}

// GetDiskUsage implements vfs.FS.
func (g limitedFS) GetDiskUsage(string) (usage pebblevfs.DiskUsage, err error) {
	left := g.left.Load()
	if left == 0 {
		return usage, pebblevfs.ErrUnsupported
	}
	usage.TotalBytes, usage.AvailBytes = 1<<30, left<<20
	return usage, nil
}

// slowLogBytes is the size up to which a log of pebble itself is slow. Pebble closes a log when its memtable is full, above 256 KiB.
// Other commits then wait for the last sync at a mutex, and virtual time does not pass while a goroutine waits so.
const slowLogBytes = 64 << 10

// slowed returns a file system that needs syncTime to sync a log while slow is true.
func (h *host) slowed(fs vfs.FS, slow *atomic.Bool) vfs.FS {
	return faultfs.Watch(fs, func(op faultfs.Op) error {
		if hung := h.hung.Load(); hung != nil && faultfs.Syncs(op) {
			<-*hung
		}
		if !slow.Load() || !faultfs.Syncs(op) {
			return nil
		}
		if smallLog := strings.HasSuffix(op.Path, ".log") && small(fs, op.Path); !smallLog && !strings.HasSuffix(op.Path, ".wal") {
			return nil
		}
		select {
		case h.syncs <- struct{}{}:
		default:
		}
		time.Sleep(syncTime + time.Duration(h.worn.Load()))
		return nil
	})
}

// small returns whether a file exists and has at most slowLogBytes.
func small(fs vfs.FS, path string) bool {
	info, err := fs.Stat(path)
	return err == nil && info.Size() <= slowLogBytes
}

// awaitSync waits until the disk of machine i is in the middle of a sync, which is a bad moment for a
// power cut.
func (l *lab) awaitSync(i int) {
	select {
	case <-l.hosts[i].syncs:
		l.pass(time.Duration(l.rng.Int64N(int64(syncTime))))
	case <-time.After(5 * time.Second):
		l.t.Logf("%s has nothing to sync", l.hosts[i].name)
	}
}

// powerOff cuts the power of machine i. Data that was not synced may be lost. The old node still
// runs for a moment, but nothing sees its disk or its messages any more.
func (l *lab) powerOff(i int) {
	l.t.Helper()
	h := l.hosts[i]
	l.mu.Lock()
	gone, slow := h.node, h.slow
	h.node = nil
	h.life++ // clients ignore answers of the old node
	l.mu.Unlock()
	l.net.PowerOff(h.name)
	h.disk = h.disk.PowerCut(l.rng, []int{0, 0, 50, 100}[l.rng.IntN(4)])
	ended := make(chan struct{})
	h.ended = ended
	go func() {
		defer close(ended)
		_ = end(gone, slow) // its errors do not matter
	}()
}

// restart stops the node of machine i cleanly and starts it again.
func (l *lab) restart(i int) {
	l.t.Helper()
	h := l.hosts[i]
	l.mu.Lock()
	gone := h.node
	h.node = nil
	l.mu.Unlock()
	l.stop(gone, h.slow)
	l.start(i)
}

// powerOn starts machine i after a power cut.
func (l *lab) powerOn(i int) {
	l.t.Helper()
	<-l.hosts[i].ended
	l.net.PowerOn(l.hosts[i].name)
	l.start(i)
}

// pass waits for a virtual duration.
func (l *lab) pass(d time.Duration) { time.Sleep(d) }

// await waits until ok returns true, for some minutes of virtual time.
func (l *lab) await(what string, ok func() bool) {
	l.t.Helper()
	const limit = 5 * time.Minute
	began := time.Now()
	for !ok() {
		if time.Since(began) > limit {
			l.t.Fatalf("still waiting for %s after %v", what, limit)
		}
		l.pass(100 * time.Millisecond)
	}
}

// names returns the names of machines.
func (l *lab) names(machines ...int) (out []string) {
	for _, i := range machines {
		out = append(out, l.hosts[i].name)
	}
	return out
}

// split partitions the network between some machines and the others.
func (l *lab) split(side ...int) {
	in := make(map[int]bool)
	for _, i := range side {
		in[i] = true
	}
	var others []int
	for i := range l.hosts {
		if !in[i] {
			others = append(others, i)
		}
	}
	l.net.Split(l.names(side...), l.names(others...))
}

// statusAt returns the status of node j as node i sees it: alive, suspected or dead.
func (l *lab) statusAt(i, j int) string {
	for _, m := range l.hosts[i].node.Status().Members {
		if m.ID == l.hosts[j].name {
			return m.Status
		}
	}
	return ""
}

// user is a client that records its operations.
type user struct {
	l    *lab
	rng  *rand.Rand
	last map[string]*audit.Op // by key, the operation that returned the latest context
}

func (l *lab) user(i int) *user {
	return &user{l: l, rng: rand.New(rand.NewPCG(l.rng.Uint64(), uint64(i))), last: make(map[string]*audit.Op)}
}

// work starts clients that use any node with power. The returned function stops them.
func (l *lab) work() (stop func()) {
	end := make(chan struct{})
	var running sync.WaitGroup
	for i := range virtualClients {
		u := l.user(i)
		running.Go(func() {
			for {
				select {
				case <-end:
					return
				case <-time.After(time.Duration(u.rng.IntN(250)) * time.Millisecond):
					u.act()
				}
			}
		})
	}
	return func() {
		close(end)
		running.Wait()
	}
}

// act executes a random operation through a random node.
func (u *user) act() {
	key := fmt.Sprint("key-", u.rng.IntN(virtualKeys))
	u.l.mu.Lock()
	o := u.l.log.RandomOp(u.rng, key, u.last[key], virtualQuorum)
	u.l.mu.Unlock()
	_ = u.execute(o, u.rng.IntN(len(u.l.hosts)))
}

// put executes and records a put through node i.
func (u *user) put(i int, key string, strict bool) error {
	u.l.mu.Lock()
	o := u.l.log.Put(key, nil, virtualQuorum, strict, 100)
	u.l.mu.Unlock()
	return u.execute(o, i)
}

// read executes and records a read through node i.
func (u *user) read(i int, key string, strict bool) error {
	u.l.mu.Lock()
	o := u.l.log.Read(key, virtualQuorum, strict)
	u.l.mu.Unlock()
	return u.execute(o, i)
}

var errNoPower = errors.New("the machine has no power, or has lost it during the request")

// execute executes an operation through node i and records the result. If the machine loses its power
// meanwhile, the client gets no answer.
func (u *user) execute(o *audit.Op, i int) error {
	l, h := u.l, u.l.hosts[i]
	l.mu.Lock()
	node, life := h.node, h.life
	l.mu.Unlock()
	var values [][]byte
	var c *dynamo.Context
	err := errNoPower
	if node != nil {
		values, c, err = send(l.t, node, o)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var e *dynamo.Error
	switch {
	case node == nil:
		l.log.Failed(o, audit.NotWritten) // it was not sent
		return err
	case h.life != life:
		l.log.Failed(o, audit.Unknown)
		return errNoPower
	case errors.As(err, &e) && e.Outcome == dynamo.NotWritten:
		l.log.Failed(o, audit.NotWritten)
		return err
	case err != nil:
		l.log.Failed(o, audit.Unknown)
		return err
	}
	clock := version.Clock{}
	if c != nil {
		clock = calls.UnwrapContext(c).Clock
	}
	if o.Write {
		l.log.WriteDone(o, clock)
	} else {
		l.log.ReadDone(o, values, clock)
	}
	u.last[o.Key] = o
	return nil
}

// send executes an operation. A read that finds nothing is a success.
func send(t *testing.T, n *dynamo.Node, o *audit.Op) (values [][]byte, c *dynamo.Context, err error) {
	options := []dynamo.Option{dynamo.Sloppy(), dynamo.WithTimeout(time.Second)}
	if o.Strict {
		options[0] = dynamo.Strict()
	}
	if !o.Write {
		r, err := n.Get(t.Context(), o.Key, append(options, dynamo.WithR(o.Quorum))...)
		if err != nil && !errors.Is(err, dynamo.ErrKeyNotFound) {
			return nil, nil, err
		}
		for _, v := range r.Values {
			values = append(values, v.Data)
		}
		return values, r.Context, nil
	}
	if clock, ok := o.SentContext(); ok && !clock.IsEmpty() {
		c = calls.WrapContext(version.NewContext([]byte(o.Key), clock))
	}
	options = append(options, dynamo.WithW(o.Quorum), dynamo.WithIdempotencyKey(o.ID.String()))
	if !o.Delete {
		c, err = n.Put(t.Context(), o.Key, o.Value, c, options...)
		return nil, c, err
	}
	c, err = n.Delete(t.Context(), o.Key, c, options...)
	return nil, c, err
}

// copies returns the replicas of a key at all nodes, without hints.
func (l *lab) copies(key string) (out []audit.Replica) {
	for _, h := range l.hosts {
		q := &clientop.Request{Op: clientop.OpInspect, Key: kvstore.NewKey(key)}
		r := testaccess.Service(h.node).Parts().Runtime.Do(l.t.Context(), q, 10*time.Second)
		if r.Code != contract.CodeOK && r.Code != contract.CodeNotFound {
			l.t.Fatalf("read the replica of %s at %s: %v", key, h.name, r.Code)
		}
		out = append(out, audit.Replica{Node: h.name, Set: r.Set})
	}
	return out
}

// rests reports whether all nodes serve and consider all others alive, and there are no hints.
func (l *lab) rests() bool {
	for i, h := range l.hosts {
		s := h.node.Status()
		if !s.Serving || !s.Layout.Stable || len(s.Hints.Pending) > 0 || len(s.Members) != len(l.hosts) {
			return false
		}
		for j := range l.hosts {
			if l.statusAt(i, j) != "alive" {
				return false
			}
		}
	}
	return true
}

// check waits until the cluster rests, and reports each promise that it has broken.
func (l *lab) check() {
	l.t.Helper()
	logged := make(map[string]bool)
	for _, p := range l.problems() {
		l.t.Errorf("%s, of %s: %s", p.Promise, p.Key, p.Detail)
		if !logged[p.Key] {
			logged[p.Key] = true
			l.t.Logf("the operations on %s:\n%s", p.Key, l.log.History(p.Key))
		}
	}
	tally := l.log.Tally()
	l.t.Logf("%+v", tally)
	if missing := tally.Missing(); missing != "" {
		l.t.Errorf("there were too few operations: %s", missing)
	}
}

// problems waits until the cluster rests and all replicas of each key are equal, without reads that
// could repair them. It returns the promises that the cluster has broken.
func (l *lab) problems() []audit.Problem {
	l.t.Helper()
	l.await("the cluster to rest", l.rests)
	copies := make(map[string][]audit.Replica)
	for _, key := range l.log.Keys() {
		l.await("equal copies of "+key, func() bool {
			copies[key] = l.copies(key)
			return audit.Converged(copies[key], 3)
		})
	}
	return l.log.Check(func(key string) []audit.Replica { return copies[key] })
}

// patience limits all waiting in tests. It is much longer than necessary, because a machine can be
// slow or suspended.
const patience = 2 * time.Minute

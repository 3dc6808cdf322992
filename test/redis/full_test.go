package redis

import (
	"cmp"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

const (
	ordinaryDatabase, guardedDatabase = 100, 0

	largeValueBytes = 256 << 10
	// tinyValues is the number of values of one byte. They fill the memory engine. On a disk, large values take the rest, or the test
	// would run for hours. Every other key has a long name, because a tombstone stores the name twice.
	tinyValues, longKeyBytes = 24_000, 1000

	fullConnections = 24
	// spaceTimeout is longer than the tombstones of guarded keys stay, twice.
	spaceTimeout = 8 * time.Minute
)

// TestFullNodes fills three nodes of each engine until they refuse writes, and frees the space in several ways.
func TestFullNodes(t *testing.T) {
	// The smallest disk that the manual allows is full when a quarter is left. Two engines get that threshold on a disk that fills sooner.
	fullAt := func(size string) []string {
		return []string{"--room-full-bytes", size, "--room-full-share", "0.6", "--room-low-share", "0.7"}
	}
	for engine, setup := range map[string]struct {
		diskBytes int
		settings  []string
	}{
		"memory": {0, []string{"--max-memory-bytes", "24MiB"}},
		"pebble": {640 << 20, fullAt("320MiB")},
		"lss":    {480 << 20, nil},
		"bolt":   {320 << 20, nil},
		"badger": {1536 << 20, fullAt("800MiB")},
	} {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			nodes := startOnSmallDisks(t, setup.diskBytes, append(setup.settings, "--engine", engine)...)
			c := &fullCluster{t: t, nodes: nodes, keys: map[int][]string{}}
			c.running = c.nodes

			c.do("fill with tiny values", func() { c.fill(true, guardedDatabase, guardedDatabase, guardedDatabase, ordinaryDatabase) })
			c.do("change TTLs", c.changeTTLs)
			// With the memory engine, the node may be full before it has copied all keys. It finishes after the flush.
			c.do("restart a node", func() { must(t, c.nodes[1].Stop(t.Context())); restart(t, c.nodes[1]) })
			c.do("flush and delete", c.flushAndDelete)
			c.do("await the node's vote", func() { c.awaitVote(c.nodes[1]) })
			c.do("write again", c.awaitWrites)
			if engine == "memory" { // they fill it, and would stay while a node is down
				c.do("remove the tombstones", c.awaitPlenty)
			}

			c.do("fill with large values", func() { c.fill(false, guardedDatabase, ordinaryDatabase) })
			c.do("kill a node", c.killLast)
			c.do("flush and delete", c.flushAndDelete)
			c.do("write again", c.awaitWrites)
			c.do("start the node", c.startLast)
			c.do("write again", c.awaitWrites)

			c.do("fill a cache", func() { c.fill(true, cacheDatabase) })
			c.do("restart with a limit", c.restartWithLimit)
			c.do("write again", c.awaitWrites)
			c.do("keep the limit", func() { awaitCaches(t, c.nodes) })
		})
	}
}

// fullCluster is a cluster that a test fills.
type fullCluster struct {
	t              *testing.T
	nodes, running procs.Cluster
	written        atomic.Int64

	mu   sync.Mutex
	keys map[int][]string // that may exist, by database
}

// do runs a step. No node may stop meanwhile.
func (c *fullCluster) do(name string, step func()) {
	began := time.Now()
	defer func() { // also if the step has ended the test
		var spaces []string
		for _, n := range c.running {
			if err := n.Process().Err(); err != nil {
				c.t.Fatalf("%s: %v", name, err)
			}
			st, _ := n.Status(c.t.Context())
			spaces = append(spaces, fmt.Sprintf("%s %d MiB", st.Room.State, st.Room.Free>>20))
		}
		c.t.Logf("%-22s %3.0f s, %d writes so far, %q", name, time.Since(began).Seconds(), c.written.Load(), spaces)
	}()
	if step(); c.t.Failed() {
		c.t.FailNow()
	}
}

// inParallel repeats a step on many connections to each database, until it returns false.
func (c *fullCluster) inParallel(databases []int, step func(db *redis.Client) bool) {
	var clients sync.WaitGroup
	for i := range fullConnections {
		node := c.running[i/len(databases)%len(c.running)]
		db := redis.NewClient(&redis.Options{Addr: node.Addr, DB: databases[i%len(databases)], ReadTimeout: time.Minute, MaxRetries: -1})
		clients.Go(func() {
			defer func() { _ = db.Close() }()
			for more := true; more && !c.t.Failed(); {
				more = step(db)
			}
		})
	}
	clients.Wait()
}

// set writes a new key, and reports whether there was space for it.
func (c *fullCluster) set(db *redis.Client, valueBytes int) bool {
	n := c.written.Add(1)
	key, value := fmt.Sprint(n, "-", randomText(int(n%2)*longKeyBytes)), randomText(valueBytes)
	c.mu.Lock()
	c.keys[db.Options().DB] = append(c.keys[db.Options().DB], key)
	c.mu.Unlock()
	return c.hadSpace(db.Set(c.t.Context(), key, value, 0).Err())
}

// randomText returns bytes that cannot be compressed.
func randomText(size int) string {
	b := make([]byte, size)
	_, _ = cryptorand.Read(b)
	return string(b)
}

// hadSpace reports whether a request was not refused for lack of space. It allows the errors of an overloaded machine.
func (c *fullCluster) hadSpace(err error) bool {
	is := func(prefix string) bool { return redis.HasErrorPrefix(err, prefix) }
	refused := is("OOM") || is("storage_full")
	if err != nil && !refused && !is("TRYAGAIN") && !is("LOADING") && !is("timeout") && !is("quorum") && !is("no_majority") && !is("CLUSTERDOWN") {
		c.t.Error(err)
	}
	return !refused
}

// fill writes until the status says that the cluster is full.
func (c *fullCluster) fill(tiny bool, databases ...int) {
	if end := c.written.Load() + tinyValues; tiny {
		c.inParallel(databases, func(db *redis.Client) bool { return c.written.Load() < end && c.set(db, 1) })
	}
	eventually.SucceedsWithin(c.t, spaceTimeout, time.Second, "the status says that writes are refused", func() error {
		// An engine may free some space after each refusal, for example by removing its logs.
		c.inParallel(databases, func(db *redis.Client) bool { return c.set(db, largeValueBytes) })
		for _, n := range c.running {
			if st, err := n.Status(c.t.Context()); !c.t.Failed() && (err != nil || st.Availability.Available) {
				return cmp.Or(err, fmt.Errorf("%s says %q, and has %+v", n.ID, st.Availability.Summary, st.Room))
			}
		}
		return nil
	})
}

// eachKey sends a request for each key of a database, and returns the keys whose requests have failed.
func (c *fullCluster) eachKey(database int, request func(db *redis.Client, key string) error) (failed []string) {
	keys := c.keys[database]
	var next atomic.Int64
	c.inParallel([]int{database}, func(db *redis.Client) bool {
		i := int(next.Add(1) - 1)
		if i >= len(keys) {
			return false
		}
		if err := request(db, keys[i]); !c.hadSpace(err) || err != nil {
			c.mu.Lock()
			defer c.mu.Unlock()
			failed = append(failed, keys[i])
		}
		return true
	})
	return failed
}

// changeTTLs gives each key a TTL. A full node may refuse that.
func (c *fullCluster) changeTTLs() {
	for _, database := range []int{guardedDatabase, ordinaryDatabase} {
		c.eachKey(database, func(db *redis.Client, key string) error { return db.Expire(c.t.Context(), key, time.Hour).Err() })
	}
}

// flushAndDelete removes all keys.
func (c *fullCluster) flushAndDelete() {
	db := redis.NewClient(&redis.Options{Addr: c.running[0].Addr, DB: guardedDatabase, ReadTimeout: spaceTimeout, MaxRetries: -1})
	defer func() { _ = db.Close() }()
	err := db.FlushDB(c.t.Context()).Err()
	for try := 0; try < 3 && isFlushOverloaded(err); try++ {
		err = db.FlushDB(c.t.Context()).Err()
	}
	must(c.t, err)
	if keys, _, err := db.Scan(c.t.Context(), 0, "", 1000).Result(); err != nil || len(keys) > 0 {
		c.t.Errorf("after the flush, SCAN returns %d keys and %v", len(keys), err)
	}
	delete(c.keys, guardedDatabase)
	eventually.SucceedsWithin(c.t, spaceTimeout, time.Second, "the ordinary keys are deleted", func() error {
		left := c.eachKey(ordinaryDatabase, func(db *redis.Client, key string) error { return db.Del(c.t.Context(), key).Err() })
		if c.keys[ordinaryDatabase] = left; len(left) > 0 {
			return fmt.Errorf("%d are left", len(left))
		}
		return nil
	})
}

// isFlushOverloaded reports whether FLUSHDB has an error of an overloaded machine. While one node is down, the majority is
// missing as soon as the other peer does not answer for a second.
func isFlushOverloaded(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "(timeout)") || strings.Contains(err.Error(), "(no majority)"))
}

// awaitWrites waits until no node is full, and each one accepts large values in each kind of database.
func (c *fullCluster) awaitWrites() {
	for _, n := range c.running {
		clients := []*redis.Client{connectOnce(c.t, n.Addr, ordinaryDatabase), connectOnce(c.t, n.Addr, guardedDatabase), connectOnce(c.t, n.Addr, cacheDatabase)}
		eventually.SucceedsWithin(c.t, spaceTimeout, time.Second, n.ID+" accepts writes", func() (err error) {
			if st, err := n.Status(c.t.Context()); err != nil || !st.Availability.Available || st.Room.State == "full" {
				return cmp.Or(err, fmt.Errorf("it says %q, and has %+v", st.Availability.Summary, st.Room))
			}
			for _, db := range clients {
				err = errors.Join(err, db.Set(c.t.Context(), "probe", make([]byte, largeValueBytes), 0).Err())
			}
			return err
		})
	}
}

func (c *fullCluster) awaitPlenty() {
	for _, n := range c.running {
		eventually.SucceedsWithin(c.t, spaceTimeout, time.Second, n.ID+" has plenty of space", func() error {
			st, err := n.Status(c.t.Context())
			if err == nil && st.Room.State != "plenty" {
				return fmt.Errorf("it has %+v", st.Room)
			}
			return err
		})
	}
}

func (c *fullCluster) killLast() {
	c.running = c.nodes[:len(c.nodes)-1]
	must(c.t, c.nodes[len(c.running)].Kill())
}

func (c *fullCluster) startLast() {
	c.start(c.nodes[len(c.running)])
	c.running = c.nodes
}

func (c *fullCluster) start(n *procs.Node) {
	restart(c.t, n)
	c.awaitVote(n)
}

// awaitVote waits until a node votes on guarded keys. With the memory engine it must copy them first.
func (c *fullCluster) awaitVote(n *procs.Node) {
	for _, asked := range c.nodes {
		eventually.SucceedsWithin(c.t, spaceTimeout, time.Second/4, asked.ID+" counts on "+n.ID, func() error {
			st, err := asked.Status(c.t.Context())
			if err == nil && (st.Guarded == nil || st.Guarded.Changing) {
				return fmt.Errorf("its guarded keys are %+v", st.Guarded)
			}
			return err
		})
	}
}

// restartWithLimit does what the runbook says for a cache that has filled the disks.
func (c *fullCluster) restartWithLimit() {
	for _, n := range c.nodes {
		n.Args = slices.Concat(n.Args, []string{"--cache-limit", fmt.Sprint(cacheDatabase, "=4MiB"), "--join", strings.Join(c.nodes.Addrs(), ",")})
		must(c.t, n.Stop(c.t.Context()))
		c.start(n)
	}
}

package guarded

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// itemBytes is the size of a key that putItem writes.
const itemBytes = 10

func (c *cluster) item(i int) *cluster { return c.at(fmt.Sprintf("%05d", i)) }

func (c *cluster) putItem(i int) {
	c.await(c.item(i).write("a", clientop.GuardedWrite{Value: value("value")}))
	c.run("abc", time.Millisecond)
}

func (c *cluster) putItems(n int) {
	for i := range n {
		c.putItem(i)
	}
}

// wantItems checks the size of the cache at node a, and the number of its entries.
func (c *cluster) wantItems(n uint64) {
	c.t.Helper()
	entries := uint64(0)
	from, to := kvstore.CacheEntryRange(0, 0, kvstore.MaxDatabase)
	_, err := c.nodes["a"].store.Scan(from, to, kvstore.Limit{Keys: 1 << 20, Bytes: 1 << 30}, func(key, value []byte) bool {
		entries++
		return CheckCacheIndex(key, value) == nil
	})
	if u := c.usage("a"); u.Keys != n || u.Bytes != n*itemBytes || entries != n || err != nil {
		c.t.Fatalf("the cache has %+v and %d entries (error %v); want %d keys", u, entries, err, n)
	}
}

func TestHitRateIsCloseToExactLRU(t *testing.T) {
	long.Only(t)
	const capacity, reads = 300, 10_000
	c := newCache(t)
	for _, name := range each("abc") {
		c.setTarget(name, capacity*itemBytes, 0)
	}
	zipf := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.01, 1, 10*capacity)
	var exact []int // the most recently used key is last
	hits, exactHits := 0, 0
	for range reads {
		key := int(zipf.Uint64())
		if i := slices.Index(exact, key); i >= 0 {
			exactHits++
			exact = slices.Delete(exact, i, i+1)
		}
		exact = append(exact[max(0, len(exact)+1-capacity):], key)
		if c.item(key).read("abc") == missing {
			c.putItem(key)
		} else {
			hits++
		}
	}
	if keys := c.usage("a").Keys; hits < exactHits-reads/100 || keys > capacity {
		t.Errorf("%d hits with %d keys; exact LRU has %d with %d", hits, keys, exactHits, capacity)
	}
}

func TestEvictionOrder(t *testing.T) {
	c := newCache(t)
	c.putItems(3)
	expiring := value("value")
	expiring.TTL, expiring.Expires = time.Millisecond, int64(time.Hour)
	c.item(3).set("abc", expiring)
	c.item(0).read("abc")
	c.run("abc", time.Second)
	c.putItem(1)
	for _, i := range []int{3, 2, 0, 1} {
		c.evictOnce("bac")
		if got := c.item(i).read("abc"); got != missing {
			t.Fatalf("key %d has %s after its turn", i, got)
		}
	}
	if c.wantItems(0); c.usage("b").Evictions != 3 {
		t.Errorf("%d evictions; want 3, and one expiry", c.usage("b").Evictions)
	}
}

func TestEvictionAfterRestartReadsLittle(t *testing.T) {
	c := newCache(t)
	c.putItems(100)
	c.database = 1
	c.putItems(300)
	c.restart("a")
	c.wantItems(100)
	c.run("abc", time.Second)
	c.reads = 0
	const evictions = 8
	c.setTarget("a", (100-evictions)*itemBytes, 0)
	c.run("abc", time.Second)
	if c.wantItems(100 - evictions); c.reads > 2*samplesPerVictim*evictions {
		t.Errorf("%d evictions have read %d records", evictions, c.reads)
	}
}

func TestIndexFollowsTheSetting(t *testing.T) {
	const keys = 2 * cachePageKeys
	c := newCache(t)
	c.putItems(10)
	c.restartWithLimit("a", 0)
	c.putItems(keys)
	c.wantItems(0)

	// Each step of the indexer shares its batch with new keys, which lie before, in and behind its page.
	c.restartWithLimit("a", 1<<20)
	a, added := c.nodes["a"], uint64(0)
	for a.currentCacheState() == core.CacheCounting {
		c.step("a", func(now core.Now, out *core.Out) {
			for range 10 {
				added++
				s := keystate.State{Value: value("value")}
				s.Value.Version = 1
				key := kvstore.NewGuardedKey(testCache, kvstore.NewKey(fmt.Sprintf("n%04d", added)))
				a.Machine.store(now, new(keystate.Record), &core.AcceptedState{Key: key, Ballot: 1, State: s.Encode()}, out)
			}
			a.Tick(now, out)
		})
	}
	c.wantItems(keys + added)
}

func TestIndexFollowsThePartition(t *testing.T) {
	c := newCache(t)
	c.putItems(3)
	c.move("bcd", names)
	c.item(0).set("bcd", clientop.GuardedValue{})
	c.run(names, time.Second)
	c.wantItems(0)
	c.move("abc", names)
	c.wantItems(2)
}

// damagedStore has lost one record.
type damagedStore struct {
	kvstore.Store
	lost []byte
}

func (s damagedStore) Get(key []byte) ([]byte, error) {
	if slices.Equal(key, s.lost) {
		return nil, kvstore.ErrDamaged
	}
	return s.Store.Get(key)
}

func TestDamagedEntryIsWrittenAgain(t *testing.T) {
	c := newCache(t)
	c.putItems(3)
	a, lost := c.nodes["a"], kvstore.CacheEntryKey(0, kvstore.NewGuardedKey(testCache, kvstore.NewKey(c.key)))
	a.store.Commit([]kvstore.Write{{Key: lost, Delete: true}})
	a.records.base = damagedStore{a.records.base, lost}
	c.step("a", func(now core.Now, out *core.Out) { a.Damaged(now, core.Damage{Keys: [][]byte{lost}}, out) })
	c.run("abc", time.Second)
	c.wantItems(3)
}

func TestFullDisksEvictWithoutAnIndex(t *testing.T) {
	c := newCluster(t, "abc")
	c.putItem(0)
	c.database = testCache
	c.putItems(2 * cachePageKeys)
	for _, n := range c.nodes {
		n.full, n.reserveUsed = true, true
	}
	c.restartWithLimit("abc", 1<<20)
	c.run("abc", keystate.KeepOutcomes+time.Minute) // the tombstones of small values do not fit until their outcomes have expired
	if records := c.countRecords("a", kvstore.IsGuardedKey); records != 1 {
		t.Errorf("%d records are left; want only the one of the other database", records)
	}
	for _, n := range c.nodes {
		n.full = false
	}
	c.run("abc", 2*noSpacePause)
	c.putItem(0)
	c.wantItems(1)
}

func TestPeeksDoNotCountAsUse(t *testing.T) {
	c := newCache(t)
	c.putItems(2)
	c.run("abc", time.Second)
	c.await(c.item(0).submit("a", &clientop.Request{Op: clientop.OpGuardedGet, Guarded: &clientop.Guarded{Peeks: true}}))
	c.evictOnce("bac")
	if got := c.item(0).read("abc"); got != missing {
		t.Errorf("the oldest key has %s", got)
	}
}

func TestYoungKeysAreSpared(t *testing.T) {
	c := newCache(t)
	c.putItems(1)
	c.nodes["a"].SetCacheTargets([]core.CacheTarget{{Database: testCache, Bytes: []uint64{0}, MinIdle: 5 * time.Second}})
	c.run("abc", 4*time.Second)
	c.wantItems(1)
	if idle := c.nodes["a"].TakeCacheReport().Caches[testCache].Idle; idle < 3*time.Second || idle > 5*time.Second {
		t.Errorf("the shard reports the idle time %v", idle)
	}
	c.run("abc", 2*time.Second)
	c.wantItems(0)
}

func TestTombstonesOfCacheAreErasedSoon(t *testing.T) {
	c := newCache(t)
	c.putItems(1)
	c.evictOnce("abc")
	c.sweepOften()
	if c.run("abc", soonErased); c.usage("a").Tombstones != 0 {
		t.Errorf("the cache has %+v", c.usage("a"))
	}
}

func TestCacheRefusesOnlyNewKeys(t *testing.T) {
	c := newCache(t)
	c.putItems(1)
	for _, name := range each("abc") {
		c.nodes[name].SetCacheTargets([]core.CacheTarget{{Database: testCache, RefusesKeys: true}})
	}
	c.item(0).set("abc", value("other"))
	if r := c.await(c.item(1).create("a", "value")); r.Code != contract.CodeStorageFull {
		t.Errorf("a new key gets %v", r.Code)
	}
}

func TestEvictionLeavesTombstoneOnlyWhileOwnerIsDown(t *testing.T) {
	c := newCache(t)
	c.putItems(2)
	c.run("abc", keystate.KeepOutcomes)
	for want, nodes := range []string{"abc", "ab"} {
		if c.evictOnce(nodes); c.usage("a").Tombstones != uint64(want) {
			t.Errorf("after an eviction by %s the cache has %+v", nodes, c.usage("a"))
		}
	}
	if c.run("abc", 10*time.Minute); c.usage("a").Tombstones != 0 || c.usage("c").Keys != 0 {
		t.Errorf("after the return of c, a has %+v and c has %+v", c.usage("a"), c.usage("c"))
	}
}

func TestFewerEvictionsRunWhileRoundsAreSlow(t *testing.T) {
	c := newCache(t)
	c.putItems(100)
	c.setTarget("a", 80*itemBytes, core.MaxCacheDelay)
	c.run("abc", time.Second)
	c.setTarget("a", 0, core.MaxCacheDelay)
	c.run("a", time.Millisecond)
	e := c.nodes["a"].evictorOf(testCache)
	if len(e.running) < 20 {
		t.Fatalf("%d evictions run after 20 fast ones", len(e.running))
	}
	c.Now += 2 * peerTimeout
	c.Deliver(among("abc"))
	if c.run("a", time.Millisecond); len(e.running) != minEvictions {
		t.Errorf("%d evictions run after slow ones; want %d", len(e.running), minEvictions)
	}
}

func TestOnlyWritersOfTheCacheAreSlowedDown(t *testing.T) {
	const delay = 100 * time.Millisecond
	c := newCache(t)
	c.judge("e", "abc", core.Alive) // e is not an owner, so it learns the delay from the proposer
	for _, name := range each("abc") {
		c.setTarget(name, core.UnlimitedSpace, delay)
	}
	put := c.write("e", clientop.GuardedWrite{Value: value("1")})
	remove := c.at("other").write("e", clientop.GuardedWrite{})
	c.database = 1
	lock := c.create("e", "1")
	if c.run(names, delay/2); put.Code != 0 || !remove.won() || !lock.won() {
		t.Fatalf("during the delay the put has %v, the delete %v and the lock %v", put.Code, remove.Code, lock.Code)
	}
	if c.run(names, delay); !put.won() {
		t.Errorf("after the delay the put has %v", put.Code)
	}

	c.database = testCache
	put = c.write("e", clientop.GuardedWrite{Value: value("2")})
	c.Deliver(among(names))
	if c.step("e", func(_ core.Now, out *core.Out) { c.nodes["e"].Abandon(out) }); !put.won() {
		t.Errorf("a node that stops answers a delayed write with %v", put.Code)
	}
}

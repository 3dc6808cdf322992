package guarded

import (
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// countingStore counts the records of guarded keys that are read.
type countingStore struct {
	kvstore.Store
	reads *int
}

func (s countingStore) count(key []byte) {
	if kvstore.IsGuardedKey(key) {
		*s.reads++
	}
}

func (s countingStore) Get(key []byte) ([]byte, error) {
	s.count(key)
	return s.Store.Get(key)
}

func (s countingStore) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) ([]byte, error) {
	return s.Store.Scan(from, to, limit, func(key, value []byte) bool {
		s.count(key)
		return f(key, value)
	})
}

func (c *cluster) countRecords(name id.Node, counts func(key []byte) bool) (n int) {
	_, err := c.nodes[name].store.Scan([]byte{0}, []byte{0xff}, kvstore.Limit{Keys: math.MaxInt, Bytes: math.MaxInt}, func(key, _ []byte) bool {
		if counts(key) {
			n++
		}
		return true
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return n
}

func isDueEntry(key []byte) bool {
	_, _, ok := kvstore.ParseGuardedDueKey(key)
	return ok
}

func isNoTree(key []byte) bool { return !kvstore.IsGuardedIndexKey(key) || isDueEntry(key) }

// setMany writes keys through the first of some nodes. The others never hear of them.
func (c *cluster) setMany(nodes, prefix string, n int, v clientop.GuardedValue) {
	for i := range n {
		c.key = prefix + strconv.Itoa(i)
		r := c.write(id.Node(nodes[:1]), clientop.GuardedWrite{Value: v})
		if c.Deliver(among(nodes)); !r.won() {
			c.t.Fatalf("a write through %s has ended with %v", nodes, r.Code)
		}
		c.Queue = nil
	}
}

// crashOwners restarts the owners, without the sweepers that read all records.
func (c *cluster) crashOwners() {
	for _, name := range each("abc") {
		c.restart(name)
		c.nodes[name].sweeper.restart(core.Never)
	}
	c.reads = 0
}

func newFilledCluster(t *testing.T, keys int) *cluster {
	c := newCluster(t, "abc")
	c.run("abc", time.Second)
	c.setMany("abc", "old", keys, value("x"))
	return c
}

// requireSameCost fails if ten times the keys cause more than twice the reads.
func requireSameCost(t *testing.T, job func(*cluster)) {
	small, large := newFilledCluster(t, 300), newFilledCluster(t, 3000)
	job(small)
	job(large)
	t.Logf("%d records are read with 300 keys, and %d with 3,000", small.reads, large.reads)
	if small.reads == 0 || large.reads > 2*small.reads {
		t.Error("the reads depend on the unchanged keys")
	}
}

func (c *cluster) requireCaughtUp(name id.Node) {
	c.t.Helper()
	n := c.nodes[name]
	if lag := n.Report(core.Now{Mono: c.Now}).Lag; lag != (core.Lag{}) || n.Tree(0).Root() != c.nodes["a"].Tree(0).Root() {
		c.t.Errorf("%v has not caught up: %+v", name, lag)
	}
}

func TestCatchUpReadsWhatWasMissed(t *testing.T) {
	requireSameCost(t, func(c *cluster) {
		c.setMany("ab", "old", 60, value("y"))
		c.setMany("ab", "old", 20, clientop.GuardedValue{})
		c.setMany("ab", "new", 40, value("z"))
		c.compare = time.Minute
		c.crashOwners()
		c.run("abc", 10*time.Second)
		c.requireCaughtUp("c")
		for key, want := range map[string]string{"old0": "", "old59": "y", "old60": "x", "new39": "z"} {
			if got := c.stored("c", key).Value.Data; string(got) != want {
				t.Errorf("c has %q for %s; want %q", got, key, want)
			}
		}
	})
}

func TestCatchUpWithManyDifferencesInEachCell(t *testing.T) {
	long.Only(t)
	c := newFilledCluster(t, 0)
	c.setMany("ab", "new", 3000, value("x"))
	c.compare = time.Minute
	c.restart("c")
	c.run("abc", 10*time.Second)
	c.requireCaughtUp("c")
}

func TestCatchUpFromOwnersWithoutTrees(t *testing.T) {
	c := newFilledCluster(t, 10)
	c.setMany("ab", "new", 100, value("x"))
	c.nodes["a"].full, c.nodes["b"].full = true, true // so they load no trees
	c.compare = time.Minute
	c.crashOwners()
	if c.run("abc", 10*time.Second); c.countRecords("c", kvstore.IsGuardedKey) != 110 {
		t.Errorf("c has %d records; want 110", c.countRecords("c", kvstore.IsGuardedKey))
	}
}

// setGarbage writes 90 keys that are gone within 20 seconds.
func (c *cluster) setGarbage() {
	byWall := value("x")
	byWall.Expires = int64(c.Now + 20*time.Second)
	byAge := byWall
	byAge.TTL = 20 * time.Second
	c.setMany("abc", "wall", 30, byWall)
	c.setMany("abc", "age", 60, byAge)
	c.setMany("abc", "age", 30, clientop.GuardedValue{})
}

func (c *cluster) requireCleanedUp(keys int) {
	c.t.Helper()
	c.run("abc", 6*time.Minute)
	for _, name := range each("abc") {
		if records, entries := c.countRecords(name, kvstore.IsGuardedKey), c.countRecords(name, isDueEntry); records != keys || entries != 0 {
			c.t.Errorf("%v has %d records and %d due entries; want %d and 0", name, records, entries, keys)
		}
	}
}

func TestExpiryReadsWhatIsDue(t *testing.T) {
	requireSameCost(t, func(c *cluster) {
		keys := c.countRecords("a", kvstore.IsGuardedKey)
		c.setGarbage()
		c.crashOwners()
		c.requireCleanedUp(keys)
	})
}

// removeIndexes makes the disk of a node look like one of release 0.7: it has no indexes, and its deleted keys have no age.
func (c *cluster) removeIndexes(name id.Node) {
	disk, out := c.nodes[name].store, &core.Out{Sync: true}
	_, err := disk.Scan([]byte{0}, []byte{0xff}, kvstore.Limit{Keys: math.MaxInt, Bytes: math.MaxInt}, func(key, stored []byte) bool {
		if kvstore.IsGuardedIndexKey(key) {
			out.Writes = append(out.Writes, kvstore.Write{Key: key, Delete: true})
		} else if r, _ := keystate.DecodeRecord(stored); kvstore.IsGuardedKey(key) && !valueIn(r.State).Exists() {
			head := keystate.AppendNumbers(nil, keystate.FormatVersion, 0, r.Since, uint64(r.Promised), uint64(r.Accepted), r.Start, uint64(r.Stored))
			out.Writes = append(out.Writes, kvstore.Write{Key: key, Value: append(head, r.State...)})
		}
		return true
	})
	if err != nil {
		c.t.Fatal(err)
	}
	disk.Execute(out)
}

func TestIndexesAreBuiltOnOldDisks(t *testing.T) {
	c := newCluster(t, "abc")
	c.setMany("abc", "old", 600, value("x"))
	c.setGarbage()
	for _, name := range each("abc") {
		c.removeIndexes(name)
	}
	c.crashOwners()
	c.step("a", c.nodes["a"].Tick)
	c.setMany("abc", "old", 100, value("y")) // on both sides of the cursor of a
	c.requireCleanedUp(600)
	if c.requireCaughtUp("b"); c.nodes["a"].Tree(0).Keys() != 600 {
		t.Errorf("the tree has %d keys; want 600", c.nodes["a"].Tree(0).Keys())
	}
}

package guarded

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// newSealedCluster returns a cluster in which only the second owner has a failed create, and a list has succeeded without it.
func newSealedCluster(t *testing.T) (c *cluster, first, second, third string) {
	t.Helper()
	c, first, second, third = newLedCluster(t)
	c.create(id.Node(first), "x")
	c.deliverOnly(first, second)
	c.restart(id.Node(first))
	if got := c.readByList("e" + first + third); got != missing {
		t.Fatalf("the list shows %s", got)
	}
	return c, first, second, third
}

func sealMissing(t *testing.T) string {
	c, _, second, third := newSealedCluster(t)
	c.restart(id.Node(third))
	return c.mustRead("e"+second+third, missing)
}

// sealAtSameBallot lets the write time out at its proposer. The lost promise, and so the seal, is then exactly the ballot of that write.
func sealAtSameBallot(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	write := c.create(id.Node(first), "x")
	c.deliverOnly(first, second)
	c.Queue = nil
	c.Now += 4 * time.Second // so no usual round follows, whose promise the proposer would store
	c.run(first, time.Second)
	if c.Queue = nil; write.Code == 0 || write.won() {
		t.Fatalf("the write has the code %v", write.Code)
	}
	if got := c.readByList("e" + first + third); got != missing {
		t.Fatalf("the list shows %s", got)
	}
	return c.mustRead("e"+second+third, missing)
}

func sealOfOlderValue(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.set(first+"abc", value("old"))
	c.write(id.Node(first), clientop.GuardedWrite{Value: value("x")})
	c.deliverOnly(first, second)
	c.restart(id.Node(first))
	listed := c.readByList("e" + first + third)
	return c.mustRead("e"+first+second, listed)
}

// sealUnrepaired lets the third owner miss a write in a database that the list does not read.
func sealUnrepaired(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.database = 2
	c.set(first+second, value("y"))
	c.restart(id.Node(first))
	c.database = 1
	c.readByList("e" + first + third)
	c.database = 2
	return c.mustRead("e"+second+third, "y")
}

// sealWithoutPromise delays the second question of a write until a list has ended.
func sealWithoutPromise(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.restart(id.Node(first))
	c.database = 2
	y := c.create("d", "y")
	c.Deliver(without[*core.Accept]("d" + second + third))
	late := slices.DeleteFunc(c.Queue, func(e core.Envelope) bool { return !isAccept(&e) })
	c.Queue = nil
	c.database = 1
	c.readByList("e" + first + third)
	c.Queue = late
	c.run("d"+second+third, time.Second)
	if c.database = 2; !y.won() {
		return "" // its time has run out during the list
	}
	return c.mustRead("e"+first+second, "y")
}

// sealAfterDamage lets the first owner notice a damaged record only when the scan of a sealing has skipped it.
func sealAfterDamage(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.set(first+second, value("y"))
	c.restart(id.Node(first))
	n, key := c.nodes[id.Node(first)], kvstore.NewGuardedKey(c.database, kvstore.NewKey(c.key)).Data()
	n.store.Damage(key)
	isScanned := false
	c.OnDeliver = func(e *core.Envelope) {
		if q, ok := e.Msg.(*core.Scan); ok && q.Outbids != 0 && string(e.To) == first {
			if isScanned {
				c.step(e.To, func(now core.Now, out *core.Out) { n.Damaged(now, core.Damage{Keys: [][]byte{key}}, out) })
			}
			isScanned = true
		}
	}
	c.submit("e", listRequest())
	if c.run("e"+first+third, time.Second); !isScanned {
		t.Fatal("the list has begun no sealing")
	}
	c.Queue = nil
	return c.mustRead("d"+second+third, "y")
}

// sealShortRound lets the owner with the failed write run a short round, as it could after a layout change.
func sealShortRound(t *testing.T) string {
	c, _, second, third := newSealedCluster(t)
	n := c.nodes[id.Node(second)]
	key := kvstore.NewGuardedKey(c.database, kvstore.NewKey(c.key))
	own, _ := n.load(key, new(core.Out))
	high := own.Accepted + 4*ceilingStep
	question := &core.Accept{Guard: c.guard.Name, Key: key, First: high, Ballot: high, Base: own.Accepted, State: own.State}
	c.step(id.Node(second), func(now core.Now, out *core.Out) { n.send(1, id.Node(third), 0, now.Mono+time.Second, question, out) })
	c.deliverOnly(second, third)
	return c.mustRead("e"+second+third, missing)
}

func sealCopiedState(t *testing.T) string {
	c, first, second, third := newSealedCluster(t)
	c.move(second+third+"d", first+second+"d")
	return c.mustRead("e"+second+"d", missing)
}

func sealNotCopied(t *testing.T) string {
	c, first, second, third := newSealedCluster(t)
	c.move(second+third+"d", first+third+"d")
	return c.mustRead("e"+second+"d", missing)
}

func sealOwnState(t *testing.T) string {
	c, _, second, _ := newSealedCluster(t)
	c.move(second, "abc")
	return c.mustRead("e"+second, missing)
}

func TestSealingComparesAllPages(t *testing.T) {
	c, first, second, third := newLedCluster(t)
	c.database = 2
	const keys = clientop.MaxListKeys + 2*maxListReads
	for i := range keys {
		owners := first + second + third
		if i%10 == 0 {
			owners = first + second
		}
		c.at(strconv.Itoa(i)).create("d", "y")
		c.Deliver(among("d" + owners))
		c.Queue = nil
	}
	c.restart(id.Node(first))
	c.database = 1
	c.readByList("e" + first + third)
	c.database = 2
	for i := 0; i < keys; i += 10 {
		if problem := c.at(strconv.Itoa(i)).mustRead("e"+second+third, "y"); problem != "" {
			t.Fatalf("key %d: %s", i, problem)
		}
	}
}

func TestListsSealOnlyOnce(t *testing.T) {
	c, first, _, third := newSealedCluster(t)
	c.written = 0
	list := c.submit("e", listRequest())
	if c.Deliver(among("e" + first + third)); !list.won() || c.written != 0 {
		t.Errorf("the second list has the code %v without any wait, and writes %d bytes", list.Code, c.written)
	}
}

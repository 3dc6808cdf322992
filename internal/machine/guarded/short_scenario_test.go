package guarded

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// trust lets a node take its peers for healthy. It then runs short rounds, and its reads ask only a majority.
func (c *cluster) trust(name string) {
	c.setView(id.Node(name), func(v *core.View) {
		for i := range v.Peers {
			v.Peers[i].Status, v.Peers[i].Answered = core.Alive, true
		}
	})
}

// ownersInOrder returns the names of the owners.
func (c *cluster) ownersInOrder() (owners []string) {
	for _, d := range c.guard.Live[0].Owners(0) {
		owners = append(owners, string(d.Node))
	}
	return owners
}

// newLedCluster returns a cluster whose first owner has a ceiling, so that its next write is a short round.
func newLedCluster(t *testing.T) (c *cluster, first, second, third string) {
	t.Helper()
	c = newCluster(t, "abc")
	owners := c.ownersInOrder()
	c.raiseCeiling(owners[0])
	return c, owners[0], owners[1], owners[2]
}

func (c *cluster) raiseCeiling(first string) {
	c.trust(first)
	key := c.key
	c.key = "other"
	c.set(first+names, value("z"))
	c.key = key
}

// createHigh begins to create x at the first owner, with ballots above those of other proposers.
func (c *cluster) createHigh(first string) *reply {
	n := c.nodes[id.Node(first)]
	n.notePromise(0, n.firstBallot()+1000)
	return c.create(id.Node(first), "x")
}

// deliverOnly delivers the waiting messages from one node to another, and drops all others with the answers.
func (c *cluster) deliverOnly(from, to string) {
	c.Deliver(func(e *core.Envelope) bool { return string(e.From) == from && string(e.To) == to })
	c.Queue = nil
}

// mustKeep lets d write y with two owners. It returns a failure unless a read with the remaining owner shows y.
func (c *cluster) mustKeep(first, second, third string) string {
	c.judge("d", second, core.Dead)
	y := c.write("d", clientop.GuardedWrite{Value: value("y")})
	if c.Deliver(among("d" + first + third)); !y.won() {
		c.t.Fatalf("the write of y has ended with %v", y.Code)
	}
	c.Queue = nil
	return c.mustRead("e"+first+second, "y")
}

func shortPromiseIgnored(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.createHigh(first)
	c.deliverOnly(first, second)
	return c.mustKeep(first, second, third)
}

func shortPromiseEnds(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.createHigh(first)
	c.deliverOnly(first, second)
	c.Now += 4 * time.Second
	if c.step(id.Node(first), c.nodes[id.Node(first)].Tick); len(c.nodes[id.Node(first)].rounds) > 0 {
		t.Fatal("the round has not ended with its request")
	}
	c.Queue = nil
	return c.mustKeep(first, second, third)
}

func shortNoCeiling(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.createHigh(first)
	c.deliverOnly(first, second)
	c.restart(id.Node(first))
	return c.mustKeep(first, second, third)
}

func shortVolatileCeiling(t *testing.T) string {
	c := newCluster(t, "abc")
	owners := c.ownersInOrder()
	first := id.Node(owners[0])
	c.read(owners[0] + "abc") // the answers have the clocks of the peers
	c.trust(owners[0])
	c.nodes[first].store.Slow = true
	c.createHigh(owners[0])
	c.deliverOnly(owners[0], owners[1])
	c.nodes[first].store.Slow = false
	c.restart(first)
	return c.mustKeep(owners[0], owners[1], owners[2])
}

func shortNoBase(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.set("d"+second+third, value("y"))
	x := c.createHigh(first)
	if c.Deliver(among("abc")); x.Code != contract.CodeConditionFailed {
		return fmt.Sprintf("the create of an existing key ends with %v", x.Code)
	}
	return ""
}

func shortSameBallot(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	y := c.create("d", "y")
	c.Deliver(without[*core.Accept]("d" + second + third))
	x := c.create(id.Node(first), "x")
	c.Deliver(among(first + second))
	c.Deliver(among("d" + second + third))
	if c.run("abcd", time.Second); x.won() == y.won() {
		return fmt.Sprintf("two creates end with %v and %v", x.Code, y.Code)
	}
	return ""
}

func shortProposerFirst(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.set("d"+second+third, value("y"))
	c.createHigh(first)
	c.Queue = nil
	return c.mustRead("e"+first+second, "y")
}

// shortSameRange lets the repeated round find y, which only the third owner has accepted.
func shortSameRange(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.create("d", "y")
	c.Deliver(without[*core.Accept]("d" + second + third))
	c.deliverOnly("d", third)
	x := c.createHigh(first)
	late := c.Queue[slices.IndexFunc(c.Queue, func(e core.Envelope) bool { return string(e.To) == second })]
	if c.run(first+third, peerTimeout/2); x.Code != contract.CodeConditionFailed {
		t.Fatalf("the create has ended with %v", x.Code)
	}
	c.Queue = []core.Envelope{late}
	c.deliverOnly(first, second)
	return c.mustRead(second+third, "y")
}

func shortFiveOwners(t *testing.T) string {
	c := newCluster(t, names)
	o := c.ownersInOrder()
	c.raiseCeiling(o[0])
	c.set(o[2]+o[3]+o[4], value("y"))
	c.createHigh(o[0])
	c.deliverOnly(o[0], o[1])
	return c.mustRead(o[1]+o[2]+o[3], "y")
}

// shortVoteUnheard checks the number that exposes a copy of the first owner's disk from before its vote.
func shortVoteUnheard(t *testing.T) string {
	c, first, second, _ := newLedCluster(t)
	proposer := c.nodes[id.Node(first)]
	inCopy := proposer.clock.durable
	c.Now += time.Millisecond
	x := c.create(id.Node(first), "x")
	if c.Deliver(among(first + second)); !x.won() || proposer.counters.Short != 1 {
		t.Fatalf("the create has ended with %v, after %d short rounds", x.Code, proposer.counters.Short)
	}
	if c.nodes[id.Node(second)].clock.heard[id.Node(first)] <= inCopy {
		return "no peer could recognize a copy of the proposer's disk that lacks the value"
	}
	return ""
}

// shortOneAge has the second and third owner report 9 s left, because they were down for 8 s.
func shortOneAge(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	x := value("x")
	x.Expires, x.TTL = int64(c.Now+10*time.Second), 10*time.Second
	c.set(first+"abc", x)
	c.run(first, 8*time.Second)
	c.restart(id.Node(second))
	c.restart(id.Node(third))
	c.raiseCeiling(first) // the answers have the clocks of the new processes
	c.run("abc", time.Second)
	y := c.create(id.Node(first), "y")
	if c.run("abc", time.Second); y.Code != contract.CodeConditionFailed {
		return fmt.Sprintf("the create of a lock that is held ends with %v", y.Code)
	}
	return ""
}

func readOwnVolatile(t *testing.T) string {
	c, first, second, third := newLedCluster(t)
	c.create("d", "x")
	c.Deliver(without[*core.Accept]("abcd"))
	c.nodes[id.Node(first)].store.Slow = true
	c.Deliver(among("d" + first + second))
	c.Queue = nil
	read := c.submit(id.Node(first), &clientop.Request{Op: clientop.OpGuardedGet, Guarded: &clientop.Guarded{}})
	if c.Deliver(among(first + second)); !read.won() {
		return ""
	}
	c.nodes[id.Node(first)].store.Slow = false
	c.restart(id.Node(first))
	return c.mustRead("e"+first+third, "x")
}

// runCommands executes commands as one transaction on the cluster's key at a node, as the Redis server does. It returns their replies.
func (c *cluster) runCommands(at string, commands ...string) (replies []exec.Reply) {
	var parsed []exec.Command
	for _, command := range commands {
		args := bytes.Fields([]byte(command + " " + c.key))
		one, _ := exec.NewTable()[string(args[0])].Parse(args)
		parsed = append(parsed, one)
	}
	queue := schedule.NewKeyQueue(schedule.Limits{Timeout: time.Second, MaxBytes: 100}, c.database, kvstore.NewKey(c.key), rand.New(rand.NewPCG(1, 0)))
	queue.Add(&schedule.Job{Command: exec.Transaction(parsed, nil), Done: func(r schedule.Result) { replies = r.Reply.Items }})
	clock := func() core.Now { return core.Now{Wall: c.Now} }
	for q, _ := queue.Next(clock); q != nil; q, _ = queue.Next(clock) {
		r := c.submit(id.Node(at), q)
		c.Deliver(among("abc"))
		queue.Finish(clock(), clientop.Result(*r))
	}
	return replies
}

func guessAnswers(t *testing.T) string {
	c := newCluster(t, "abc")
	c.set("bc", value("x"))
	if replies := c.runCommands("a", "del"); replies[0].Number != 1 {
		return "DEL finds no key, although its write was acknowledged"
	}
	return ""
}

func guessTimeLeft(t *testing.T) string {
	c := newCluster(t, "abc")
	x := value("1")
	x.Expires, x.TTL = int64(c.Now+20*time.Second), 10*time.Second // the clock of its writer was ahead
	c.set("abc", x)
	if left := c.runCommands("a", "incr", "pttl")[1].Number; left > 9000 {
		return fmt.Sprintf("PTTL promises %d ms for a value that expires in 9 s", left)
	}
	return ""
}

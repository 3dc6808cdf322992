package guarded

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

func TestReadsAfterARestartWriteNothing(t *testing.T) {
	c, first, _, _ := newLedCluster(t)
	c.set(first+"abc", value("x"))
	c.compare = time.Hour
	c.restart(id.Node(first))
	for _, want := range []int{4, 2} { // before and after catch-up has asked all owners
		c.sent, c.written = 0, 0
		read := c.getAt(first, clientop.Guarded{})
		if c.exchange(read); !read.won() || c.sent != want || c.written != 0 {
			t.Errorf("a read ends with %v after %d messages, and writes %d bytes; want %d messages", read.Code, c.sent, c.written, want)
		}
		c.run("abc", maxAcceptTime+time.Second)
	}
}

func TestReadDuringAShortRoundAsksOnce(t *testing.T) {
	c, first, _, third := newLedCluster(t)
	c.set(first+"abc", value("x"))
	c.write(id.Node(first), clientop.GuardedWrite{Value: value("y")})
	c.Queue = nil
	c.trust(third)
	read := c.getAt(third, clientop.Guarded{})
	if steps, _ := c.exchange(read); !read.won() || steps != 2 {
		t.Errorf("the read ends with %v after %d messages in a row", read.Code, steps)
	}
}

// Without the clock of an owner, the proposer cannot give it a time limit.
func TestNoShortRoundWithAnOwnerWithoutClock(t *testing.T) {
	c := newCluster(t, "abc")
	owners := c.ownersInOrder()
	first := id.Node(owners[0])
	c.OnDeliver = func(e *core.Envelope) {
		if string(e.From) != owners[2] {
			return
		}
		switch a := e.Msg.(type) {
		case *core.Prepared:
			a.Start, a.Clock = 0, 0
		case *core.Accepted:
			a.Start, a.Clock = 0, 0
		}
	}
	c.raiseCeiling(owners[0])
	c.set(owners[0]+"abc", value("x"))
	if counters := c.nodes[first].counters; counters.Short != 0 || counters.FellBack != 0 {
		t.Errorf("%d rounds were short, and %d have fallen back", counters.Short, counters.FellBack)
	}
}

package guarded

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// largeData is the smallest large value.
func largeData() string { return strings.Repeat("v", clientop.SmallGuardedBytes+1) }

// delayLarge lets some nodes work for a while, during which no large message arrives at a peer.
func (c *cluster) delayLarge(nodes string, d time.Duration) {
	c.runWith(nodes, d, func(e *core.Envelope) bool {
		size := bytesIn(e.Msg)
		switch m := e.Msg.(type) {
		case *core.Accept:
			size = len(m.State)
		case *core.Propose:
			if m.Write != nil {
				size = len(m.Write.Value.Data)
			}
		}
		return among(nodes)(e) && (!isLarge(size) || e.From == e.To)
	})
}

// inFlight counts the messages of a type that wait for another node.
func inFlight[M core.Message](c *cluster) int {
	return countFunc(c.Queue, func(e core.Envelope) bool {
		_, is := e.Msg.(M)
		return is && e.From != e.To
	})
}

func TestForwardedReadWaitsForALargeAnswer(t *testing.T) {
	c, first, _, _ := newLedCluster(t)
	c.set(first+"abc", value(largeData()))
	c.trust("d")
	read := c.getAt("d", clientop.Guarded{})
	if c.delayLarge(names, 900*time.Millisecond); inFlight[*core.Proposed](c) != 1 {
		t.Errorf("%d owners send the value", inFlight[*core.Proposed](c))
	}
	if c.run(names, 0); !read.won() {
		t.Errorf("the read ends with %v", read.Code)
	}
}

func TestSmallWriteWaitsBehindALargeRound(t *testing.T) {
	c, first, _, _ := newLedCluster(t)
	c.trust("d")
	large := c.write(id.Node(first), clientop.GuardedWrite{Value: value(largeData())})
	small := c.write("d", clientop.GuardedWrite{Value: value("y")})
	c.delayLarge(names, 900*time.Millisecond)
	if sent, repeats := inFlight[*core.Accept](c), c.nodes["d"].counters.Repeated; sent != 2 || repeats != 0 {
		t.Errorf("the value is sent %d times, and the small write was repeated at %d other nodes", sent, repeats)
	}
	c.run(names, time.Second)
	if conflicts := c.nodes[id.Node(first)].counters.FellBack; !large.won() || !small.won() || conflicts != 0 || c.read("abc") != "y" {
		t.Errorf("the writes end with %v and %v after %d conflicts", large.Code, small.Code, conflicts)
	}
}

func TestLargeWriteLeavesAFailedProposer(t *testing.T) {
	c, first, second, third := newLedCluster(t)
	c.trust("d")
	x := c.write("d", clientop.GuardedWrite{Value: value(strings.Repeat(largeData(), 8))})
	c.delayLarge("d"+first, time.Millisecond)
	if c.run("d"+second+third, 2*time.Second); !x.won() {
		t.Errorf("the write ends with %v", x.Code)
	}
}

func TestForwardedValueIsNotSentBack(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		c, first, second, third := newLedCluster(t)
		c.trust(second)
		x := c.write(id.Node(second), clientop.GuardedWrite{Value: value(largeData())})
		c.Deliver(without[*core.Accept](first + second))
		for _, e := range c.Queue {
			if q, ok := e.Msg.(*core.Accept); ok && isLarge(len(q.State)) != (string(e.To) == third) {
				t.Errorf("%v gets a state of %d bytes", e.To, len(q.State))
			}
		}
		if restarts {
			c.restart(id.Node(second))
		}
		if c.run(first+second, 2*time.Second); !restarts && !x.won() {
			t.Errorf("the write ends with %v", x.Code)
		}
		if c.run("abc", time.Second); c.read(second+third) != largeData() {
			t.Errorf("restarted %v: a read does not show the value", restarts)
		}
	}
}

func TestRecordIsMadeOfItsBufferOnce(t *testing.T) {
	buffer := keystate.NewBuffer([]byte{keystate.FormatVersion}, []byte("data"))
	r := keystate.Record{
		Since: math.MaxUint64, Promised: math.MaxInt64, Accepted: math.MaxInt64, Start: math.MaxUint64, Stored: math.MaxInt64,
		Ages: true, Born: -1, State: buffer.State(),
	}
	want := r.Encode()
	r.Buffer = buffer
	first := r.Encode()
	r.Promised = 1
	r.Encode()
	if !bytes.Equal(first, want) || !buffer.Has(first[len(first)-len(r.State):]) {
		t.Errorf("the record is %x, or a copy; want %x", first, want)
	}
}

func TestOwnersMayStallForALargeValue(t *testing.T) {
	c, first, _, _ := newLedCluster(t)
	x := c.write(id.Node(first), clientop.GuardedWrite{Value: value(largeData())})
	c.run(first, busyPingFactor*peerTimeout)
	if c.run("abc", 0); !x.won() {
		t.Errorf("the write ends with %v", x.Code)
	}
}

func TestRequestsStayAtAProposerThatALargeValueStalls(t *testing.T) {
	c, first, second, _ := newLedCluster(t)
	c.trust(second)
	c.write(id.Node(second), clientop.GuardedWrite{Value: value(largeData())})
	c.run("abc", 0)
	x := c.at("small").create(id.Node(second), "x")
	c.run(second, peerTimeout-time.Millisecond)
	if c.run(first+"abc", 0); !x.won() || c.nodes[id.Node(second)].counters.Repeated != 0 {
		t.Errorf("the write ends with %v after %d repeats", x.Code, c.nodes[id.Node(second)].counters.Repeated)
	}
}

func TestRoundWaitsForAMissedLargeValue(t *testing.T) {
	c := newCluster(t, "abc")
	c.set("ab", value(largeData()))
	read := c.getAt("c", clientop.Guarded{})
	if c.delayLarge("abc", 900*time.Millisecond); inFlight[*core.Prepared](c) != 2 {
		t.Errorf("the owners send the value %d times", inFlight[*core.Prepared](c))
	}
	if c.run("abc", time.Second); !read.won() || string(read.Guarded.Data) != largeData() {
		t.Errorf("the read ends with %v", read.Code)
	}
}

func TestCopyWaitsForALargePage(t *testing.T) {
	c := newCluster(t, "abc")
	data := strings.Repeat("v", clientop.MaxGuardedBytes)
	c.set("abc", value(data))
	c.change(names, "abd")
	if c.delayLarge(names, 15*time.Second); inFlight[*core.Scanned](c) != 3 {
		t.Errorf("the old owners send the page %d times", inFlight[*core.Scanned](c))
	}
	if c.run(names, time.Second); !c.finish() || c.read("da") != data {
		t.Error("the new owner has not copied the value")
	}
}

func TestDeleteDoesNotWriteALargeValueAgain(t *testing.T) {
	c := newCluster(t, "abc")
	c.set("abc", value(largeData()))
	for _, n := range c.nodes {
		n.full, n.rewritesUsed = true, true
	}
	before := c.written
	if c.set("abc", clientop.GuardedValue{}); c.written-before > 1000 || len(c.nodes["b"].records.tenures[0].Promises) > 0 {
		t.Errorf("the delete writes %d bytes, and leaves %d promises in the tenure", c.written-before, len(c.nodes["b"].records.tenures[0].Promises))
	}
}

func TestLosingCreateDoesNotWriteALargeValueAgain(t *testing.T) {
	c := newCluster(t, "abc")
	c.caches = true
	c.restart("a")
	version := c.set("abc", value(largeData()))
	before := c.written
	x := c.create("a", "x")
	c.run("abc", 0)
	if x.Code != contract.CodeConditionFailed || x.Guarded.Version != version || c.written != before {
		t.Errorf("the create ends with %v, and writes %d bytes", x.Code, c.written-before)
	}
	c.set("bc", clientop.GuardedValue{})
	x = c.create("a", "x")
	if c.run("abc", time.Second); !x.won() || c.read("bc") != "x" {
		t.Errorf("after a missed delete, the create ends with %v", x.Code)
	}
}

func TestTransactionGetsNoValueAboveItsLimit(t *testing.T) {
	for size, want := range map[int]contract.Code{clientop.MaxStepBytes: contract.CodeOK, clientop.MaxStepBytes + 1: contract.CodeSetTooLarge} {
		c := newCluster(t, "abc")
		c.set("abc", value(strings.Repeat("v", size)))
		c.trust("d")
		read := c.getAt("d", clientop.Guarded{Step: &clientop.GuardedStep{Kind: clientop.ReadStep, ID: 1}})
		if c.run(names, 0); read.Code != want || (read.Guarded != nil) != read.won() {
			t.Errorf("a read of %d bytes ends with %v", size, read.Code)
		}
		read = c.getAt("d", clientop.Guarded{Step: &clientop.GuardedStep{Kind: clientop.ReadStep, ID: 2, AnySize: true}})
		if c.run(names, 0); !read.won() || len(read.Guarded.Data) != size {
			t.Errorf("a read of %d bytes that takes any size ends with %v", size, read.Code)
		}
	}
}

// competeForLarge lets two replacements of a large value get their promises: a from a and b, and then c from b and c. It returns a
// failure unless only one of them wins. between is called before their second questions arrive.
func competeForLarge(t *testing.T, between func(*cluster)) string {
	c := newCluster(t, "abc")
	version := c.set("abc", value(largeData()))
	x := c.write("a", clientop.GuardedWrite{If: clientop.IfVersion, Version: version, Value: value("x")})
	c.Deliver(without[*core.Accept]("ab"))
	c.Queue = slices.DeleteFunc(c.Queue, func(e core.Envelope) bool { return e.To == "c" })
	c.nodes["c"].notePromise(0, c.nodes["c"].firstBallot()+1000)
	y := c.write("c", clientop.GuardedWrite{If: clientop.IfVersion, Version: version, Value: value("y")})
	c.Deliver(without[*core.Accept]("bc"))
	between(c)
	c.Deliver(func(e *core.Envelope) bool {
		_, isPrepare := e.Msg.(*core.Prepare)
		return among("ab")(e) && !isPrepare
	})
	if c.run("bc", time.Second); x.won() == y.won() {
		return fmt.Sprintf("the writes end with %v and %v", x.Code, y.Code)
	}
	return ""
}

func largePromiseIgnored(t *testing.T) string { return competeForLarge(t, func(*cluster) {}) }

func largePromiseVolatile(t *testing.T) string {
	return competeForLarge(t, func(c *cluster) { c.restart("b") })
}

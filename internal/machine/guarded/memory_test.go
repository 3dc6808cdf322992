package guarded

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const mediumBytes = 2 * clientop.SmallReadBytes

func mediumValue(letter string) clientop.GuardedValue {
	return value(strings.Repeat(letter, mediumBytes))
}

// repeats is a clientop.ReadLimiter that notes the sizes for which reads must run again.
type repeats []int

func (r *repeats) Repeat(_ *clientop.Request, bytes int) { *r = append(*r, bytes) }
func (*repeats) End(*clientop.Request, int)              {}

// sendsValue runs all nodes for a second, and reports whether one has sent a medium value to another.
func (c *cluster) sendsValue() (sends bool) {
	c.runWith(names, time.Second, func(e *core.Envelope) bool {
		size := bytesIn(e.Msg)
		if accept, ok := e.Msg.(*core.Accept); ok {
			size = len(accept.State)
		}
		if propose, ok := e.Msg.(*core.Propose); ok && propose.Write != nil {
			size = len(propose.Write.Value.Data)
		}
		sends = sends || e.From != e.To && size >= mediumBytes
		return true
	})
	return sends
}

func TestReadGetsOnlyTheSizeOfALargeValue(t *testing.T) {
	for _, forwards := range []bool{false, true} {
		c := newCluster(t, "abc")
		c.set("abc", mediumValue("v"))
		if forwards {
			c.trust("d")
		}
		var sizes repeats
		c.nodes["d"].config.Reads = &sizes
		get := func(fetch clientop.Fetch) *reply {
			return c.submit("d", &clientop.Request{
				Op: clientop.OpGuardedGet, Guarded: &clientop.Guarded{}, Options: clientop.Options{Fetch: fetch}, Allowance: clientop.SmallReadBytes,
			})
		}
		head, whole := get(clientop.FetchHead), get(clientop.FetchValue)
		if c.sendsValue() || !head.won() || head.Guarded.Size() != mediumBytes {
			t.Errorf("forwarded %v: the value is sent, or the read of the head ends with %v", forwards, head.Code)
		}
		if whole.Code != 0 || len(sizes) != 1 || sizes[0] != mediumBytes {
			t.Errorf("forwarded %v: the read of the value ends with %v, and waits for %v", forwards, whole.Code, sizes)
		}
	}
}

func TestUnchangedValueIsNotSentAgain(t *testing.T) {
	c := newCluster(t, "abc")
	c.set("abc", mediumValue("v"))
	lost := c.create("a", "x")
	if c.sendsValue() || lost.Guarded == nil || c.read("bc") != string(mediumValue("v").Data) {
		t.Errorf("a failed condition sends or changes the value; it ends with %v", lost.Code)
	}
}

// keptDataIsOld lets a round that changes nothing ask an owner that has missed the latest write.
func keptDataIsOld(t *testing.T) string {
	c := newCluster(t, "abc")
	c.set("abc", mediumValue("v"))
	c.set("ab", mediumValue("w"))
	lost := c.create("a", "x")
	if c.run("ac", time.Second); lost.Guarded == nil {
		t.Fatalf("the create ends with %v", lost.Code)
	}
	if c.read("cb") != string(mediumValue("w").Data) {
		return "a read returns a value that was replaced"
	}
	return ""
}

func TestRoundsWaitForMemory(t *testing.T) {
	c := newCluster(t, "abc")
	keys := []string{"k1", "k2", "k3"}
	for _, c.key = range keys {
		c.set("abc", mediumValue("v"))
	}
	a := c.nodes["a"]
	a.memory = admission.NewByteLimiter[*rounds](1)
	var deletes []*reply
	for _, c.key = range keys {
		deletes = append(deletes, c.write("a", clientop.GuardedWrite{}))
	}
	if waiting, _ := a.memory.Waiting(); waiting != 2 || a.rounds[string(kvstore.NewGuardedKey(1, kvstore.NewKey("k3")).Data())].known != nil {
		t.Fatalf("%d rounds wait, or one keeps its state", waiting)
	}
	c.key = "small"
	small := c.create("a", "x")
	if c.Deliver(among("abc")); !small.won() {
		t.Errorf("a small write ends with %v", small.Code)
	}
	c.run("abc", time.Millisecond)
	for i, d := range deletes {
		if !d.won() {
			t.Errorf("delete %d ends with %v", i, d.Code)
		}
	}
}

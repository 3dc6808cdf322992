package guarded

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// lose sends a write whose condition fails, because the key exists. It belongs to a change that has already lost so often.
func (c *cluster) lose(losses uint32) {
	c.t.Helper()
	r := c.write("a", clientop.GuardedWrite{If: clientop.IfMissing, Value: value("slow"), Losses: losses})
	if c.Deliver(among("abc")); r.Code != contract.CodeConditionFailed {
		c.t.Fatalf("the write with %d losses has the code %v; want %v", losses, r.Code, contract.CodeConditionFailed)
	}
}

// A slow change gets a turn and never comes back. Other writes of the key wait for half a second, and their next retry.
func TestUnusedTurnEndsAfterHalfASecond(t *testing.T) {
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	c.lose(1)
	c.run("abc", 450*time.Millisecond) // without the limit, the turn would last twice as long as this try
	c.lose(2)
	other := c.write("a", clientop.GuardedWrite{Value: value("y")})
	if c.run("abc", 400*time.Millisecond); other.Code != 0 {
		t.Fatalf("during the turn, another write has ended with %v", other.Code)
	}
	if c.run("abc", 200*time.Millisecond); !other.won() {
		t.Errorf("600 ms after the turn began, the other write has the code %v; want ok", other.Code)
	}
}

// If the losses of two writes do not follow each other, the time between them is not the time of one try.
func TestLossesOfDifferentChangesBeginNoTurn(t *testing.T) {
	c := newCluster(t, "abc")
	c.set("abc", value("x"))
	c.lose(1)
	c.run("abc", 200*time.Millisecond)
	c.lose(3)
	other := c.write("a", clientop.GuardedWrite{Value: value("y")})
	if c.Deliver(among("abc")); !other.won() {
		t.Errorf("another write has the code %v; want ok at once", other.Code)
	}
}

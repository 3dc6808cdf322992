package guarded

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// slowCluster returns a cluster in which the requests of d have taken almost maxPatience, and the owners other than the first.
func slowCluster(t *testing.T) (c *cluster, others string) {
	t.Helper()
	c = newCluster(t, "abc")
	_, _, second, third := c.forward()
	c.Deliver(among("abcd"))
	for range 32 {
		c.readAfter(maxPatience * 9 / 10)
	}
	return c, second + third
}

// readAfter reads at d, and delivers the messages after a delay.
func (c *cluster) readAfter(delay time.Duration) {
	c.t.Helper()
	r := c.submit("d", forwardedRead(nil))
	c.Now += delay
	if c.Deliver(among("abcd")); !r.won() {
		c.t.Fatalf("a read has ended with %v", r.Code)
	}
}

// wantPause checks for how long a read at d waits if only some nodes answer.
func (c *cluster) wantPause(nodes string, limit time.Duration) {
	c.t.Helper()
	r := c.submit("d", forwardedRead(nil))
	if c.run("d"+nodes, limit); !r.won() {
		c.t.Errorf("the read has the code %v after %v", r.Code, limit)
	}
}

func TestFewFastRequestsEndTheLongPatience(t *testing.T) {
	c, others := slowCluster(t)
	for range 5 {
		c.Now += 3 * time.Second
		c.readAfter(0)
	}
	c.wantPause(others, 2*minPatience)
}

func TestIdleTimeEndsTheLongPatience(t *testing.T) {
	c, others := slowCluster(t)
	c.Now += 15 * time.Second
	c.wantPause(others, peerTimeout+minPatience)
}

func TestRareSlowRequestsKeepTheLongPatience(t *testing.T) {
	c, _ := slowCluster(t)
	for range 5 {
		c.Now += 3 * time.Second
		c.readAfter(maxPatience / 2)
	}
	c.submit("d", forwardedRead(nil))
	if c.run("d", maxPatience/2); c.nodes["d"].counters.Repeated > 0 {
		t.Error("a request has asked the next owner within the usual time")
	}
}

func TestRequestsLeaveASilentProposer(t *testing.T) {
	c, others := slowCluster(t)
	c.submit("d", forwardedRead(nil))
	c.run("d"+others, maxPatience*9/10)
	// The first read pings the proposer after maxPatience.
	c.wantPause(others, maxPatience/10+peerTimeout+minPatience)
}

// forwardWithoutThird lets d forward a create while the third owner is dead, so that each round needs the first one.
func (c *cluster) forwardWithoutThird() (x *reply, living string) {
	x, first, second, third := c.forward()
	living = "d" + first + second
	for _, name := range each(living) {
		c.judge(name, third, core.Dead)
	}
	return x, living
}

// The disks of the two living owners need longer for a promise than a request usually waits.
func leaveNeededOwner(t *testing.T) string {
	c := newCluster(t, "abc")
	x, living := c.forwardWithoutThird()
	c.runWith(living, (minPatience+peerTimeout)/2, without[*core.Prepared](living))
	c.run(living, time.Second)
	var conflicts uint64
	for _, name := range each(living) {
		conflicts += c.nodes[name].counters.Conflicts
	}
	if !x.won() || conflicts > 0 {
		return fmt.Sprintf("a write ends with %v after its proposers have outbid each other %d times", x.Code, conflicts)
	}
	return ""
}

func TestRequestForANeededOwnerIsRepeated(t *testing.T) {
	c := newCluster(t, "abc")
	x, living := c.forwardWithoutThird()
	c.Queue = nil
	if c.run(living, peerTimeout+minPatience); !x.won() {
		t.Errorf("a write whose first message is lost has the code %v", x.Code)
	}
}

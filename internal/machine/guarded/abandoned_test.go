package guarded

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// connection is the origin of a write.
type connection struct{ closed bool }

func (c *connection) IsClosedAndSilent(time.Duration) bool { return c.closed }

// A node pauses when it has begun a write, and its messages are lost. The client gives up, and writes again through another node.
func TestWriteThatWasAbandonedInFlightIsNotTriedAgain(t *testing.T) {
	for paused, others := range map[id.Node]string{"a": "bc", "b": "ac", "c": "ab"} {
		for _, closes := range []bool{false, true} {
			c := newCluster(t, "abc")
			c.set("abc", value("first"))
			origin := new(connection)
			write := &clientop.Guarded{Write: clientop.GuardedWrite{Value: value("old")}}
			old := c.submit(paused, &clientop.Request{Op: clientop.OpGuardedWrite, Guarded: write, Origin: origin})
			c.Queue = nil
			origin.closed = closes
			c.set(others, value("newer"))
			c.nodes[paused].paused = c.Now
			c.run("abc", 3*time.Second)

			want := "old"
			if closes {
				want = "newer"
			}
			if got := c.read("abc"); got != want || old.won() == closes {
				t.Errorf("%s pauses, and the client closes: %v; the write ends with %v, and the key has %q", paused, closes, old.Code, got)
			}
		}
	}
}

package guarded

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// The sweeper stands still while the owners change. This time must not lengthen the pause after its pass.
func TestLongChangeOfOwnersDoesNotDelayTheNextSweep(t *testing.T) {
	c := newCluster(t, "abcd")
	c.set("abc", value("stays")) // the pass reads a record and finds nothing to do
	c.change(names, "abc")
	if c.run(names, 10*time.Minute); !c.finish() {
		t.Fatal("the new owners have not copied the partition")
	}
	c.run(names, time.Second)

	before := c.countRecords("a", kvstore.IsGuardedKey)
	c.key = "expires"
	x := value("x")
	x.Expires = int64(c.Now + 5*time.Second)
	if c.set("abc", x); c.countRecords("a", kvstore.IsGuardedKey) != before+1 {
		t.Fatalf("a has %d records after the write; want %d", c.countRecords("a", kvstore.IsGuardedKey), before+1)
	}
	if c.run(names, 6*time.Minute); c.countRecords("a", kvstore.IsGuardedKey) != before {
		t.Errorf("a has %d records six minutes after the write of a key that expires; want %d", c.countRecords("a", kvstore.IsGuardedKey), before)
	}
}

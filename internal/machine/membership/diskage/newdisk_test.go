package diskage_test

import (
	"errors"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// A node has stamped its disk by a clock that was hours ahead, and gets an empty disk. A peer first answers without the old
// stamp, restarts, and finds the stamp on its own disk again. The node must not take its new disk for an old copy.
func TestARestartedPeerDoesNotStopANewDisk(t *testing.T) {
	const earlier = stamp + uint64(5*time.Hour)
	d, n := start(t, 0)
	d.StartEmpty(0)
	p := n.Roster.Peers[0]
	if err := answer(d, p, 0); err != nil {
		t.Fatal(err)
	}
	p.Record.Start++
	if err := answer(d, p, earlier); err != nil || d.Reverted {
		t.Fatalf("the stamp of the earlier disk: error %v, reverted %t; want neither", err, d.Reverted)
	}
	d.WriteStamp(core.Now{}, new(core.Out))
	d.StampDurable()
	if own, _ := d.StampsFor("b"); own <= earlier {
		t.Errorf("the next stamp is %d; want more than %d, or the next start takes the disk for an old copy", own, earlier)
	}
	if err := answer(d, p, 2*earlier); !errors.Is(err, core.ErrReverted) {
		t.Errorf("a newer stamp without another restart: %v; want %v", err, core.ErrReverted)
	}
}

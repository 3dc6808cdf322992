package membership_test

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// The peers of a node that stops as planned do not log a failure, also when it returns.
func TestStopIsAnnounced(t *testing.T) {
	w, nodes := growCluster(t, 2)
	w.run(time.Minute)
	seen := nodes[0]
	seen.statuses = nil
	nodes[1].step(nodes[1].machine.AnnounceStop)
	w.run(time.Second)
	nodes[1].crash()
	w.run(time.Minute)
	nodes[1].restart(t)
	w.run(time.Minute)
	nodes[1].crash()
	w.run(time.Minute)
	want := []core.StatusChange{
		{Peer: "n2", From: core.Alive, To: core.Dead, Announced: true},
		{Peer: "n2", From: core.Dead, To: core.Alive, Announced: true},
		{Peer: "n2", From: core.Alive, To: core.Suspected},
		{Peer: "n2", From: core.Suspected, To: core.Dead},
	}
	if !slices.Equal(seen.statuses, want) {
		t.Errorf("the changes are %+v; want %+v", seen.statuses, want)
	}
}

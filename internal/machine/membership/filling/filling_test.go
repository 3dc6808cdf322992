package filling_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/filling"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/membertest"
)

// TestRecordShowsTheRefill follows the record of a new disk whose two shards copy 1,000 bytes a second each.
func TestRecordShowsTheRefill(t *testing.T) {
	n := membertest.Start(t, "a", "b", "c")
	f := filling.New(stored.Fill{}, nil, true, n.Topology, n.Roster)
	self := &n.Roster.Self
	if self.Fill.IsFilling() || self.Compared != core.NeverCompared {
		t.Fatalf("the disk of an older release: %+v", self)
	}
	f.Reset(true)
	f.Advance(core.Now{}, make([]core.ShardReport, 2))
	if all := n.Topology.Layouts.Newest().Partitions(); int(self.Fill.Left) != all {
		t.Fatalf("before the shards have reported: %+v; want %d partitions", self.Fill, all)
	}
	report := func(at time.Duration, left uint32, compared uint64) {
		r := core.ShardReport{Stamp: n.Topology.Layouts.Stamp(), Compared: compared}
		r.Fill = core.Fill{Partitions: 1, Left: left, Bytes: uint64(at.Milliseconds()), BytesLeft: uint64(left) * 60_000}
		f.Advance(core.Now{Mono: at}, []core.ShardReport{r, r})
	}
	news := n.Roster.Revision.News
	for at := time.Duration(0); at <= 5*time.Second; at += 50 * time.Millisecond {
		report(at, 1, 0)
	}
	if left, _ := self.Fill.TimeLeft(); left.Round(10*time.Second) != time.Minute || n.Roster.Revision.News > news+5 {
		t.Errorf("after 5 s and %d new records: %+v, %v left", n.Roster.Revision.News-news, self.Fill, left)
	}
	report(5*time.Second+time.Millisecond, 0, f.Disks())
	if want := (stored.Fill{Joined: true, Compared: f.Disks()}); self.Fill.IsFilling() || self.Compared != f.Disks() || f.Disk != want {
		t.Errorf("at the end the record has %+v, and the disk %+v", self, f.Disk)
	}
}

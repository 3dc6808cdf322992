package diskage_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/diskage"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/membertest"
)

// stamp is the stamp on the disk at the start.
const stamp = uint64(time.Hour)

// start returns the disk of a node with four peers. By the wall clock its stamp has this age.
func start(t *testing.T, age time.Duration) (*diskage.Disk, membertest.Node) {
	t.Helper()
	n := membertest.Start(t, "a", "b", "c", "d", "e")
	d := diskage.New(diskage.Config{GossipInterval: time.Second}, &stored.State{Stamp: stamp}, n.Roster, n.Health, n.Counters)
	d.Begin(core.Now{Wall: time.Duration(stamp) + age})
	return d, n
}

// answer gives the disk the answer of a peer that remembers a stamp.
func answer(d *diskage.Disk, p *roster.Peer, remembers uint64) error {
	var out core.Out
	d.HandleStamps(core.Now{}, p, &core.Envelope{To: "a", Reply: true}, true, &core.GossipState{DiskStamp: 7, Remembers: remembers}, &out)
	d.Advance(core.Now{}, false)
	return out.Failed
}

func TestHalfOfThePeersConfirmADisk(t *testing.T) {
	d, n := start(t, time.Hour)
	if d.Advance(core.Now{Mono: time.Minute}, false); d.Serving {
		t.Fatal("a disk that looks old is served without confirmation")
	}
	if err := answer(d, n.Roster.Peers[0], stamp); err != nil || d.Serving || !d.Trusts("b") || d.Trusts("c") || d.Revision != 1 {
		t.Fatalf("after one answer: %v, %+v", err, d)
	}
	if err := answer(d, n.Roster.Peers[1], stamp); err != nil || !d.Serving || !d.Trusts("e") || d.Revision != 3 {
		t.Fatalf("after two answers: %v, %+v", err, d)
	}
}

// An old copy at a new address takes the record of the node's later disk for a duplicate, until that has been silent.
func TestAnswersAreAwaitedAfterADuplicate(t *testing.T) {
	d, n := start(t, 0)
	n.Roster.Duplicate = &core.Member{ID: "a"}
	now := core.Now{Mono: 20 * time.Second}
	d.Advance(now, false)
	n.Roster.Duplicate = nil
	d.DuplicateEnded(now)
	if d.Advance(now, false); d.Serving {
		t.Fatal("the disk is served before an answer could count")
	}
	if d.Advance(core.Now{Mono: now.Mono + time.Second}, false); !d.Serving {
		t.Error("the disk is not served although no peer answers")
	}
}

func TestRememberedStampProvesAnOldCopy(t *testing.T) {
	for lead, want := range map[time.Duration]error{id.MaxDiskAge: nil, id.MaxDiskAge + 1: core.ErrOldDisk} {
		d, n := start(t, 0)
		if err := answer(d, n.Roster.Peers[0], stamp+uint64(lead)); !errors.Is(err, want) {
			t.Errorf("a stamp that is newer by %v: %v; want %v", lead, err, want)
		}
	}
}

// A peer gets a new stamp when it is durable, and when the peer has confirmed the disk.
func TestWhoGetsTheNewestStamp(t *testing.T) {
	d, n := start(t, 0)
	for _, p := range n.Roster.Peers[:2] {
		if err := answer(d, p, stamp); err != nil {
			t.Fatal(err)
		}
	}
	if !d.WriteStamp(core.Now{}, new(core.Out)) || d.WriteStamp(core.Now{Mono: time.Hour}, new(core.Out)) {
		t.Fatal("exactly one stamp must be written at a time")
	}
	if own, remembers := d.StampsFor("b"); own != stamp || remembers != 7 {
		t.Errorf("before it is durable, b gets %d and %d", own, remembers)
	}
	d.StampDurable()
	confirmed, _ := d.StampsFor("b")
	if silent, _ := d.StampsFor("e"); confirmed <= stamp || silent != stamp {
		t.Errorf("when it is durable, b gets %d and e gets %d", confirmed, silent)
	}
}

// Seed 93000865: a node with a clock that was ahead is removed, and joins again. Its new disk must get higher numbers than
// the earlier ones, so that a copy of these is noticed.
func TestNumbersOutlastARemoval(t *testing.T) {
	d, n := start(t, 0)
	for _, p := range n.Roster.Peers[:2] {
		if err := answer(d, p, stamp); err != nil {
			t.Fatal(err)
		}
	}
	d.NoteVoted("b", 9)
	n.Roster.Obey(core.Now{}, &decision.State{Removed: []decision.Removal{{Disk: n.Roster.Peers[0].Record.Disk()}}}, nil)
	if _, member := n.Roster.Peer("b"); member {
		t.Fatal("b is still a member")
	}
	d.WriteStamp(core.Now{}, new(core.Out))
	d.WriteVoted(core.Now{}, new(core.Out))
	if _, remembers := d.StampsFor("b"); remembers != 7 || d.VotedBy("b") != 9 {
		t.Errorf("b is told the stamp %d and the vote %d; want 7 and 9", remembers, d.VotedBy("b"))
	}
}

func TestOnlyTheHighestNumbersOfRemovedNodesAreKept(t *testing.T) {
	d, _ := start(t, 0)
	d.NoteVoted("b", 1)
	for i := range uint64(100) {
		d.NoteVoted(id.Node(fmt.Sprint("gone", i)), 10+i)
	}
	d.WriteVoted(core.Now{}, new(core.Out))
	if b, lowest, highest := d.VotedBy("b"), d.VotedBy("gone0"), d.VotedBy("gone99"); b != 1 || lowest != 0 || highest != 109 {
		t.Errorf("a member has %d, and removed nodes have %d and %d; want 1, 0 and 109", b, lowest, highest)
	}
}

// Seed 95000949: a delayed request has an older stamp of the replaced disk than its sender remembers by now.
func TestADelayedRequestDoesNotStopANewDisk(t *testing.T) {
	d, n := start(t, 0)
	d.StartEmpty(0)
	p := n.Roster.Peers[0]
	d.HandleStamps(core.Now{}, p, &core.Envelope{To: "a"}, false, &core.GossipState{Remembers: 2 * stamp}, new(core.Out))
	if err := answer(d, p, 3*stamp); err != nil {
		t.Fatal(err)
	}
	if err := answer(d, p, 4*stamp); !errors.Is(err, core.ErrReverted) {
		t.Errorf("a stamp that the peer has got after its answer: %v; want %v", err, core.ErrReverted)
	}
}

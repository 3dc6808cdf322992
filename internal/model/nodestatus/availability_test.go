package nodestatus_test

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func withGuard(st *telemetry.ClusterStatus) *telemetry.ClusterStatus {
	layouts := st.Layouts.Live
	var disks []decision.Disk
	for _, m := range st.Members {
		disks = append(disks, m.Acceptor())
	}
	for _, s := range st.OtherDatacentres {
		layouts = slices.Concat(layouts, s.Layouts.Live)
	}
	st.Guard = decision.NewGuard(1, false, decision.NewGroup(layouts, disks))
	return st
}

// withFullPeers fills the disks of the last n members.
func withFullPeers(st *telemetry.ClusterStatus, n int) *telemetry.ClusterStatus {
	for i := range n {
		st.Members[len(st.Members)-1-i].DiskFull = true
	}
	return st
}

func TestAvailability(t *testing.T) {
	sloppy, strict := nodestatus.Policy{}, nodestatus.Policy{Strict: true}
	full, waiting := coretest.Status(t, "a"), coretest.Status(t, "aaa")
	full.Space.State, waiting.Serving = core.SpaceFull, false
	const can = "clients can read and write; "
	for _, c := range []struct {
		st        *telemetry.ClusterStatus
		policy    nodestatus.Policy
		available bool
		want      string
	}{
		{coretest.Status(t, "a"), sloppy, true, can + "0 more nodes may fail"},
		{coretest.Status(t, "aaa"), sloppy, true, can + "1 more node may fail"},
		{coretest.Status(t, "aad"), sloppy, true, can + "0 more nodes may fail"},
		{coretest.Status(t, "add"), sloppy, false, "clients cannot read or write: requests fail in all partitions"},
		{coretest.Status(t, "add"), nodestatus.Policy{MinW: 1}, false, "clients can write, but reads fail or miss keys in all partitions"},
		{
			coretest.Status(t, "add"),
			nodestatus.Policy{MinR: 1, MinW: 1},
			true,
			"clients can read and write, but only with reduced quorums; 0 more nodes may fail; strict quorums fail in all partitions",
		},
		{coretest.Status(t, "aar"), sloppy, true, can + "1 more node may fail (0 for strict quorums)"},
		{coretest.Status(t, "aar"), strict, true, can + "0 more nodes may fail"},
		{coretest.Status(t, "adr"), sloppy, true, can + "0 more nodes may fail; strict quorums fail in all partitions"},
		{coretest.Status(t, "adr"), strict, false, "clients can write, but reads fail or miss keys in all partitions"},
		{coretest.Status(t, "rdr"), sloppy, false, "clients can write, but reads fail or miss keys in all partitions"},
		{withGuard(coretest.Status(t, "aaaaaaa")), sloppy, true, can + "2 more nodes may fail (1 for strict quorums, 1 for guarded keys)"},
		{coretest.Status(t, "aadd"), sloppy, true, can + "0 more nodes may fail; strict quorums fail in 8 of 16 partitions"},
		{coretest.Status(t, "aadd"), strict, false, "clients cannot read or write: requests fail in 8 of 16 partitions"},
		{coretest.Status(t, "aaa", "aad"), sloppy, true, "clients in eu can read and write; 1 more node may fail (0 for quorums in each datacentre)"},
		{coretest.Status(t, "aaa", "ddd"), nodestatus.Policy{Each: true}, false, "clients in eu cannot read or write: requests fail in all partitions"},
		{
			withGuard(coretest.Status(t, "aaa", "ddd")), sloppy, false,
			"clients in eu can read and write; 1 more node may fail; quorums in each datacentre fail in all partitions; guarded keys fail in all partitions",
		},
		{full, sloppy, false, "clients can read, but writes fail in all partitions; no disk space on 1 node"},
		{withFullPeers(coretest.Status(t, "aaa"), 1), sloppy, true, can + "0 more nodes may fail; no disk space on 1 node"},
		{withFullPeers(coretest.Status(t, "aaa"), 2), sloppy, false, "clients can read, but writes fail in all partitions; no disk space on 2 nodes"},
		{
			withFullPeers(withGuard(coretest.Status(t, "aaaa")), 2), sloppy, false,
			can + "0 more nodes may fail; strict quorums fail in 8 of 16 partitions; guarded keys fail in 8 of 16 partitions; no disk space on 2 nodes",
		},
		{waiting, sloppy, false, "clients cannot read or write through this node"},
	} {
		if got := nodestatus.AvailabilityOf(c.st, c.policy); got.Summary != c.want || got.Available != c.available {
			t.Errorf("with %+v: %v, %q\nwant %v, %q", c.policy, got.Available, got.Summary, c.available, c.want)
		}
	}
}

func TestRefillNotes(t *testing.T) {
	running := core.Fill{Partitions: 16, Left: 4, Bytes: 3 << 30, BytesLeft: 1 << 30, Rate: 10 << 20}
	for want, c := range map[nodestatus.Note]struct {
		fill   core.Fill
		status core.Status
	}{
		{Text: "n3 is refilling its disk: 4 of 16 partitions left, about 1.0 GiB or 1m43s at 10.0 MiB/s"}: {running, core.Alive},
		{Text: "n3 is refilling its disk: 4 of 16 partitions left, about 1.0 GiB"}:                        {running, core.Dead},
		{Text: "n3 is refilling its disk: 16 of 16 partitions left; it is waiting for n2, which does not answer", Urgent: true}: {
			core.Fill{Partitions: 16, Left: 16, WaitsFor: "n2"}, core.Alive,
		},
		{Text: "n3 keeps damaged tables until it has copied their data again"}: {core.Fill{Kept: core.KeptWaiting}, core.Alive},
		{Text: "n3 keeps damaged tables with data that it could not copy again; stop it, use 'dynamo salvage DIR', and start it with the same disk", Urgent: true}: {
			core.Fill{Kept: core.KeptNeeded}, core.Alive,
		},
		{Text: "data may be lost: n3 has copied 1 partition from too few filled owners", Urgent: true}: {core.Fill{Partitions: 16, Incomplete: 1}, core.Alive},
	} {
		st := coretest.Status(t, "aaa")
		st.Members[2].Fill, st.Members[2].Status = c.fill, c.status
		status := nodestatus.Of(*st, time.UTC)
		if got := status.Notes(time.Now()); !slices.Contains(got, want) {
			t.Errorf("the notes are %+v; want %+v", got, want)
		}
	}
}

func TestNotesAboutUnverifiedDisks(t *testing.T) {
	for unverified, want := range map[bool]nodestatus.Note{
		true: {Text: "this node does not remove deleted keys until these members are removed, or confirm that its disk is not an old copy: n3"},
		false: {Urgent: true, Text: "this node replaces a disk that was an old copy, and takes no data from these members until their disks are verified: n3; " +
			"start or remove the dead members"},
	} {
		st := coretest.Status(t, "aaa")
		st.Unverified, st.Untrusted = unverified, append(st.Untrusted, "n3")
		status := nodestatus.Of(*st, time.UTC)
		if got := status.Notes(time.Now()); !slices.Contains(got, want) {
			t.Errorf("the notes are %+v; want %+v", got, want)
		}
	}
}

package wire

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// encode encodes a batch of any size.
func encode(now time.Duration, batch ...core.Envelope) []byte {
	var c Encoder
	return c.Encode(now, batch, alloc)
}

func alloc(size int) []byte { return make([]byte, size) }

// decodeAll returns all envelopes of a message.
func decodeAll(now time.Duration, b []byte) ([]core.Envelope, Result, error) {
	var out []core.Envelope
	var d Decoder
	r, err := d.Decode(now, b, func(e *core.Envelope) { out = append(out, *e) })
	return out, r, err
}

// diff compares messages by their meaning.
func diff(want, got any) string {
	return cmp.Diff(want, got,
		cmp.Comparer(func(a, b kvstore.Collection) bool { return a == b }),
		cmp.Comparer(version.Siblings.Equal),
		cmp.Comparer(version.Clock.Equal),
		cmp.Comparer(func(a, b kvstore.GuardedKey) bool { return a.Compare(b) == 0 }),
		cmp.Comparer(func(a, b *decision.Guard) bool { return a.NameOrZero() == b.NameOrZero() }),
		cmp.Comparer(func(a, b *ring.Layout) bool {
			return slices.Equal(a.AppendBinary(nil), b.AppendBinary(nil))
		}))
}

func genNode(t *rapid.T) id.Node {
	return id.Node(rapid.StringMatching(`[A-Za-z0-9._-]{1,64}`).Draw(t, "node"))
}

func genName(t *rapid.T) ring.Name {
	return ring.Name{Number: rapid.Uint64().Draw(t, "number"), Digest: rapid.Uint64().Draw(t, "digest")}
}

func genStamp(t *rapid.T) core.Stamp {
	return core.Stamp{
		Layout: genName(t),
		Phase:  rapid.SampledFrom([]core.Phase{core.PhaseNone, core.PhaseCopy, core.PhaseMoved, core.PhaseDone}).Draw(t, "phase"),
	}
}

func genKey(t *rapid.T) kvstore.Key {
	return kvstore.NewKey(rapid.SliceOfN(rapid.Byte(), 1, id.MaxKeyBytes).Draw(t, "key"))
}

// genAfter draws a key, or none.
func genAfter(t *rapid.T) kvstore.Key {
	if rapid.Bool().Draw(t, "from the start") {
		return kvstore.Key{}
	}
	return genKey(t)
}

// genBytes draws bytes, or nil.
func genBytes(t *rapid.T, label string) []byte {
	return bytesOrNil(rapid.SliceOfN(rapid.Byte(), 0, 200).Draw(t, label))
}

func genWriteID(t *rapid.T) (w version.WriteID) {
	copy(w[:], rapid.SliceOfN(rapid.ByteRange(1, 255), len(w), len(w)).Draw(t, "write ID"))
	return w
}

func genActor(t *rapid.T) version.Actor {
	return version.Actor{
		Node:  rapid.SampledFrom([]id.Node{"a", "b", "node-3"}).Draw(t, "actor's node"),
		Epoch: version.Epoch{Start: rapid.Uint64().Draw(t, "start"), Seq: 1},
	}
}

func genSet(t *rapid.T) version.Siblings {
	var s version.Siblings
	for range rapid.IntRange(0, 4).Draw(t, "writes") {
		var seen version.Clock
		if rapid.Bool().Draw(t, "has seen all") {
			seen = s.Clock
		}
		s, _ = s.Put(seen, genActor(t), version.Write{
			ID:        genWriteID(t),
			Tombstone: rapid.Bool().Draw(t, "tombstone"),
			Timestamp: rapid.Int64().Draw(t, "timestamp"),
			Data:      genBytes(t, "data"),
		})
	}
	return s
}

func genClock(t *rapid.T) version.Clock {
	c := genSet(t).Clock
	for range rapid.IntRange(0, 2).Draw(t, "dots") {
		c = c.With(version.Dot{Actor: genActor(t), Counter: rapid.Uint64Range(1, version.MaxCounter).Draw(t, "counter")})
	}
	return c
}

func genForward(t *rapid.T) *core.Forward {
	m := &core.Forward{
		Start:    rapid.Uint64().Draw(t, "receiver's start"),
		BeginBy:  time.Duration(rapid.Int64().Draw(t, "begin by")),
		Timeout:  time.Duration(rapid.Int64Range(0, int64(id.MaxMessageAge)).Draw(t, "timeout")),
		Attempt:  rapid.Uint32().Draw(t, "attempt"),
		Fallback: rapid.Bool().Draw(t, "fallback"),
		Op:       clientop.OpDelete,
		Key:      genKey(t),
		Options: clientop.Options{
			R:         rapid.IntRange(0, 5).Draw(t, "r"),
			W:         rapid.IntRange(0, 5).Draw(t, "w"),
			Quorum:    rapid.SampledFrom([]clientop.Quorum{clientop.QuorumDefault, clientop.QuorumSloppy, clientop.QuorumStrict}).Draw(t, "quorum"),
			Overwrite: rapid.Bool().Draw(t, "overwrite"),
			WriteID:   genWriteID(t),
			Expires:   rapid.Int64().Draw(t, "expires"),
			Previous:  rapid.Bool().Draw(t, "previous"),
			IfExists:  rapid.Bool().Draw(t, "if exists"),
		},
	}
	if rapid.Bool().Draw(t, "put") {
		m.Op, m.Value = clientop.OpPut, genBytes(t, "value")
	}
	if rapid.Bool().Draw(t, "has context") {
		m.Context = genClock(t)
	}
	return m
}

func genResult(t *rapid.T) clientop.Result {
	acknowledged := rapid.IntRange(0, 5).Draw(t, "acknowledged")
	return clientop.Result{
		Code:         contract.Code(rapid.IntRange(int(contract.CodeOK), int(contract.CodeRefused)).Draw(t, "code")),
		Outcome:      clientop.Outcome(rapid.IntRange(0, int(clientop.Unknown)).Draw(t, "outcome")),
		Acknowledged: acknowledged,
		Fallbacks:    rapid.IntRange(0, acknowledged).Draw(t, "fallbacks"),
		Number:       rapid.Int64().Draw(t, "number"),
		Required:     rapid.IntRange(0, 5).Draw(t, "required"),
		Set:          genSet(t),
		Context:      genClock(t),
	}
}

func genPullReply(t *rapid.T) *core.PullReply {
	m := &core.PullReply{Done: rapid.Bool().Draw(t, "done"), Through: genAfter(t), Unfilled: rapid.Bool().Draw(t, "unfilled")}
	m.Pause = time.Duration(rapid.IntRange(0, 1000).Draw(t, "pause")) * time.Millisecond
	for range rapid.IntRange(0, 3).Draw(t, "items") {
		m.Items = append(m.Items, clientop.Item{Key: genKey(t), Set: genSet(t)})
	}
	return m
}

func genMember(t *rapid.T) core.Member {
	return core.Member{
		ID:          genNode(t),
		Addr:        rapid.StringN(1, 20, MaxAddrBytes).Draw(t, "addr"),
		Zone:        rapid.StringN(0, 10, ring.MaxZoneBytes).Draw(t, "zone"),
		Datacentre:  rapid.StringN(0, 10, ring.MaxZoneBytes).Draw(t, "datacentre"),
		Weight:      rapid.Uint32Min(1).Draw(t, "weight"),
		Instance:    rapid.Uint64().Draw(t, "instance"),
		Start:       rapid.Uint64().Draw(t, "start"),
		Incarnation: rapid.Uint64().Draw(t, "incarnation"),
		Heartbeat:   rapid.Uint64().Draw(t, "heartbeat"),
		Changed:     rapid.Uint64().Draw(t, "changed"),
		State:       core.State(rapid.IntRange(int(core.Joining), int(core.Left)).Draw(t, "state")),
		Stamp:       genStamp(t),
		Synced:      genName(t),
		Delivered:   rapid.Bool().Draw(t, "delivered"),
		Stopped:     rapid.Bool().Draw(t, "stopped"),
		Renewed:     rapid.Uint64().Draw(t, "renewed"),
		Copied:      rapid.Uint64().Draw(t, "copied"),
		Fill:        genFill(t),
		Compared:    rapid.Uint64().Draw(t, "compared"),
		LostHints:   rapid.Uint64().Draw(t, "lost hints"),
		HomeID:      rapid.StringN(0, 10, ring.MaxZoneBytes).Draw(t, "site"),
	}
}

func genFill(t *rapid.T) (f core.Fill) {
	if rapid.Bool().Draw(t, "filled") {
		return f
	}
	f.Partitions = rapid.Uint32Range(0, id.MaxPartitions).Draw(t, "partitions")
	f.Left, f.Incomplete = rapid.Uint32Range(0, f.Partitions).Draw(t, "left"), rapid.Uint32().Draw(t, "incomplete")
	f.Bytes, f.BytesLeft, f.Rate = rapid.Uint64().Draw(t, "bytes"), rapid.Uint64().Draw(t, "bytes left"), rapid.Uint64().Draw(t, "rate")
	f.WaitsFor = rapid.SampledFrom([]id.Node{"", "n1"}).Draw(t, "waits for")
	return f
}

func genState(t *rapid.T) core.GossipState {
	s := core.GossipState{
		Cluster:    rapid.Uint64().Draw(t, "cluster"),
		Format:     core.Format(rapid.Uint32().Draw(t, "format")),
		DiskStamp:  rapid.Uint64().Draw(t, "disk stamp"),
		Remembers:  rapid.Uint64().Draw(t, "remembers"),
		Unverified: rapid.Bool().Draw(t, "unverified"),
		Wall:       rapid.Int64().Draw(t, "wall"),
	}
	for range rapid.IntRange(0, 4).Draw(t, "members") {
		s.Members = append(s.Members, genMember(t))
	}
	s.Layouts.Live = liveLayouts(t, rapid.IntRange(0, 2).Draw(t, "live"), rapid.IntRange(1, 5).Draw(t, "layout members"))
	s.Layouts.Phase = genStamp(t).Phase
	s.Digest = genDigest(t)
	s.Decided, s.Decisions = rapid.Uint64().Draw(t, "decided"), genDecisions(t)
	s.DatacentreID = rapid.StringN(0, 10, ring.MaxZoneBytes).Draw(t, "site")
	for range rapid.IntRange(0, 2).Draw(t, "sites") {
		s.Datacentres = append(s.Datacentres, core.DatacentreVersion{ID: rapid.StringN(0, 10, ring.MaxZoneBytes).Draw(t, "name"), Stamp: genStamp(t), Decided: rapid.Uint64().Draw(t, "decided there")})
	}
	s.Expect, s.Refusal = rapid.IntRange(0, 5).Draw(t, "expect"), rapid.StringN(0, 9, 9).Draw(t, "refusal")
	if rapid.Bool().Draw(t, "asks for records") {
		s.Wants = rapid.SliceOfN(rapid.Uint64(), 1, 5).Draw(t, "wants")
	}
	return s
}

// genDecisions draws decisions, or none.
func genDecisions(t *rapid.T) decision.State {
	if rapid.Bool().Draw(t, "nothing is decided") {
		return decision.State{}
	}
	s := decision.State{Number: rapid.Uint64Min(1).Draw(t, "number"), Replicas: 3, Quorums: ring.Quorums{R: 2, W: 2}}
	for range rapid.IntRange(0, 3).Draw(t, "disks") {
		disk := decision.Disk{Node: genNode(t), Instance: rapid.Uint64().Draw(t, "instance")}
		s = s.WithLeaving(decision.Leaving{Disk: disk}).WithRemoved(decision.Removal{Disk: disk})
		s.Voters = []decision.Disk{disk}
	}
	if rapid.Bool().Draw(t, "has a guard") {
		s.Guard = sampleGuard(t, s.Voters)
	}
	return s
}

func genBallot(t *rapid.T) decision.Ballot {
	return decision.Ballot{Round: rapid.Uint64().Draw(t, "round"), Start: rapid.Uint64().Draw(t, "start")}
}

func genVote(t *rapid.T) *core.Vote {
	q := decision.Question{Ballot: genBallot(t), Base: genDecisions(t)}
	if rapid.Bool().Draw(t, "second round") {
		q.Value = decision.State{Number: q.Base.Number + 1}
	}
	return &core.Vote{Question: q}
}

func genDigest(t *rapid.T) core.Digest {
	d := core.Digest{Buckets: 1 << rapid.IntRange(0, 10).Draw(t, "log of buckets")}
	for range rapid.IntRange(0, 3).Draw(t, "chunk") {
		b := core.Bucket{
			Index: rapid.Uint32().Draw(t, "index"), Processes: rapid.Uint64().Draw(t, "who"), Records: rapid.Uint64().Draw(t, "what"),
		}
		if rapid.Bool().Draw(t, "has heartbeats") {
			b.Heartbeats = rapid.SliceOfN(rapid.Uint64(), 1, 40).Draw(t, "heartbeats")
		}
		d.Chunk = append(d.Chunk, b)
	}
	for range rapid.IntRange(0, 3).Draw(t, "versions") {
		d.Versions = append(d.Versions, core.RecordVersion{
			Member: rapid.Uint64().Draw(t, "hash"), Incarnation: rapid.Uint64().Draw(t, "incarnation"),
			Changed: rapid.Uint64().Draw(t, "changed"), Heartbeat: rapid.Uint64().Draw(t, "heartbeat"),
		})
	}
	return d
}

// liveLayouts returns n layouts. Each one follows the previous one.
func liveLayouts(t rapid.TB, live, members int) []*ring.Layout {
	t.Helper()
	if live == 0 {
		return nil
	}
	var of []ring.Member
	for i := range members {
		of = append(of, ring.Member{ID: id.Node(fmt.Sprintf("n%d", i)), Zone: fmt.Sprintf("z%d", i%3), Weight: 1})
	}
	first, err := ring.Form(16, 3, of)
	if err != nil {
		t.Fatalf("forming a layout: %v", err)
	}
	if live == 1 {
		return []*ring.Layout{first}
	}
	second, err := first.Plan(2, append(of, ring.Member{ID: "new", Weight: 2}), 3)
	if err != nil {
		t.Fatalf("planning a layout: %v", err)
	}
	return []*ring.Layout{first, second}
}

func genRemoval(t *rapid.T) core.Message {
	round, members, set := rapid.Uint64().Draw(t, "round"), rapid.Uint64().Draw(t, "members"), rapid.Bool().Draw(t, "flag")
	return rapid.SampledFrom([]core.Message{
		&core.Track{
			Round: round, Members: members, Collect: set, Silent: []id.Node{"n3"}, Kind: core.RoundKind(round % uint64(core.RoundKinds)),
			FilterBytes: rapid.IntRange(1, core.MaxFilterBytes).Draw(t, "size"),
		},
		&core.Tracked{Serial: round, Empty: set, Changed: genBytes(t, "filter")},
		&core.Confirm{Round: round, Members: members, Keys: genKeyDigests(t)},
		&core.Confirmed{Except: genExcept(t)},
		&core.Forget{Round: round, Members: members, Keys: genKeyDigests(t)},
		&core.Forgotten{Except: genExcept(t)},
		&core.Poll{Members: members, Silent: []id.Node{"n3"}, Keys: genKeyDigests(t)},
		&core.Polled{Except: genExcept(t), Wall: int64(round), Quiet: time.Duration(members)},
		&core.Trim{Members: members, Keys: genKeyDigests(t)},
	}).Draw(t, "removal")
}

func genKeyDigests(t *rapid.T) (keys []core.KeyDigest) {
	for range rapid.IntRange(1, 4).Draw(t, "keys") {
		keys = append(keys, core.KeyDigest{Key: genKey(t), Digest: rapid.Uint64().Draw(t, "digest")})
	}
	return keys
}

// genExcept draws ascending indexes of keys.
func genExcept(t *rapid.T) (except []uint32) {
	for i := range uint32(core.MaxRemovalKeys) {
		if i%127 == 126 && rapid.Bool().Draw(t, "except") {
			except = append(except, i)
		}
	}
	return except
}

// genSearch draws a message that searches the leaves of a hash tree.
func genSearch(t *rapid.T) core.Message {
	depth := rapid.Uint8Range(1, merkle.MaxDepth).Draw(t, "depth")
	switch rapid.IntRange(0, 3).Draw(t, "search") {
	case 0:
		return &core.CellsAsk{Leaves: genNumbers(t, 1, 8), Depth: depth}
	case 1:
		m := &core.CellsReply{Depth: depth}
		for range rapid.IntRange(0, 4).Draw(t, "cells") {
			h := genHash(t)
			m.Cells = append(m.Cells, core.TreeCell{Sum: h[0], Weighted: h[1]})
		}
		return m
	case 2:
		m := &core.BucketAsk{After: genAfter(t)}
		for _, offset := range genNumbers(t, 1, core.MaxBucketLeaves) {
			m.Spans = append(m.Spans, core.TreeSpan{First: offset, Last: offset})
		}
		return m
	}
	return &core.BucketAsk{Leaves: genNumbers(t, 1, core.MaxBucketLeaves), After: genAfter(t)}
}

func genMessage(t *rapid.T) core.Message {
	switch rapid.IntRange(0, 24).Draw(t, "kind") {
	case 0:
		return &core.Apply{Key: genKey(t), Set: genSet(t), Whole: rapid.Uint64().Draw(t, "whole")}
	case 1:
		return &core.Applied{Rate: rapid.Int64().Draw(t, "rate")}
	case 2:
		return &core.Read{
			Key: genKey(t), Hints: rapid.Bool().Draw(t, "hints"), Write: version.WriteID{rapid.Byte().Draw(t, "write")},
			Known: rapid.Uint64().Draw(t, "known"),
		}
	case 3:
		return &core.ReadReply{
			Set: genSet(t), Replaced: rapid.Ptr(rapid.Custom(genClock), true).Draw(t, "replaced"),
			Unfilled: rapid.Bool().Draw(t, "unfilled"), Same: rapid.Uint64().Draw(t, "same"),
			Rate: rapid.Int64().Draw(t, "rate"),
		}
	case 4:
		return genForward(t)
	case 5:
		return &core.Forwarded{Result: genResult(t), Clock: time.Duration(rapid.Int64().Draw(t, "clock"))}
	case 6:
		known := rapid.SliceOfN(rapid.Uint64(), 1, 9).Draw(t, "known")
		return &core.Pull{Layout: genName(t), After: genAfter(t), Known: known, Until: genAfter(t), Hints: rapid.Bool().Draw(t, "hints")}
	case 7:
		return genPullReply(t)
	case 8:
		why := rapid.IntRange(int(core.RefusedStale), int(core.RefusedLate)).Draw(t, "refusal")
		return &core.Refused{
			Why: core.Refusal(why), Attempt: rapid.Uint32().Draw(t, "attempt"), Clock: time.Duration(rapid.Int64().Draw(t, "clock")),
			Searching: rapid.Bool().Draw(t, "searching"),
		}
	case 9:
		return &core.Gossip{State: genState(t)}
	case 10:
		nodes := genNumbers(t, 1, 40)
		m := &core.TreeCompare{Level: uint8(rapid.IntRange(0, 2).Draw(t, "level")), Nodes: nodes}
		for range nodes {
			m.Hashes = append(m.Hashes, genHash(t))
		}
		return m
	case 11:
		return &core.TreeDiffer{Differ: genNumbers(t, 0, 10), Unknown: genNumbers(t, 0, 10), Elsewhere: genNumbers(t, 0, 10)}
	case 12:
		return genSearch(t)
	case 13:
		m := &core.BucketReply{More: rapid.Bool().Draw(t, "more"), Pause: time.Duration(rapid.Int64().Draw(t, "pause"))}
		for range rapid.IntRange(0, 3).Draw(t, "keys") {
			m.Keys = append(m.Keys, core.KeyHash{Key: genKey(t), Hash: genHash(t)})
		}
		return m
	case 14:
		return &core.Hint{Key: genKey(t), Set: genSet(t), Owner: genNode(t)}
	case 15:
		return &core.Hinted{}
	case 16, 17, 18, 19:
		return genRemoval(t)
	case 20:
		return genVote(t)
	case 21:
		return &core.Voted{Answer: decision.Answer{
			Ballot: genBallot(t), Second: rapid.Bool().Draw(t, "second"), Yes: rapid.Bool().Draw(t, "yes"),
			Promised: genBallot(t), Accepted: genBallot(t), Value: genDecisions(t), Decided: genDecisions(t),
		}}
	case 22:
		return genList(t)
	case 23:
		p := genPullReply(t)
		return &core.Listed{Same: rapid.Bool().Draw(t, "same"), Unfilled: p.Unfilled, Items: p.Items, Through: p.Through, Done: p.Done}
	}
	return &core.GossipReply{State: genState(t)}
}

func genList(t *rapid.T) *core.List {
	return &core.List{
		After: genAfter(t), Hints: rapid.Bool().Draw(t, "hints"), Root: core.TreeHash{rapid.Uint64().Draw(t, "root")},
		Prefix: genBytes(t, "prefix"), Data: rapid.Bool().Draw(t, "data"),
		Limit: kvstore.Limit{Keys: rapid.IntRange(1, clientop.MaxListKeys).Draw(t, "keys"), Bytes: rapid.IntRange(1, clientop.MaxListBytes).Draw(t, "bytes")},
	}
}

// genNumbers draws ascending numbers, or nil.
func genNumbers(t *rapid.T, least, most int) []uint32 {
	var out []uint32
	next := uint32(0)
	for range rapid.IntRange(least, most).Draw(t, "numbers") {
		next += rapid.Uint32Range(1, 1000).Draw(t, "step")
		out = append(out, next)
	}
	return out
}

func genHash(t *rapid.T) core.TreeHash {
	return core.TreeHash{rapid.Uint64().Draw(t, "low"), rapid.Uint64().Draw(t, "high")}
}

// genBatch draws envelopes with the same From, To, Cluster and Instance. Their deadlines are after
// now, by at most id.MaxMessageAge.
func genBatch(t *rapid.T, now time.Duration) []core.Envelope {
	shared := core.Envelope{From: genNode(t), Cluster: rapid.Uint64().Draw(t, "cluster"), Instance: rapid.Uint64().Draw(t, "instance")}
	if rapid.Bool().Draw(t, "receiver is known") {
		shared.To = genNode(t)
	}
	batch := make([]core.Envelope, rapid.IntRange(1, 5).Draw(t, "envelopes"))
	for i := range batch {
		e := shared
		e.Msg = rapid.OneOf(rapid.Custom(genMessage), rapid.Custom(genMessage), rapid.Custom(genGuarded)).Draw(t, "message")
		e.Reply = isReply(t, e.Msg)
		e.Req = core.ReqID(rapid.Uint64().Draw(t, "req"))
		e.Start = rapid.Uint64().Draw(t, "start")
		e.Partition = ring.Partition(rapid.Uint32Max(id.MaxPartitions-1).Draw(t, "partition"))
		e.Stamp = genStamp(t)
		e.Trace = genTrace(t)
		e.Deadline = now + time.Duration(rapid.Int64Range(1, int64(id.MaxMessageAge)).Draw(t, "remaining"))
		batch[i] = e
	}
	return batch
}

func genTrace(t *rapid.T) *clientop.Trace {
	if !rapid.Bool().Draw(t, "traced") {
		return nil
	}
	b := rapid.SliceOfN(rapid.ByteRange(1, 255), traceBytes, traceBytes).Draw(t, "trace")
	return &clientop.Trace{ID: [16]byte(b), Span: clientop.SpanID(b[16:])}
}

func isReply(t rapid.TB, m core.Message) bool {
	t.Helper()
	switch m.(type) {
	case *core.Apply, *core.Slice, *core.Relay, *core.Hint, *core.Read, *core.Forward, *core.Pull, *core.Gossip, *core.TreeCompare, *core.BucketAsk,
		*core.CellsAsk, *core.Confirm, *core.Forget, *core.Vote, *core.List, *core.Propose, *core.Prepare, *core.Accept, *core.Erase, *core.Scan,
		*core.Follow, *core.Lease, *core.Changed, *core.Track, *core.Poll, *core.Trim, *core.Barrier, *core.Published, *core.ScriptAsk,
		*core.Subscribers, *core.ClientsAsk, *core.ReadMany, *core.Listen:
		return false
	case *core.ReadManyReply, *core.Applied, *core.Relayed, *core.Hinted, *core.ReadReply, *core.Forwarded, *core.PullReply, *core.Refused, *core.GossipReply,
		*core.TreeDiffer, *core.CellsReply, *core.BucketReply, *core.Confirmed, *core.Forgotten, *core.Voted, *core.Listed,
		*core.Postponed, *core.Polled, *core.ListenReply,
		*core.Proposed, *core.Prepared, *core.Accepted, *core.Scanned, *core.Followed, *core.Tracked, *core.BarrierReply, *core.ScriptReply,
		*core.SubscribersReply, *core.ClientsReply:
		return true
	}
	t.Fatalf("is %T a reply?", m)
	return false
}

// samples returns one message of each kind. No field is zero.
func samples(tb testing.TB) []core.Message {
	tb.Helper()
	actor := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 7, Seq: 1}}
	w := version.Write{ID: version.WriteID{1, 2}, Timestamp: 1234567, Data: []byte("value")}
	set, dot := version.Siblings{}.Put(version.Clock{}, actor, w)
	name := ring.Name{Number: 3, Digest: 4}
	disk, ballot := decision.Disk{Node: "n1", Instance: 2}, decision.Ballot{Round: 3, Start: 4}
	decided := decision.State{
		Number: 5, Voters: []decision.Disk{disk}, Leaving: []decision.Leaving{{Disk: disk, Replacement: "n2"}},
		Removed: []decision.Removal{{Disk: disk, Forced: true, Until: math.MaxUint64}}, Replicas: 3, Quorums: ring.Quorums{R: 2, W: 2},
		Moved: name, Cancelled: name, Stop: decision.Stop{Node: "n1", Start: 6, Until: 7}, Format: 8, Home: "eu", Drain: 9,
		Database0:          decision.Database0{Number: 2, Meaning: decision.Guarded, Explicit: true},
		Datacentres:        []decision.Datacentre{{Name: "us", Replicas: 3, Quorums: ring.Quorums{R: 2, W: 2}, Founders: []decision.Disk{disk}, Layout: name}},
		RemovedDatacentres: []decision.RemovedDatacentre{{ID: "0123", Name: "us"}},
		Guard:              sampleGuard(tb, []decision.Disk{disk}),
		Fallbacks:          decision.Fallbacks{Limit: 3, EverLimited: true},
		Line:               decision.Line{{Number: 2, ID: 1 << 63}},
	}
	next := decided
	next.Number++
	undelivered := core.Undelivered{Known: true, Unowned: true}
	undelivered.Add(3, "n2")
	state := core.GossipState{
		Cluster: 9, Format: core.FormatNewest, DiskStamp: 10, Remembers: 11, Unverified: true, Sources: []uint64{13}, Vouches: true, Voted: 12,
		Members: []core.Member{{
			ID: "n1", Addr: "127.0.0.1:7171", Zone: "z", Datacentre: "d", Weight: 1, Instance: 2, Start: 3,
			Incarnation: 4, Heartbeat: 5, Changed: 3, State: core.Active,
			Stamp: core.Stamp{Layout: name, Phase: core.PhaseDone}, Synced: name,
			Delivered: true, Stopped: true, DiskHangs: true, AcceptsLoss: true, DiskFull: true, HomeID: "us", Renewed: 6, Copied: 7, Compared: 8, LostHints: 9, Lag: core.Lag{Keys: 9, Comparing: true},
			Fill:        core.Fill{Partitions: 9, Left: 8, Bytes: 7, BytesLeft: 6, Rate: 5, Incomplete: 4, WaitsFor: "n2", Kept: core.KeptNeeded},
			CacheLimits: "2=1GiB", IP: "10.0.0.1", RedisDatabase0: 2, Undelivered: undelivered,
			Redis: core.RedisOffer{Addr: "db.example:6379", Readiness: core.ReadinessFull, SentinelUsed: true, SentinelAddr: "db.example:26379", Claim: 7, Recovering: true},
		}},
		Layouts: core.LayoutState{Live: liveLayouts(tb, 2, 3), Phase: core.PhaseCopy},
		Digest: core.Digest{
			Buckets:  4,
			Chunk:    []core.Bucket{{Index: 3, Processes: 11, Records: 12, Heartbeats: []uint64{5, 0, 1 << 40}}},
			Versions: []core.RecordVersion{{Member: 13, Incarnation: 2, Changed: 6, Heartbeat: 7}},
		},
		Wants:        []uint64{14, 15},
		DatacentreID: "us", Datacentres: []core.DatacentreVersion{{ID: "ap", Stamp: core.Stamp{Layout: name, Phase: core.PhaseDone}, Decided: 6, Line: decided.Line}},

		Decided: 5, Line: decided.Line, Decisions: decided, Expect: 3, Refusal: "node n1 was removed", Wall: 13,
	}
	return append([]core.Message{
		&core.Apply{Key: kvstore.NewKey("key"), Set: set, Whole: 7},
		&core.Applied{Rate: 8},
		&core.Read{Key: kvstore.NewKey("key"), Hints: true, Write: w.ID, Known: 7, Head: true, Allowance: 8},
		&core.ReadReply{Set: set, Replaced: new(version.DotClock(dot)), Unfilled: true, Kept: true, Same: 7, Rate: 8, Omitted: 9},
		&core.Forward{
			Start: 1, BeginBy: time.Minute, Timeout: time.Second, Attempt: 2, Fallback: true, Op: clientop.OpPut, Key: kvstore.NewKey("key"),
			Value: []byte("value"), Context: version.DotClock(dot), Counts: types.UnknownCounts,
			Options: clientop.Options{Fetch: clientop.FetchHead, R: 2, W: 3, Quorum: clientop.QuorumStrict, Overwrite: true, WriteID: w.ID, Expires: 12, Previous: true, IfExists: true, Repeat: clientop.RepeatNamed, Attempt: 2},
		},
		&core.Forwarded{Result: clientop.Result{
			Code: contract.CodeQuorum, Outcome: clientop.Unknown, Acknowledged: 1, Fallbacks: 1, Required: 2, Set: set, Context: set.Clock, Number: -1,
			Found: &types.Snapshot{Type: types.Map, Fields: []types.Field{{Name: []byte("a"), Value: []byte("1")}}, Expires: 5, At: 6},
		}, Clock: time.Minute},
		&core.Pull{Layout: name, After: kvstore.NewKey("key"), Known: []uint64{1, 1 << 63}, Until: kvstore.NewKey("kez"), Hints: true, Root: core.TreeHash{1, 2}},
		&core.PullReply{Items: []clientop.Item{{Key: kvstore.NewKey("key"), Set: set}}, Done: true, Through: kvstore.NewKey("kez"), Unfilled: true, Kept: true, Pause: time.Second},
		&core.List{After: kvstore.NewKey("key"), Hints: true, Root: core.TreeHash{1, 2}, Prefix: []byte("k"), Limit: kvstore.Limit{Keys: 5, Bytes: 6}, Data: true},
		&core.Listed{Same: true, Unfilled: true, Pause: 7, Items: []clientop.Item{{Key: kvstore.NewKey("key"), Set: set}}, Through: kvstore.NewKey("kez"), Done: true},
		&core.Refused{Why: core.RefusedBehind, Attempt: 2, Clock: time.Minute, Searching: true},
		&core.Hint{Key: kvstore.NewKey("key"), Set: set, Owner: "n3"},
		&core.Hinted{},
		&core.Slice{Items: []clientop.Item{{Key: kvstore.NewKey("key"), Set: set}}},
		&core.Relay{Key: kvstore.NewKey("key"), Set: set, Whole: 7},
		&core.Relayed{},
		&core.Gossip{State: state},
		&core.GossipReply{State: state},
		&core.Vote{Question: decision.Question{Ballot: ballot, Base: decided, Value: next}},
		&core.Voted{Answer: decision.Answer{
			Ballot: ballot, Second: true, Yes: true, Promised: ballot, Accepted: ballot, Value: next, Decided: decided,
		}},
		&core.TreeCompare{Level: 2, Nodes: []uint32{3, 1000}, Hashes: []core.TreeHash{{1, 2}, {3, 4}}},
		&core.TreeDiffer{Differ: []uint32{1, 2}, Unknown: []uint32{3}, Elsewhere: []uint32{4, 5}},
		&core.CellsAsk{Leaves: []uint32{1, 1023}, Depth: 9},
		&core.CellsReply{Depth: 1, Cells: []core.TreeCell{{Sum: 1, Weighted: 2}, {Sum: 3, Weighted: 4}}},
		&core.BucketAsk{Leaves: []uint32{1, 1023}, Spans: []core.TreeSpan{{First: 1, Last: 1}, {First: 4, Last: 7}}, After: kvstore.NewKey("key")},
		&core.BucketReply{Keys: []core.KeyHash{{Key: kvstore.NewKey("key"), Hash: core.TreeHash{5, 6}}}, More: true, Pause: time.Second},
		&core.Barrier{Target: "us", Serial: 1, Members: 2, Skipped: []id.Node{"n3"}, Progress: core.BarrierProgress{Step: core.StepCross, Left: 4, WaitsFor: "n5"}},
		&core.Published{Before: 7, Quiet: time.Second, Messages: []core.Publication{{Channel: []byte("news"), Data: []byte("a")}}, Offset: 5, More: true},
		&core.BarrierReply{Shards: 1, Left: 2, WaitsFor: "n3", Cancelled: true},
		&core.Track{Round: 1, Members: 2, Kind: core.RoundIdleClocks, FilterBytes: 3, Collect: true, Silent: []id.Node{"n3"}},
		&core.Poll{Members: 2, Silent: []id.Node{"n3"}, Keys: []core.KeyDigest{{Key: kvstore.NewKey("key"), Digest: 3, Clock: set.Clock}}},
		&core.Polled{Copies: []clientop.Item{{Key: kvstore.NewKey("key"), Set: set}}, Except: []uint32{4}, Wall: 5, Quiet: 6},
		&core.Trim{Members: 2, Keys: []core.KeyDigest{{Key: kvstore.NewKey("key"), Digest: 3, Clock: set.Clock}}},
		&core.Tracked{Serial: 1, Empty: true, Changed: []byte{1, 2, 3}, Quiet: 4, Epochs: 5},
		&core.Confirm{Round: 1, Members: 2, Keys: []core.KeyDigest{{Key: kvstore.NewKey("key"), Digest: 3, Clock: set.Clock}}, DiscardHints: true},
		&core.Confirmed{Except: []uint32{4, 1023}},
		&core.Forget{Round: 1, Members: 2, Keys: []core.KeyDigest{{Key: kvstore.NewKey("key"), Digest: 3, Clock: set.Clock}}},
		&core.Forgotten{Except: []uint32{0, 4}},
		&core.Follow{
			Collection: kvstore.NewCollection(16, "inbox"), Prefix: []byte("p"), Continues: true, After: clientop.Arrival{Run: 1, Number: 2},
			Listed: []byte("p1"), Root: core.TreeHash{3, 4}, NextExpiry: 5,
			Reached: 6, Keys: []string{"p2"}, Survey: core.SurveyList, ByPrefix: true, Repairs: []clientop.Item{{Key: kvstore.NewKey("p3"), Set: set}},
		},
		&core.Followed{
			Reset: true, Listing: true, Items: []clientop.Item{{Key: kvstore.NewCollection(16, "inbox").Row([]byte("p1")), Set: set}},
			Through: clientop.Arrival{Run: 1, Number: 2}, Listed: []byte("p1"), Current: true, Root: core.TreeHash{3, 4}, NextExpiry: 5, Owners: 3, Full: true,
			Marks: []core.Mark{{SortKey: "p2", Digest: 7, Number: 8}}, Latest: 9,
		},
		&core.Lease{Topic: 7},
		&core.Changed{Topic: 7},
		&core.ScriptAsk{SHA: [20]byte{1, 19: 2}},
		&core.ScriptReply{Found: true, Source: []byte("return 1"), Age: time.Second},
		&core.Subscribers{Number: 2, After: 1, Replaces: true, Counts: []core.SubscriberCount{{Name: "n*", IsPattern: true, Count: 3}}},
		&core.SubscribersReply{Number: 2, Lost: true},
		&core.ClientsAsk{User: "ann", After: 7},
		&core.ClientsReply{Lines: []byte("id=8\n"), Next: 8},
	}, guardedSamples()...)
}

// sampleEnvelope returns an envelope with a message. No field is zero except Addr and CanWait,
// which are not encoded.
func sampleEnvelope(tb testing.TB, m core.Message) core.Envelope {
	tb.Helper()
	return core.Envelope{
		From: "n1", To: "n2", Cluster: 5, Instance: 10, Req: core.NewReqID(1, core.MachineHandoff, 2, 3),
		Start: 8, Voted: 9, Traffic: core.TrafficBusy, Reply: isReply(tb, m), Partition: 4,
		Stamp:    core.Stamp{Layout: ring.Name{Number: 6, Digest: 7}, Phase: core.PhaseMoved},
		Deadline: time.Second, Trace: &clientop.Trace{ID: [16]byte{9}, Span: clientop.SpanID{7: 10}}, Msg: m,
	}
}

package sim

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
)

// tracer hashes every step and its effects, so that two runs of a seed can be compared exactly.
// It can also write them as text.
type tracer struct {
	digest *xxhash.Digest
	buf    []byte
	out    *bufio.Writer // nil: no text is written
	steps  uint64
}

func newTracer(w io.Writer) *tracer {
	t := &tracer{digest: xxhash.New(), buf: make([]byte, 0, 512)}
	if w != nil {
		t.out = bufio.NewWriterSize(w, 1<<20)
	}
	return t
}

// begin starts the record of one step.
func (t *tracer) begin(at time.Duration, node, loop int, kind inputKind) {
	t.steps++
	t.buf = t.buf[:0]
	t.numbers(uint64(at), uint64(node), uint64(loop), uint64(kind))
}

// end adds the record to the hash.
func (t *tracer) end() { _, _ = t.digest.Write(t.buf) } // it never returns an error

func (t *tracer) numbers(n ...uint64) {
	for _, v := range n {
		t.buf = binary.AppendUvarint(t.buf, v)
	}
}

func (t *tracer) text(s string) {
	t.numbers(uint64(len(s)))
	t.buf = append(t.buf, s...)
}

func (t *tracer) bytes(b []byte) { t.numbers(uint64(len(b)), xxhash.Sum64(b)) }

// printf writes a line of text.
func (t *tracer) printf(at time.Duration, format string, args ...any) {
	if t.out == nil {
		return
	}
	_, _ = fmt.Fprintf(t.out, "%12.6f ", at.Seconds()) // flush returns the error
	_, _ = fmt.Fprintf(t.out, format, args...)
	_ = t.out.WriteByte('\n')
}

// flush writes the buffered text.
func (t *tracer) flush() error {
	if t.out == nil {
		return nil
	}
	return t.out.Flush()
}

func (t *tracer) input(in *input) {
	switch in.kind {
	case inDeliver, inSendFailed:
		t.envelope(in.env)
	case inSubmit:
		r := in.req
		t.numbers(uint64(r.Req), uint64(r.Op), uint64(r.Deadline), uint64(r.Options.R), uint64(r.Options.W), uint64(r.Options.Repair), uint64(r.Context.Len()))
		t.bytes(r.Key.Bytes())
		t.bytes((&core.Forward{Value: r.Value, Update: r.Update}).Argument())
	case inDurable:
		t.numbers(in.batch)
	case inView:
		stamp := in.view.Stamp()
		t.numbers(stamp.Layout.Number, stamp.Layout.Digest, uint64(stamp.Phase), uint64(len(in.view.Peers)))
		for i := range in.view.Peers {
			peer := &in.view.Peers[i]
			t.numbers(uint64(peer.Status), uint64(peer.Circuit.State), uint64(peer.Circuit.Generation))
		}
		if b := in.view.Budget; b != nil {
			t.numbers(uint64(b.Slots), uint64(b.BytesPerSlot))
		}
		if r := in.view.Space; r != nil {
			t.numbers(uint64(r.State), r.Allowance, r.Measurement)
		}
	case inReport:
		t.text(string(in.report.Peer))
		t.numbers(uint64(in.report.OK), uint64(in.report.Failed), uint64(in.report.Latency))
		t.numbers(uint64(in.report.Calls.Generation), uint64(in.report.Calls.OK), uint64(in.report.Calls.Failed))
	case inShard:
		t.numbers(uint64(in.shard.Shard), in.shard.Stamp.Layout.Number, uint64(in.shard.Stamp.Phase), in.shard.Synced.Number, uint64(in.shard.PullsLeft))
		t.numbers(in.shard.Hints.Bytes, in.shard.Hints.Stored, in.shard.Hints.Delivered, in.shard.Hints.Refused)
		t.numbers(in.shard.Repairs.Sent, in.shard.Repairs.Own, in.shard.Repairs.Dropped, in.shard.Repairs.Waited)
		t.numbers(in.shard.Forgetting.Reaped, in.shard.Forgetting.Pruned, in.shard.Forgetting.Cancelled)
	case inLoad:
		t.numbers(uint64(in.load.Shard), uint64(in.load.Held), uint64(in.load.Wanted), in.load.Waits)
		for _, d := range in.load.Latencies {
			t.numbers(uint64(d))
		}
	case inSpace:
		t.numbers(in.space.Left, in.space.Total, in.space.Need)
	case inTick, inBegin, inJoin:
	}
}

func (t *tracer) envelope(e *core.Envelope) {
	t.text(string(e.From))
	t.text(string(e.To))
	kind, payload := describe(e.Msg)
	flag := uint64(0)
	if e.Reply {
		flag = 1
	}
	t.numbers(uint64(e.Req), flag, e.Start, uint64(e.Partition), e.Stamp.Layout.Number, uint64(e.Stamp.Phase), uint64(e.Deadline), uint64(kind), payload)
}

// effects adds the effects that a step has added to out since before.
func (t *tracer) effects(out *core.Out, before *outLengths) {
	for _, w := range out.Writes[before.writes:] {
		t.bytes(w.Key)
		t.bytes(w.Value)
	}
	for i := before.sends; i < len(out.Sends); i++ {
		t.envelope(&out.Sends[i])
	}
	for i := before.sendsHeld; i < len(out.SendsHeld); i++ {
		t.envelope(&out.SendsHeld[i])
	}
	for i := before.replies; i < len(out.Replies); i++ {
		t.reply(&out.Replies[i])
	}
	for i := before.repliesHeld; i < len(out.RepliesHeld); i++ {
		t.reply(&out.RepliesHeld[i])
	}
	for _, span := range out.Spans[before.spans:] {
		t.span(&span)
	}
	for _, span := range out.SpansHeld[before.spansHeld:] {
		t.span(&span)
	}
	for _, c := range out.Statuses[before.statuses:] {
		t.text(string(c.Peer))
		t.numbers(uint64(c.From), uint64(c.To))
	}
	for _, addr := range out.Reached[before.reached:] {
		t.text(addr)
	}
}

func (t *tracer) reply(r *core.Reply) {
	t.numbers(uint64(r.Request.Req), uint64(r.Result.Code), uint64(r.Result.Outcome), uint64(r.Result.Acknowledged), uint64(r.Result.Fallbacks),
		uint64(r.Result.Set.Size()), uint64(r.Result.Context.Len()))
}

// messageKind is the kind of a message in traces.
type messageKind uint8

const (
	msgApply messageKind = iota + 1
	msgApplied
	msgRead
	msgReadReply
	msgForward
	msgForwarded
	msgPull
	msgPullReply
	msgRefused
	msgGossip
	msgGossipReply
	msgTreeCompare
	msgTreeDiffer
	msgBucketAsk
	msgBucketReply
	msgHint
	msgHinted
	msgConfirm
	msgConfirmed
	msgForget
	msgForgotten
	msgVote
	msgVoted
	msgRelay
	msgRelayed
	msgList
	msgListed
)

// String returns the name of the message.
func (k messageKind) String() string {
	names := [...]string{
		"?", "apply", "applied", "read", "read-reply", "forward", "forwarded", "pull", "pull-reply", "refused", "gossip", "gossip-reply",
		"tree-compare", "tree-differ", "bucket-ask", "bucket-reply", "hint", "hinted",
		"confirm", "confirmed", "forget", "forgotten", "vote", "voted", "relay", "relayed", "list", "listed",
	}
	if int(k) < len(names) {
		return names[k]
	}
	return names[0]
}

// describe returns the kind of a message, and a hash of parts of its content.
func describe(m core.Message) (messageKind, uint64) {
	switch m := m.(type) {
	case *core.Apply:
		return msgApply, xxhash.Sum64(m.Key.Bytes()) + uint64(m.Set.Size())
	case *core.Applied:
		return msgApplied, 0
	case *core.Hint:
		return msgHint, xxhash.Sum64(m.Key.Bytes()) + uint64(m.Set.Size()) + xxhash.Sum64String(string(m.Owner))
	case *core.Hinted:
		return msgHinted, 0
	case *core.Relay:
		return msgRelay, xxhash.Sum64(m.Key.Bytes()) + uint64(m.Set.Size())
	case *core.Relayed:
		return msgRelayed, 0
	case *core.Read:
		if m.Hints {
			return msgRead, xxhash.Sum64(m.Key.Bytes()) + 1
		}
		return msgRead, xxhash.Sum64(m.Key.Bytes())
	case *core.ReadReply:
		return msgReadReply, uint64(m.Set.Size())
	case *core.Forward:
		return msgForward, xxhash.Sum64(m.Key.Bytes()) + m.Start + uint64(m.Limit)
	case *core.Forwarded:
		return msgForwarded, uint64(m.Result.Code)<<8 + uint64(m.Result.Outcome)
	case *core.Pull:
		return msgPull, m.Layout.Digest + xxhash.Sum64(m.After.Bytes())
	case *core.PullReply:
		return msgPullReply, uint64(len(m.Items))
	case *core.Refused:
		return msgRefused, uint64(m.Why)
	case *core.Gossip:
		return msgGossip, gossipSum(&m.State)
	case *core.GossipReply:
		return msgGossipReply, gossipSum(&m.State)
	case *core.TreeCompare:
		return msgTreeCompare, uint64(m.Level)<<32 + uint64(len(m.Nodes)) + m.Hashes[0][0]
	case *core.TreeDiffer:
		return msgTreeDiffer, uint64(len(m.Differ))<<32 + uint64(len(m.Unknown))<<16 + uint64(len(m.Elsewhere))
	case *core.BucketAsk:
		return msgBucketAsk, uint64(len(m.Leaves))<<32 + xxhash.Sum64(m.After.Bytes())
	case *core.BucketReply:
		return msgBucketReply, uint64(len(m.Keys))
	case *core.Confirm:
		return msgConfirm, keysSum(m.Keys) + m.Round + m.Members
	case *core.Confirmed:
		return msgConfirmed, uint64(len(m.Except))
	case *core.Forget:
		return msgForget, keysSum(m.Keys) + m.Round + m.Members
	case *core.Forgotten:
		return msgForgotten, uint64(len(m.Except))
	case *core.Vote:
		return msgVote, m.Question.Ballot.Round<<32 + m.Question.Base.Number<<1 + min(m.Question.Value.Number, 1)
	case *core.Voted:
		return msgVoted, m.Answer.Ballot.Round<<32 + m.Answer.Decided.Number + m.Answer.Promised.Round
	case *core.List:
		return msgList, xxhash.Sum64(m.Prefix) + xxhash.Sum64(m.After.Bytes())
	case *core.Listed:
		return msgListed, uint64(len(m.Items))
	}
	return 0, 0
}

// gossipSum returns a hash of gossiped data.
func gossipSum(s *core.GossipState) uint64 {
	sum := uint64(len(s.Members))<<32 + s.Layouts.Stamp().Layout.Number
	for i := range s.Members {
		sum = sum*31 + s.Members[i].Incarnation<<32 + s.Members[i].Heartbeat
	}
	for i := range s.Digest.Chunk {
		b := &s.Digest.Chunk[i]
		sum = sum*31 + b.Processes + b.Records
		for _, beat := range b.Heartbeats {
			sum = sum*31 + beat
		}
	}
	for _, v := range s.Digest.Versions {
		sum = sum*31 + v.Member + v.Changed<<32 + v.Heartbeat
	}
	for _, hash := range s.Wants {
		sum = sum*31 + hash
	}
	return sum
}

func keysSum(keys []core.KeyDigest) (sum uint64) {
	for i := range keys {
		sum = mix(sum ^ xxhash.Sum64(keys[i].Key.Bytes()) ^ keys[i].Digest)
	}
	return sum
}

func gossipText(s *core.GossipState) string {
	var b strings.Builder
	for i := range s.Members {
		m := &s.Members[i]
		fmt.Fprintf(&b, " %s#%d.%d", m.ID, m.Incarnation, m.Heartbeat)
	}
	for i := range s.Digest.Chunk {
		fmt.Fprintf(&b, " %v", s.Digest.Chunk[i].Heartbeats)
	}
	if len(s.Digest.Versions)+len(s.Wants) > 0 {
		fmt.Fprintf(&b, " %d versions, %d wanted", len(s.Digest.Versions), len(s.Wants))
	}
	return b.String()
}

// envelopeText describes a message in one line.
func envelopeText(e *core.Envelope) string {
	kind, _ := describe(e.Msg)
	detail := ""
	switch m := e.Msg.(type) {
	case *core.Apply:
		detail = fmt.Sprintf(" %s %s", m.Key, m.Set.Clock)
	case *core.Hint:
		detail = fmt.Sprintf(" %s %s for %v", m.Key, m.Set.Clock, m.Owner)
	case *core.Relay:
		detail = fmt.Sprintf(" %s %s", m.Key, m.Set.Clock)
	case *core.Read:
		detail = fmt.Sprintf(" %s hints %v", m.Key, m.Hints)
	case *core.ReadReply:
		detail = fmt.Sprintf(" %s", m.Set.Clock)
	case *core.Forward:
		detail = fmt.Sprintf(" %s %v id %v fallback %v", m.Key, m.Op, m.Options.WriteID, m.Fallback)
	case *core.Forwarded:
		detail = fmt.Sprintf(" %v %v %v", m.Result.Code, m.Result.Outcome, m.Result.Context)
	case *core.Pull:
		detail = fmt.Sprintf(" %v after %s", m.Layout, m.After)
	case *core.PullReply:
		detail = fmt.Sprintf(" %d items, done %v", len(m.Items), m.Done)
	case *core.Refused:
		detail = " " + m.Why.String()
	case *core.Gossip:
		detail = gossipText(&m.State)
	case *core.GossipReply:
		detail = gossipText(&m.State)
	case *core.TreeCompare:
		detail = fmt.Sprintf(" level %d, %d nodes", m.Level, len(m.Nodes))
	case *core.TreeDiffer:
		detail = fmt.Sprintf(" %d differ, %d unknown, %d elsewhere", len(m.Differ), len(m.Unknown), len(m.Elsewhere))
	case *core.BucketAsk:
		detail = fmt.Sprintf(" leaves %v after %s", m.Leaves, m.After)
	case *core.BucketReply:
		detail = fmt.Sprintf(" %d keys, more %v", len(m.Keys), m.More)
	case *core.Confirm:
		detail = fmt.Sprintf(" round %d again %v members %x %s", m.Round, m.Again, m.Members, keysText(m.Keys))
	case *core.Confirmed:
		detail = fmt.Sprintf(" except %d", m.Except)
	case *core.Forget:
		detail = fmt.Sprintf(" round %d members %x %s", m.Round, m.Members, keysText(m.Keys))
	case *core.Forgotten:
		detail = fmt.Sprintf(" except %d", m.Except)
	case *core.Vote:
		detail = fmt.Sprintf(" %+v", m.Question)
	case *core.Voted:
		detail = fmt.Sprintf(" %+v", m.Answer)
	case *core.List:
		detail = fmt.Sprintf(" %s hints %v", m.Prefix, m.Hints)
	case *core.Listed:
		detail = fmt.Sprintf(" %d items, done %v", len(m.Items), m.Done)
	}
	to := e.To
	if to == "" {
		to = id.Node("@" + e.Addr)
	}
	return fmt.Sprintf("%v %v→%v req %v p%d %v%s", kind, e.From, to, e.Req, e.Partition, e.Stamp, detail)
}

func keysText(keys []core.KeyDigest) string {
	var b strings.Builder
	for i := range keys {
		fmt.Fprintf(&b, " %s=%x", keys[i].Key, keys[i].Digest)
	}
	return b.String()
}

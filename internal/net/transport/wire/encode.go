package wire

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// keepScratch limits the memory for sets that an Encoder keeps between two messages. It is
// enough for a full batch.
const keepScratch = 2 * MaxBatchBytes

// Encoder encodes batches. It reuses its memory, so that messages for puts and gets need no
// allocations. The zero value is ready to use, by one goroutine at a time.
type Encoder struct {
	batch peerpb.Batch
	slots []*slot
	sets  []byte // memory for the encoded sets and clocks of the current batch
}

// slot has the structs of one envelope with a frequent message, which are reused for
// encoding and decoding.
type slot struct {
	envelope  peerpb.Envelope
	trace     [traceBytes]byte
	apply     peerpb.Apply
	applyOf   peerpb.Envelope_Apply
	applied   peerpb.Applied
	appliedOf peerpb.Envelope_Applied
	read      peerpb.Read
	readOf    peerpb.Envelope_Read
	reply     peerpb.ReadReply
	replyOf   peerpb.Envelope_ReadReply
	ofRound   *roundSlot // nil before its first use
}

func newSlot() *slot {
	s := new(slot)
	s.applyOf.Apply = &s.apply
	s.appliedOf.Applied = &s.applied
	s.readOf.Read = &s.read
	s.replyOf.ReadReply = &s.reply
	return s
}

func (s *slot) reset() {
	s.envelope.Reset()
	s.apply.Reset()
	s.applied.Reset()
	s.read.Reset()
	s.reply.Reset()
	s.ofRound.release()
}

// Encode encodes a batch into memory from alloc and returns this memory. It calls alloc
// once with the exact length. The envelopes must have the same From, To, Cluster and
// Instance. now is Mono, and no deadline may have passed. A deadline that is later than
// id.MaxMessageAge is reduced to that. Encode does not keep references to the envelopes.
func (c *Encoder) Encode(now time.Duration, envelopes []core.Envelope, alloc func(size int) []byte) []byte {
	c.fill(now, envelopes)
	b := marshalBatch(&c.batch, alloc)
	c.release(len(envelopes))
	return b
}

// fill creates the batch for the envelopes. The caller must call release afterwards.
func (c *Encoder) fill(now time.Duration, envelopes []core.Envelope) {
	first := &envelopes[0]
	c.batch.From, c.batch.To, c.batch.Cluster, c.batch.Instance = string(first.From), string(first.To), first.Cluster, first.Instance
	for i := range envelopes {
		if i == len(c.slots) {
			c.slots = append(c.slots, newSlot())
		}
		c.batch.Envelopes = append(c.batch.Envelopes, &c.slots[i].envelope)
		c.envelope(c.slots[i], now, &envelopes[i])
	}
}

// release releases the messages of the first n slots.
func (c *Encoder) release(n int) {
	for _, s := range c.slots[:n] {
		s.envelope.Message = nil
		s.apply.Key, s.apply.Set, s.read.Key, s.read.WriteId = nil, nil, nil, nil
		s.reply.Set, s.reply.ReplacedDots = nil, nil
		s.ofRound.release()
	}
	clear(c.batch.Envelopes)
	c.batch.Envelopes = c.batch.Envelopes[:0]
	c.sets = c.sets[:0]
	if cap(c.sets) > keepScratch {
		c.sets = nil
	}
}

// envelope converts an envelope to protobuf, with the structs of s for frequent messages.
func (c *Encoder) envelope(s *slot, now time.Duration, e *core.Envelope) {
	out := &s.envelope
	out.Req, out.Start, out.VoteNumber = uint64(e.Req), e.Start, e.Voted
	out.Partition = uint32(e.Partition)
	out.Traffic = uint32(e.Traffic)
	out.LayoutNumber, out.LayoutDigest = e.Stamp.Layout.Number, e.Stamp.Layout.Digest
	out.Phase = peerpb.Phase(e.Stamp.Phase)
	out.Remaining = uint64(min(e.Deadline-now, id.MaxMessageAge))
	out.Trace, out.Rows = appendTrace(s.trace[:0], e.Trace), rowBits(e.Msg)
	switch m := e.Msg.(type) {
	case *core.Apply:
		s.apply.Key, s.apply.Set, s.apply.Whole = m.Key.Bytes(), c.set(m.Set), m.Whole
		s.apply.Summary = c.summary(m.Summary)
		out.Message = &s.applyOf
	case *core.Applied:
		s.applied.Rate = m.Rate
		out.Message = &s.appliedOf
	case *core.Read:
		s.read.Key, s.read.Hints, s.read.WriteId, s.read.Known = m.Key.Bytes(), m.Hints, writeID(&m.Write), m.Known
		s.read.Names, s.read.Since = m.Names, nil
		s.read.Allowance, s.read.Head = uint32(m.Allowance), m.Head
		if m.Since != nil {
			s.read.Since = c.clock(*m.Since)
		}
		out.Message = &s.readOf
	case *core.ReadReply:
		c.readReply(&s.reply, m)
		out.Message = &s.replyOf
	case *core.Propose:
		out.Message = s.round().encodePropose(m)
	case *core.Proposed:
		out.Message = s.round().encodeProposed(m)
	case *core.Accept:
		out.Message = s.round().encodeAccept(m)
	case *core.Accepted:
		out.Message = s.round().encodeAccepted(m)
	default:
		c.rareMessage(out, m)
	}
}

// rareMessage converts a message that has no struct in a slot.
func (c *Encoder) rareMessage(out *peerpb.Envelope, m core.Message) {
	switch m := m.(type) {
	case *core.Hint:
		out.Message = &peerpb.Envelope_Hint{Hint: &peerpb.Hint{Key: m.Key.Bytes(), Set: c.set(m.Set), Owner: string(m.Owner)}}
	case *core.Hinted:
		out.Message = &peerpb.Envelope_Hinted{Hinted: &peerpb.Hinted{}}
	case *core.Refused:
		out.Message = &peerpb.Envelope_Refused{Refused: &peerpb.Refused{Why: peerpb.Refusal(m.Why), Attempt: m.Attempt, Clock: int64(m.Clock), Searching: m.Searching}}
	case *core.Forward:
		out.Message = &peerpb.Envelope_Forward{Forward: c.forward(m)}
	case *core.Forwarded:
		out.Message = &peerpb.Envelope_Forwarded{Forwarded: c.forwarded(m)}
	case *core.Gossip:
		out.Message = &peerpb.Envelope_Gossip{Gossip: &peerpb.Gossip{State: gossipState(&m.State)}}
	case *core.GossipReply:
		out.Message = &peerpb.Envelope_GossipReply{GossipReply: &peerpb.GossipReply{State: gossipState(&m.State)}}
	case *core.Pull:
		out.Message = &peerpb.Envelope_Pull{Pull: &peerpb.Pull{
			LayoutNumber: m.Layout.Number, LayoutDigest: m.Layout.Digest, After: m.After.Bytes(),
			Known: m.Known, Until: m.Until.Bytes(), Hints: m.Hints, Root: encodeRoot(m.Root),
		}}
	case *core.PullReply:
		out.Message = &peerpb.Envelope_PullReply{PullReply: c.pullReply(m)}
	case *core.Slice:
		out.Message = &peerpb.Envelope_Slice{Slice: &peerpb.Slice{Items: c.items(m.Items)}}
	case *core.Relay:
		out.Message = &peerpb.Envelope_Relay{Relay: &peerpb.Relay{Key: m.Key.Bytes(), Set: c.set(m.Set), Whole: m.Whole, Summary: c.summary(m.Summary)}}
	case *core.Relayed:
		out.Message = &peerpb.Envelope_Relayed{Relayed: &peerpb.Relayed{}}
	case *core.Follow, *core.Followed, *core.Lease, *core.Changed:
		c.watch(out, m)
	case *core.List, *core.Listed:
		c.list(out, m)
	case *core.TreeCompare, *core.TreeDiffer, *core.CellsAsk, *core.CellsReply, *core.BucketAsk, *core.BucketReply:
		encodeTree(out, m)
	case *core.Track, *core.Tracked, *core.Confirm, *core.Confirmed, *core.Forget, *core.Forgotten, *core.Poll, *core.Polled, *core.Trim:
		c.removal(out, m)
	case *core.Barrier, *core.BarrierReply:
		encodeBarrier(out, m)
	case *core.Published:
		out.Message = &peerpb.Envelope_Published{Published: encodePublished(m)}
	case *core.ScriptAsk, *core.ScriptReply:
		encodeScript(out, m)
	case *core.Subscribers, *core.SubscribersReply, *core.ClientsAsk, *core.ClientsReply:
		encodeRedisClients(out, m)
	case *core.Vote:
		out.Message = &peerpb.Envelope_Vote{Vote: encodeVote(&m.Question)}
	case *core.Voted:
		out.Message = &peerpb.Envelope_Voted{Voted: encodeVoted(&m.Answer)}
	default:
		encodeGuarded(out, m)
	}
}

// set returns the encoding of s. If s does not have it already, it is in the scratch
// memory. It is empty for an empty set.
func (c *Encoder) set(s version.Siblings) []byte {
	if s.IsEmpty() {
		return nil
	}
	if b := s.Encoded(); b != nil {
		return b
	}
	if cap(c.sets)-len(c.sets) < MaxUnsplitBytes {
		c.sets = slices.Grow(c.sets, s.Size()) // one allocation for the whole set
	}
	from := len(c.sets)
	c.sets = s.AppendBinary(c.sets)
	return c.sets[from:]
}

// readReply sets all fields of out, which an earlier message may have used.
func (c *Encoder) readReply(out *peerpb.ReadReply, m *core.ReadReply) {
	out.Set, out.Replaced, out.ReplacedDots, out.Unfilled = c.set(m.Set), m.Replaced != nil, nil, m.Unfilled
	out.Excerpt, out.Summary = m.Excerpt, c.summary(m.Summary)
	out.Same, out.Rate, out.Kept = m.Same, m.Rate, m.Kept
	out.Omitted = uint32(m.Omitted)
	if m.Replaced != nil {
		out.ReplacedDots = c.clock(*m.Replaced)
	}
}

// summary returns the encoding of s, which may be nil, in the scratch memory.
func (c *Encoder) summary(s *version.Summary) []byte {
	if s == nil {
		return nil
	}
	from := len(c.sets)
	c.sets = s.AppendBinary(c.sets)
	return c.sets[from:]
}

// clock returns the encoding of k in the scratch memory.
func (c *Encoder) clock(k version.Clock) []byte {
	from := len(c.sets)
	c.sets = k.AppendBinary(c.sets)
	return c.sets[from:]
}

// writeID returns the bytes of a write ID, and none for the zero one.
func writeID(w *version.WriteID) []byte {
	if w.IsZero() {
		return nil
	}
	return w[:]
}

func (c *Encoder) forward(m *core.Forward) *peerpb.Forward {
	out := &peerpb.Forward{
		Start:    m.Start,
		BeginBy:  int64(m.BeginBy),
		Timeout:  uint64(m.Timeout),
		Attempt:  m.Attempt,
		Op:       peerpb.Op(m.Op),
		Key:      m.Key.Bytes(),
		Value:    m.Argument(),
		Fallback: m.Fallback,
		Counts:   []byte(m.Counts),
		Options: &peerpb.Options{
			R:         uint32(m.Options.R),
			W:         uint32(m.Options.W),
			Quorum:    peerpb.Quorum(m.Options.Quorum),
			Overwrite: m.Options.Overwrite,
			WriteId:   m.Options.WriteID[:],
			Expires:   m.Options.Expires,
			Previous:  m.Options.Previous,
			IfExists:  m.Options.IfExists,
			Head:      m.Options.Fetch == clientop.FetchHead,
			Repeat:    peerpb.Repeat(m.Options.Repeat),
			Attempt:   uint32(m.Options.Attempt),
		},
	}
	if !m.Context.IsEmpty() {
		out.Context = c.clock(m.Context)
	}
	return out
}

func (c *Encoder) forwarded(m *core.Forwarded) *peerpb.Forwarded {
	r := &m.Result
	out := &peerpb.Result{
		Code:         peerpb.Code(r.Code),
		Outcome:      peerpb.Outcome(r.Outcome),
		Acknowledged: uint32(r.Acknowledged),
		Required:     uint32(r.Required),
		Set:          c.set(r.Set),
		Number:       r.Number,
	}
	if !r.Context.IsEmpty() {
		out.Context = c.clock(r.Context)
	}
	if r.Found != nil {
		out.Found, out.FoundAt = r.Found.Encode(), r.Found.At
	}
	return &peerpb.Forwarded{Result: out, Fallbacks: uint32(r.Fallbacks), Clock: int64(m.Clock)}
}

func (c *Encoder) pullReply(m *core.PullReply) *peerpb.PullReply {
	return &peerpb.PullReply{Done: m.Done, Through: m.Through.Bytes(), Items: c.items(m.Items), Unfilled: m.Unfilled, Kept: m.Kept, Pause: int64(m.Pause)}
}

func (c *Encoder) items(items []clientop.Item) []*peerpb.Item {
	out, all := make([]*peerpb.Item, len(items)), make([]peerpb.Item, len(items))
	for i := range items {
		out[i] = &all[i]
		out[i].Key, out[i].Set = items[i].Key.Bytes(), c.set(items[i].Set)
	}
	return out
}

func (c *Encoder) keyDigests(keys []core.KeyDigest) []*peerpb.KeyDigest {
	out := make([]*peerpb.KeyDigest, len(keys))
	for i := range keys {
		out[i] = &peerpb.KeyDigest{Key: keys[i].Key.Bytes(), Digest: keys[i].Digest}
		if !keys[i].Clock.IsEmpty() {
			out[i].Clock = c.clock(keys[i].Clock)
		}
	}
	return out
}

func gossipState(s *core.GossipState) *peerpb.GossipState {
	out := &peerpb.GossipState{
		DiskStamp: s.DiskStamp, Remembers: s.Remembers, Unverified: s.Unverified, Voted: s.Voted,
		Sources: s.Sources, Vouches: s.Vouches,
		Cluster: s.Cluster, Format: uint32(s.Format),
		Members: make([]*peerpb.Member, len(s.Members)),
		Phase:   peerpb.Phase(s.Layouts.Phase),
	}
	for i := range s.Members {
		out.Members[i] = member(&s.Members[i])
	}
	for _, l := range s.Layouts.Live {
		out.Layouts = append(out.Layouts, l.AppendBinary(nil))
	}
	digest(out, &s.Digest)
	out.Wants = s.Wants
	out.Decided, out.Decisions = s.Decided, encodeDecisions(&s.Decisions)
	out.Line = s.Line.AppendBinary(nil)
	out.Expect, out.Refusal, out.Wall = uint32(s.Expect), s.Refusal, s.Wall
	out.Site = s.DatacentreID
	for _, v := range s.Datacentres {
		out.Sites = append(out.Sites, &peerpb.SiteVersion{
			Name: v.ID, Number: v.Stamp.Layout.Number, Digest: v.Stamp.Layout.Digest, Phase: peerpb.Phase(v.Stamp.Phase), Decided: v.Decided,
			Line: v.Line.AppendBinary(nil),
		})
	}
	return out
}

func member(m *core.Member) *peerpb.Member {
	return &peerpb.Member{
		Id:           string(m.ID),
		Addr:         m.Addr,
		Zone:         m.Zone,
		Datacentre:   m.Datacentre,
		Weight:       m.Weight,
		Instance:     m.Instance,
		Start:        m.Start,
		Incarnation:  m.Incarnation,
		Heartbeat:    m.Heartbeat,
		State:        peerpb.State(m.State),
		LayoutNumber: m.Stamp.Layout.Number,
		LayoutDigest: m.Stamp.Layout.Digest,
		Phase:        peerpb.Phase(m.Stamp.Phase),
		SyncedNumber: m.Synced.Number,
		SyncedDigest: m.Synced.Digest,
		Changed:      m.Changed,
		Delivered:    m.Delivered,
		Stopped:      m.Stopped,
		DiskHangs:    m.DiskHangs,
		DiskFull:     m.DiskFull,
		CacheLimits:  m.CacheLimits,
		Ip:           m.IP,
		AcceptsLoss:  m.AcceptsLoss,
		Site:         m.HomeID,
		Renewed:      m.Renewed,
		Copied:       m.Copied,
		Lacks:        m.Lag.Keys,
		Comparing:    m.Lag.Comparing,
		Fill:         fill(&m.Fill),
		Compared:     m.Compared,
		Undelivered:  m.Undelivered.Encode(),
		LostHints:    m.LostHints,

		RedisDatabase0: uint32(m.RedisDatabase0),
		RedisAddr:      m.Redis.Addr,
		RedisReadiness: uint32(m.Redis.Readiness),
		SentinelUsed:   m.Redis.SentinelUsed,

		SentinelAddr:    m.Redis.SentinelAddr,
		SentinelClaim:   m.Redis.Claim,
		RedisRecovering: m.Redis.Recovering,
	}
}

func fill(f *core.Fill) *peerpb.Fill {
	if *f == (core.Fill{}) {
		return nil
	}
	return &peerpb.Fill{
		Partitions: f.Partitions, Left: f.Left, Bytes: f.Bytes, BytesLeft: f.BytesLeft, Rate: f.Rate,
		Incomplete: f.Incomplete, WaitsFor: string(f.WaitsFor), Kept: uint32(f.Kept),
	}
}

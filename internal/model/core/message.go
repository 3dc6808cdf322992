package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Envelope is a message from one node to another, with its address and deadline.
type Envelope struct {
	From, To id.Node
	// Addr is the receiver's address. Only Control sets it, because a seed has an address
	// before its ID is known, and a joining node has one before it is a member. Empty: the
	// sender's view has the address.
	Addr string
	// Cluster is the sender's cluster, or 0 if it has none yet. The receiver drops messages
	// from other clusters, and accepts 0 only for gossip.
	Cluster uint64
	// Instance is the sender's data directory; 0: not known. The receiver drops messages of
	// removed ones. The runtime sets it.
	Instance uint64
	// Req identifies a request. The receiver returns it in the reply and does not interpret it.
	Req   ReqID
	Reply bool
	// Start is the start of the process that sends the request, and the reply returns it. Each
	// process counts its request IDs from the beginning, so this prevents that a reply to an
	// earlier process is taken for an answer. Control does not need it, because its ReqIDs are
	// already unique. Its gossip requests have the time of their sending instead, as Mono, to
	// measure the round trip.
	Start uint64
	// Partition selects the receiver's shard.
	Partition ring.Partition
	// Stamp is the stamp of the sender's layouts.
	Stamp Stamp
	// Deadline is a time of this node's Mono. In transit it is the remaining time. It is at
	// most id.MaxMessageAge after the message was created, and messages are dropped after it,
	// so no message is ever older.
	Deadline time.Duration
	// Voted is the VoteClock.Number that is durable at the sender of a message about guarded keys; 0: none.
	Voted uint64
	// Traffic says for whom a coordinator or a Propose asks. In other messages it means nothing.
	Traffic Traffic
	// CanWait lets the transport wait a moment for more envelopes to the same node. It is not sent.
	CanWait bool
	// Trace is the position in the trace of a traced request, otherwise nil. Replies have none.
	Trace *clientop.Trace
	Msg   Message
}

// Answer returns the reply to request e.
func (v *View) Answer(e *Envelope, deadline time.Duration, m Message) Envelope {
	return Envelope{
		From: v.Self, To: e.From, Cluster: v.Cluster, Req: e.Req, Reply: true, Start: e.Start,
		Partition: e.Partition, Stamp: v.Stamp(), Deadline: deadline, Msg: m,
	}
}

// Message is the content of an Envelope. All implementations are in this package, and are
// pointers, so that the interface does not allocate.
type Message interface{ message() }

// The messages. The reply to a request is the named type or Refused.
type (
	// Apply asks a replica to merge a sibling set into its own, and to make the result durable.
	// It may be repeated. Reply: Applied.
	Apply struct {
		Key kvstore.Key
		Set version.Siblings
		// Whole is 0 unless Set has only the difference that a write has made. Then it is the DigestOf the whole set, and
		// the receiver answers RefusedDifference unless its merge has this digest.
		Whole uint64
		// Summary stands for Set if it is not nil. The receiver answers RefusedDifference if it needs the set.
		Summary *version.Summary
	}
	// Applied says that the replica durably stores the set of an Apply, or newer versions.
	Applied struct {
		// Rate is how many bytes a second the background work that has asked may move, for the sake of the sender's clients.
		// It is 0 for other requests.
		Rate int64
	}

	// Slice is an Apply for up to clientop.MaxSliceKeys keys of a partition, in the order of the store. The receiver may refuse it
	// after it has stored some of them. Reply: Applied.
	Slice struct{ Items []clientop.Item }

	// Hint asks a fallback to store a sibling set for an owner that cannot be reached, and to
	// make it durable. It may be repeated. Reply: Hinted.
	Hint struct {
		Key   kvstore.Key
		Set   version.Siblings
		Owner id.Node
	}
	// Hinted says that a durable hint contains the set of a Hint, or newer versions. It is not
	// the same type as Applied, because during a layout change a node may get both an Apply and
	// a Hint for a key.
	Hinted struct{}

	// Relay gives a sibling set to an owner in another datacentre. The receiver merges it, and passes it on to the other
	// owners there. It may be repeated. Reply: Relayed.
	Relay struct {
		Key     kvstore.Key
		Set     version.Siblings
		Whole   uint64           // as in Apply
		Summary *version.Summary // as in Apply
	}
	// Relayed says that each owner in the receiver's datacentre durably has the set of a Relay, or that the receiver has
	// a durable marker for it.
	Relayed struct{}

	// Read asks a node for its sibling set of a key. Reply: ReadReply.
	Read struct {
		Key kvstore.Key
		// Hints asks a fallback for the hint that it has of the key, instead of its replica.
		Hints bool
		// Head asks for an excerpt without the data of whole values above clientop.HeadBytes. Allowance is the size of the largest set
		// that the answer may have; 0: any.
		Head      bool
		Allowance int32
		// Write asks whether a version of this write was replaced lately. It is zero except for repeated writes.
		Write version.WriteID
		// Known is the DigestOf a set that the sender has, or 0.
		Known uint64
		// Names allows an excerpt for these fields as the answer. Since, which is the clock of the sender's replica, allows a summary. At most
		// one of both is set.
		Names types.Names
		Since *version.Clock
	}
	// ReadReply has the durable sibling set, which is empty if there is none.
	ReadReply struct {
		Set version.Siblings
		// Excerpt says that Set, or the set that Same stands for, is only an excerpt. Summary stands for Set if it is not nil.
		Excerpt bool
		Summary *version.Summary
		// Replaced answers Read.Write. It has the dots of the write's replaced versions, and is nil if there are none.
		Replaced *version.Clock
		// Unfilled says that the sender's disk has not copied the partition yet, so that it may lack acknowledged writes.
		Unfilled bool
		// Kept says that the sender may keep a discarded record of the key with further versions.
		Kept bool
		// Omitted is the size of a set that exceeds Read.Allowance. If it is not 0, the answer says nothing else.
		Omitted int32
		// Same is Read.Known if the sender has that set, which it then leaves out. Otherwise it is 0.
		Same uint64
		Rate int64 // as in Applied
	}

	// Forward asks an owner to coordinate a write. It must not be executed twice: the receiver
	// executes each pair of sender and write ID once, only in the named start of its process,
	// and never after its limit. A Forward without any limit is always refused, so it asks only for the
	// receiver's clock. Reply: Forwarded.
	Forward struct {
		Start    uint64        // the receiver's start
		BeginBy  time.Duration // the receiver's Mono after which no version is minted; 0: the sender asks only for that clock
		Timeout  time.Duration // time that the receiver may take for the execution
		Attempt  uint32        // grows with each try; an attempt that was refused is never executed
		Fallback bool          // no owner can be reached: the receiver mints the version into its hints
		Op       clientop.Op   // clientop.OpPut, clientop.OpDelete, clientop.OpRestore or clientop.OpUpdate
		Key      kvstore.Key
		Value    []byte            // of clientop.OpPut
		Update   *types.Update     // of clientop.OpUpdate
		Restore  *clientop.Restore // of clientop.OpRestore
		Context  version.Clock
		Counts   version.Counts   // of Context
		Options  clientop.Options // WriteID is set
	}
	// Forwarded has the result of a Forward.
	Forwarded struct {
		Result clientop.Result
		Clock  time.Duration // the Mono of the node that answers
	}

	// Pull asks an owner for the next part of a partition. The receiver must already have
	// adopted the sender's layout. Reply: PullReply.
	Pull struct {
		Layout ring.Name   // the sender's newest layout
		After  kvstore.Key // continue after this key; none: from the beginning
		// Known has the first half of the TreeHash of each key that the sender has after After,
		// up to Until. The receiver omits these sets from its reply. Until is the zero key at
		// the end of the partition.
		Known []uint64
		Until kvstore.Key
		// Hints asks any member for its hints instead of its replicas. It refuses while it coordinates a request for the
		// partition that is older than the sender's first Pull.
		Hints bool
		// Root is the root of the sender's hash tree, or zero. A receiver with the same root has nothing to send.
		Root TreeHash
	}
	// PullReply has durable sibling sets in the order of the store.
	PullReply struct {
		Items []clientop.Item
		Done  bool // the partition has no more keys
		// Through is the last key that the reply covers. It need not be among the items.
		Through  kvstore.Key
		Unfilled bool // as in ReadReply
		// Kept says that the sender keeps discarded records of the partition, which may have further versions.
		Kept bool
		// Pause is how long the receiver should wait before its next request, for the sake of the sender's clients.
		Pause time.Duration
	}

	// Refused says that a request was not executed, and why.
	Refused struct {
		Why Refusal
		// Attempt is that of a refused Forward, and Clock the Mono of the node that refuses it. Both are 0 for other
		// requests.
		Attempt uint32
		Clock   time.Duration
		// Searching is set if the write became late while the node searched for versions that its client has seen.
		Searching bool
	}

	// Gossip has what its sender knows about the cluster, and asks for the same. Only Control
	// sends it. Reply: GossipReply.
	Gossip struct{ State GossipState }
	// GossipReply answers a Gossip.
	GossipReply struct{ State GossipState }

	// Vote asks a member to vote on the next decision about the cluster. Only Control sends it.
	// Reply: Voted.
	Vote struct{ Question decision.Question }
	// Voted answers a Vote, when the vote is durable.
	Voted struct{ Answer decision.Answer }
)

func (*Apply) message()       {}
func (*Applied) message()     {}
func (*Slice) message()       {}
func (*Hint) message()        {}
func (*Hinted) message()      {}
func (*Relay) message()       {}
func (*Relayed) message()     {}
func (*Read) message()        {}
func (*ReadReply) message()   {}
func (*Forward) message()     {}
func (*Forwarded) message()   {}
func (*Pull) message()        {}
func (*PullReply) message()   {}
func (*Refused) message()     {}
func (*Gossip) message()      {}
func (*GossipReply) message() {}
func (*Vote) message()        {}
func (*Voted) message()       {}

// KeyOf returns the key of a message that is about one key, otherwise no key.
func KeyOf(m Message) kvstore.Key {
	switch m := m.(type) {
	case *Forward:
		return m.Key
	case *Apply:
		return m.Key
	case *Hint:
		return m.Key
	case *Relay:
		return m.Key
	case *Read:
		return m.Key
	}
	return kvstore.Key{}
}

// EachKey calls f for each Key in a message, also for zero ones. The order is part of the protocol.
func EachKey(m Message, f func(*kvstore.Key)) {
	each := func(items []clientop.Item) {
		for i := range items {
			f(&items[i].Key)
		}
	}
	eachDigest := func(keys []KeyDigest) {
		for i := range keys {
			f(&keys[i].Key)
		}
	}
	switch m := m.(type) {
	case *Forward:
		f(&m.Key)
	case *Apply:
		f(&m.Key)
	case *Hint:
		f(&m.Key)
	case *Relay:
		f(&m.Key)
	case *Read:
		f(&m.Key)
	case *Slice:
		each(m.Items)
	case *Pull:
		f(&m.After)
		f(&m.Until)
	case *PullReply:
		f(&m.Through)
		each(m.Items)
	case *List:
		f(&m.After)
	case *Listed:
		f(&m.Through)
		each(m.Items)
	case *Follow:
		each(m.Repairs)
	case *Followed:
		each(m.Items)
	case *BucketAsk:
		f(&m.After)
	case *BucketReply:
		for i := range m.Keys {
			f(&m.Keys[i].Key)
		}
	case *Confirm:
		eachDigest(m.Keys)
	case *Forget:
		eachDigest(m.Keys)
	case *Poll:
		eachDigest(m.Keys)
	case *Polled:
		each(m.Copies)
	case *Trim:
		eachDigest(m.Keys)
	}
}

// RateOf returns the rate that an answer allows background work, or 0 if it names none.
func RateOf(m Message) int64 {
	switch m := m.(type) {
	case *Applied:
		return m.Rate
	case *ReadReply:
		return m.Rate
	}
	return 0
}

// MaxKnownKeys limits the hashes in a Pull, to 16 KiB.
const MaxKnownKeys = 2048

// Refusal is the reason why a request was refused. No part of a refused request was executed, except of a Slice.
type Refusal uint8

// The refusals.
const (
	_ Refusal = iota
	// RefusedStale: the request's stamp is older than the receiver's. The sender must get the
	// newer layout and try again.
	RefusedStale
	// RefusedBehind: the receiver has not yet adopted the layout that the request needs. The
	// sender tries again later.
	RefusedBehind
	// RefusedStart: the Forward names another start of the receiver.
	RefusedStart
	// RefusedExpired: the limit of the Forward has passed, and the receiver may have forgotten an earlier copy.
	RefusedExpired
	// RefusedOverloaded: a queue or table of the receiver is full.
	RefusedOverloaded
	// RefusedInvalid: the message breaks an invariant, for example with a known dot that has
	// other data. The receiver counts and logs it.
	RefusedInvalid
	// RefusedNotOwner: the receiver of a Forward does not own the partition.
	RefusedNotOwner
	// RefusedHintsFull: the receiver has reached its limit for the bytes of hints, or is about to stop. It refuses hints
	// while it leaves the cluster, and forwards during an orderly stop.
	RefusedHintsFull
	// RefusedStorageFull: the receiver has no disk space for the request. It still accepts
	// requests that free space.
	RefusedStorageFull
	// RefusedLate: the BeginBy of the Forward has passed, and no copy of it was executed.
	RefusedLate
	// RefusedNoRows: the receiver cannot read the partition's rows in order, or be their source. It builds its index, or
	// has not copied the partition.
	RefusedNoRows
	// RefusedDifference: the receiver has got only the difference that a write has made, and needs the whole set.
	RefusedDifference
)

// String returns the name of the reason, as in metrics and logs.
func (r Refusal) String() string {
	switch r {
	case RefusedStale:
		return "stale layout"
	case RefusedBehind:
		return "layout not adopted yet"
	case RefusedStart:
		return "restarted"
	case RefusedExpired:
		return "expired"
	case RefusedOverloaded:
		return "overloaded"
	case RefusedInvalid:
		return "invalid"
	case RefusedNotOwner:
		return "not an owner"
	case RefusedHintsFull:
		return "hints full"
	case RefusedStorageFull:
		return "storage full"
	case RefusedLate:
		return "late"
	case RefusedDifference:
		return "needs the whole set"
	case RefusedNoRows:
		return "rows not ready"
	}
	return "unknown refusal"
}

// Size returns the length of Argument.
func (m *Forward) Size() int { return clientop.ArgumentSize(m.Value, m.Update, m.Restore) }

// Argument returns the value, the update or the siblings of the write as bytes.
func (m *Forward) Argument() []byte {
	switch {
	case m.Update != nil:
		return m.Update.Encode()
	case m.Restore != nil:
		return m.Restore.Encoded
	}
	return m.Value
}

// SetArgument is the reverse of Argument for the message's Op. It keeps references to b.
func (m *Forward) SetArgument(b []byte) (err error) {
	switch m.Op {
	case clientop.OpUpdate:
		m.Update = new(types.Update)
		*m.Update, err = types.DecodeUpdate(b)
	case clientop.OpRestore:
		m.Restore, err = clientop.DecodeRestore(b)
	default:
		m.Value = b
	}
	return err
}

var appliedWithoutRate Applied //nolint:gochecknoglobals // a constant of a struct type

// AppliedWith returns the answer to an Apply. Without a rate it does not allocate, because each replica sends one for
// each write. The caller must not change it.
func AppliedWith(rate int64) *Applied {
	if rate != 0 {
		return &Applied{Rate: rate}
	}
	return &appliedWithoutRate
}

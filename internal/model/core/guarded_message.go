package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Ballot orders the rounds for a guarded key. It begins with the number of the round's decision.Guard, so the rounds of a
// newer one win. 0 is lower than all ballots.
type Ballot uint64

// ballotBits is the number of bits behind the number of the guard.
const ballotBits = 43

// FirstBallot returns the lowest ballot of a guard.
func FirstBallot(guard uint64) Ballot { return Ballot(guard << ballotBits) }

// Guard returns the number of the ballot's guard.
func (b Ballot) Guard() uint64 { return uint64(b >> ballotBits) }

// MaxGuardedStateBytes limits the encoded state of a guarded key: its value and that of a hold, the outcomes of recent writes, and
// receipts.
const MaxGuardedStateBytes = 2*clientop.MaxGuardedBytes + clientop.MaxReceiptBytes + 2<<20

// The messages about guarded keys. Package guarded encodes each State. Guard is the name of the sender's decision.Guard: a
// receiver with another one refuses the request, as RefusedStale or RefusedBehind. Disk is the Member.Acceptor of the node
// that answers. Each answer is sent when all that it says is durable.
type (
	// Propose asks a node to run a client's request in its next round for the key. It may be repeated, also to other nodes.
	// Reply: Proposed.
	Propose struct {
		Key   kvstore.GuardedKey
		Write *clientop.GuardedWrite // nil: a read, or a step that cleans up
		Step  *clientop.GuardedStep  // nil unless the request is part of a transaction
		// Serial names a write among those of the sender's process, Envelope.Start. All its writes of this key with a serial
		// below Open have ended.
		Serial, Open uint64
		// BeginBy is the Mono of the receiver's process Start from which the request is not executed; 0: there is no limit.
		Start   uint64
		BeginBy time.Duration
		Peeks   bool // as in Guarded
		// Allowance is the size of the largest value whose data a read or a failed condition gets; 0: any.
		Allowance int
	}
	// Proposed has the result of a Propose, as in Guarded. With any other code, another node may still succeed.
	Proposed struct {
		Code  contract.Code
		Value clientop.GuardedValue
		// Again says that the request waits for the turn of a write, or for a transaction. The sender should repeat it here.
		Again bool
		// Clock is the Mono of the answering process, and Start its start.
		Start uint64
		Clock time.Duration
		// Delay is how long the sender should hold back its client's reply, because writers outrun eviction.
		Delay time.Duration
		// AcceptedWithin is for how long an owner may still accept the write, although it has failed. The client gets no error before.
		AcceptedWithin time.Duration
	}

	// Postponed precedes the answer to a Propose, Prepare or Scan that waits for the transfer of a large value. It waits for
	// no disk.
	Postponed struct {
		Bytes int // to transfer; at most MaxGuardedStateBytes
	}

	// Prepare asks an owner to promise the ballots First to Last to this round alone, and to accept no lower ones. If both
	// are 0, it only reads. Reply: Prepared.
	Prepare struct {
		Guard       ring.Name
		Key         kvstore.GuardedKey
		First, Last Ballot
		// Cleans says that the round reads, deletes or erases a key that an owner has a record of. Then a full disk promises too.
		Cleans bool
		// Peeks says that the read is only for requests with Propose.Peeks.
		Peeks bool
		// Known is the ballot of a state that the sender has, so the answer omits it.
		Known Ballot
		// OnlyUse says that the sender has read the key of a cache without this owner, which counts the use and does not reply.
		OnlyUse bool
		// Allowance is as in Propose. It is 0 unless the question only reads.
		Allowance int
	}
	// Prepared answers a Prepare. Without Granted it has no state, because another round has a promise.
	Prepared struct {
		Disk     uint64
		Granted  bool
		Promised Ballot // the highest one of the key
		Accepted Ballot // of State; 0: there is none
		State    []byte
		Omitted  int           // the size of the data that State lacks, because it exceeds Prepare.Allowance
		Age      time.Duration // for how long the owner has had State, at least
		Lived    time.Duration // the age of its value at this owner, if that has a TTL
		Full     bool          // the owner has no space for a larger value
		// LostPromise says that the owner may have promised a ballot above Promised, and no longer knows for which key.
		LostPromise bool
		// Sealed is a ballot up to which no state of the partition is decided that the owner lacks; 0: there is none.
		Sealed Ballot
		// Start and Clock are as in Proposed.
		Start uint64
		Clock time.Duration
	}

	// Accept asks an owner to store a state, unless it has promised a higher ballot. Reply: Accepted.
	Accept struct {
		Guard  ring.Name
		Key    kvstore.GuardedKey
		Ballot Ballot
		State  []byte
		Lived  time.Duration // the age of its value, for an owner that lacks it
		// UsesReserve says that a client's request has no majority without a full disk, which then stores the state in its
		// reserve.
		UsesReserve bool

		// First is 0 except in a short round. That round also asks for the promise of the ballots First
		// to Ballot, which the sender has given. Base is the sender's accepted ballot, and Expired says that the TTL of that
		// value is over by the sender's age.
		First, Base Ballot
		Expired     bool
		// AcceptBy is the Mono of the receiver's process Start from which it refuses a short round; 0: there is no limit.
		Start    uint64
		AcceptBy time.Duration

		// DataOf, unless it is 0, says that State lacks its data. That is the data of the write which the receiver's process DataStart
		// has forwarded with this request ID.
		DataOf    ReqID
		DataStart uint64
		// KeepsData says that State lacks its data too. The receiver refuses it unless its own value has DataVersion, or the version
		// in State if that is 0. DataVersion needs FormatKeptData.
		KeepsData   bool
		DataVersion uint64
		// KeepsHeldData says, with KeepsData, that the new value of the hold in State lacks the same data. It needs FormatKeptData.
		KeepsHeldData bool
	}
	// Accepted answers an Accept.
	Accepted struct {
		Disk     uint64
		Granted  bool
		Promised Ballot
		// Lived, Start and Clock are as in Prepared.
		Lived time.Duration
		Start uint64
		Clock time.Duration
	}

	// Erase tells an owner that all owners have accepted this ballot for a key that does not exist, so it may remove the
	// record. There is no reply.
	Erase struct {
		Guard  ring.Name
		Key    kvstore.GuardedKey
		Ballot Ballot
	}

	// Scan asks an owner for its accepted states in the envelope's partition, in the order of the store. Reply: Scanned.
	Scan struct {
		Guard    ring.Name
		After    kvstore.GuardedKey // zero: from the beginning
		Database kvstore.Database   // or kvstore.AnyDatabase
		clientop.ListOptions
		// Spans, unless it is empty, limits the scan to these parts of the partition. They ascend.
		Spans []TreeSpan
		// Parts, unless it is 0, asks for the hash tree's sums over so many equal parts of each span, instead of states. It is a
		// power of two up to MaxSpanParts.
		Parts uint8
		// Outbids, unless it is 0, first asks for a promise above this ballot for all keys of the partition. With Seals, the owner also
		// stores it as Prepared.Sealed.
		Outbids Ballot
		Seals   bool
		// Counts asks for Scanned.Count instead of states. It needs FormatKeyCounts.
		Counts bool
	}
	// Scanned answers a Scan, with at most clientop.MaxListKeys states. Without clientop.ListOptions.Data they lack the data of their values.
	Scanned struct {
		Disk    uint64
		States  []AcceptedState
		Through kvstore.GuardedKey // the last key that the answer covers; zero with Done
		Done    bool
		// Cells has the sums that Scan.Parts asks for. It is empty if the owner's tree is not ready, or has no such small cells.
		Cells []TreeCell
		Depth uint8 // of that tree
		// Count answers Scan.Counts. It is nil if the keys must be listed.
		Count *KeyCount
		// LostPromise is at least each promise of the owner in the partition which States does not show; 0: there is none.
		LostPromise Ballot
		// Sealed, Start and Clock are as in Prepared.
		Sealed Ballot
		Start  uint64
		Clock  time.Duration
	}
)

// KeyCount describes the keys of one database in a partition that have a value at an owner, even an expired one.
type KeyCount struct {
	Keys uint64
	Hash TreeHash // the sum of their hashes in the hash tree
}

// MaxSpanParts limits Scan.Parts.
const MaxSpanParts = MaxTreeCells / MaxBucketLeaves

// AcceptedState is the latest state of a guarded key that an owner has accepted.
type AcceptedState struct {
	Key    kvstore.GuardedKey
	Ballot Ballot
	State  []byte
	Lived  time.Duration // as in Prepared
	// Pending says that the owner has promised a higher ballot. Ballot is 0 if it has accepted nothing yet.
	Pending bool
}

func (*Propose) message()   {}
func (*Proposed) message()  {}
func (*Postponed) message() {}
func (*Prepare) message()   {}
func (*Prepared) message()  {}
func (*Accept) message()    {}
func (*Accepted) message()  {}
func (*Erase) message()     {}
func (*Scan) message()      {}
func (*Scanned) message()   {}

// ReplacedVersion returns the version or stamp that the key must have for the write, or 0 if there is no such condition.
func (q *Propose) ReplacedVersion() uint64 {
	switch {
	case q.Write == nil:
	case q.Step == nil && q.Write.If == clientop.IfVersion:
		return q.Write.Version
	case q.Step != nil && q.Step.Writes && !q.Step.Installs:
		return q.Step.Stamp // a write makes its version the stamp
	}
	return 0
}

// KeepsDataOfWrite reports whether a message lacks the data of a write, and so needs FormatKeptData.
func KeepsDataOfWrite(m Message) bool {
	switch m := m.(type) {
	case *Propose:
		return m.Write != nil && m.Write.Value.Omitted > 0
	case *Accept:
		return m.DataVersion != 0 || m.KeepsHeldData
	}
	return false
}

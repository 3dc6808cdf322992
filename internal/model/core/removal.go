package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// RoundKind says what a removal round removes. The numbers are part of Track.
type RoundKind uint8

// The kinds.
const (
	RoundKeys         RoundKind = iota // whole keys, which were deleted or have expired
	RoundIdleClocks                    // all clock entries without a version, from keys that do not change
	RoundActiveClocks                  // clock entries of ended actors, even from keys that change
	RoundLives                         // hidden lives; such a round has no Track
	RoundCuts                          // cuts, even from keys that change
	RoundKinds                         // the number of kinds
)

// The messages of removal rounds (contributing/design.md, "Removing tombstones"). The leader of a round sends the requests, and may
// repeat them. Both sides must have the same layouts, and the same digest Members of the members and of the holders' starts.
type (
	// Track asks a holder to note which keys change from now on. With Collect, it asks for these changes.
	// Reply: Tracked.
	Track struct {
		Round       uint64 // a new number for each round, and the seed of its filters
		Members     uint64
		Kind        RoundKind
		FilterBytes int // 1 to MaxFilterBytes
		Collect     bool
		// Silent has the members that the round leaves out, because they are down.
		Silent []id.Node
	}
	// Tracked describes a holder's track of a round.
	Tracked struct {
		Serial uint64 // a new number for each track; 0: the holder has lost the track
		// Empty is set if the holder is no owner, and has stored nothing of the partition when the track began. It needs no Confirm.
		Empty   bool
		Changed []byte // with Collect: a Bloom filter of the changed keys, or nil if there are none

		// These are set if the Track has silent members.
		Quiet  time.Duration // as in Polled
		Epochs uint64        // the actors that the holder creates from now on have a higher Seq
	}

	// Confirm asks an owner to confirm that it durably stores exactly these sets, and any other holder that it stores nothing for
	// these keys. Reply: Confirmed.
	Confirm struct {
		Round   uint64
		Members uint64
		Keys    []KeyDigest
		// DiscardHints tells the holder to remove its hints for the keys, which all participants have confirmed. Only a round
		// with silent members sets it.
		DiscardHints bool
	}
	// Confirmed lists the keys that are not confirmed, as ascending indexes into Confirm.Keys.
	Confirmed struct{ Except []uint32 }

	// Forget asks an owner to remove keys or their clock entries, unless the keys have changed. Reply: Forgotten.
	// Both are named as in the peer protocol; the manual says "removing tombstones".
	Forget struct {
		Round   uint64
		Members uint64
		Keys    []KeyDigest
	}
	// Forgotten lists the keys that the owner has left as they were, as ascending indexes into Forget.Keys.
	Forgotten struct{ Except []uint32 }

	// Poll asks a member for its copies of some keys, unless they have the leader's digest.
	// Reply: Polled.
	Poll struct {
		Members uint64
		Silent  []id.Node // as in Track
		Keys    []KeyDigest
	}
	// Polled has what a member knows about the lives of the keys in a Poll.
	Polled struct {
		Copies []clientop.Item // each is the merge of the replica and the hint
		Except []uint32        // the keys whose copies did not fit, as ascending indexes into Poll.Keys
		Wall   int64           // the member's time in Unix nanoseconds, or 0 if it knows that its clock is wrong
		// Quiet is for how long the member has exchanged no message with a silent member, or Never if there is none.
		Quiet time.Duration
	}

	// Trim asks a member to remove the versions that the Clock of each key covers. Reply: Forgotten.
	Trim struct {
		Members uint64
		Keys    []KeyDigest
	}
)

func (*Track) message()     {}
func (*Tracked) message()   {}
func (*Confirm) message()   {}
func (*Confirmed) message() {}
func (*Forget) message()    {}
func (*Forgotten) message() {}
func (*Poll) message()      {}
func (*Polled) message()    {}
func (*Trim) message()      {}

// KeyDigest is a key with a digest of the clock and the dots of its sibling set. Different sets
// of a key have different digests.
type KeyDigest struct {
	Key    kvstore.Key
	Digest uint64
	// Clock is the clock of the set in a Confirm with silent members, and has the versions to remove in a Trim. Otherwise it is empty.
	Clock version.Clock
}

// MaxRemovalKeys limits the keys of one request.
const MaxRemovalKeys = 1024

// MaxFilterBytes limits the filter in a Tracked.
const MaxFilterBytes = 256 << 10

// Removal is the progress of removing tombstones at a shard or a node since the start of the process.
type Removal struct {
	Keys         uint64 // removed keys, which had only tombstones
	ClockEntries uint64 // removed clock entries
	Cancelled    uint64 // rounds that were given up as a whole
	Waiting      int    // keys that all holders have confirmed, and whose round has not ended
	// Blocker is the member that has blocked the rounds of this node for the longest time,
	// because it does not answer or has other members or layouts. It is empty if there is none.
	// BlockedSince is the wall time at which it began.
	Blocker      id.Node
	BlockedSince time.Duration
	// OverdueSince is the wall time at which the oldest key that is still stored should have been removed, or 0 if no key is
	// overdue. OverdueFor is the member that this key waits for, because the member is down, refuses or keeps restarting. It is
	// empty if no member is the cause.
	OverdueSince time.Duration
	OverdueFor   id.Node
	// Pause says why this node can remove no key at all.
	Pause RemovalPause
}

// RemovalPause is a reason why no removal round can run.
type RemovalPause uint8

// The reasons.
const (
	NotPaused       RemovalPause = iota
	PausedForLayout              // a layout is changing, in any datacentre
)

// Plus returns the sum of f and o, with the blocker that has blocked for longer, and the older overdue key.
func (f Removal) Plus(o Removal) Removal {
	f.Keys += o.Keys
	f.ClockEntries += o.ClockEntries
	f.Cancelled += o.Cancelled
	f.Waiting += o.Waiting
	if o.Blocker != "" && (f.Blocker == "" || o.BlockedSince < f.BlockedSince) {
		f.Blocker, f.BlockedSince = o.Blocker, o.BlockedSince
	}
	if o.OverdueSince != 0 && (f.OverdueSince == 0 || o.OverdueSince < f.OverdueSince) {
		f.OverdueSince, f.OverdueFor = o.OverdueSince, o.OverdueFor
	}
	f.Pause = max(f.Pause, o.Pause)
	return f
}

package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// The messages of forgetting (docs/design.md, "Removing tombstones"). The first owner of a partition
// sends the requests to the members.
type (
	// Confirm asks a member to confirm a round. An owner confirms that it durably stores
	// exactly these sets, any other member that it stores nothing for these keys. In the first
	// round the member creates a token for each key that it confirms. In the second round it
	// confirms that the token is still valid. Both sides must have the same members and
	// layouts. Reply: Confirmed.
	Confirm struct {
		Round   uint64 // grows with each round of the sender's process
		Again   bool   // this is the second round
		Members uint64 // digest of the members that have not left, and of their starts
		Keys    []KeyDigest
	}
	// Confirmed lists the keys that are not confirmed, as ascending indexes into Confirm.Keys.
	Confirmed struct{ Except []uint32 }

	// Forget asks an owner to forget keys that all members have confirmed twice. The owner
	// removes a key that has only tombstones. From any other key it removes the clock entries
	// that no version needs. Each key needs a valid token and an unchanged set. A Forget may be
	// repeated. Reply: Forgotten.
	Forget struct {
		Round   uint64
		Members uint64
		Keys    []KeyDigest
	}
	// Forgotten lists the keys for which the owner had no token, as ascending indexes into
	// Forget.Keys.
	Forgotten struct{ Except []uint32 }
)

func (*Confirm) message()   {}
func (*Confirmed) message() {}
func (*Forget) message()    {}
func (*Forgotten) message() {}

// KeyDigest is a key with a digest of the clock and the dots of its sibling set. Different sets
// of a key have different digests.
type KeyDigest struct {
	Key    Key
	Digest uint64
}

// MaxForgetKeys limits the keys of one round, and so those of one Confirm or Forget.
const MaxForgetKeys = 1024

// Forgetting is the progress of forgetting at a shard or a node since the start of the process.
type Forgetting struct {
	Reaped    uint64 // removed keys, which had only tombstones
	Pruned    uint64 // removed clock entries
	Cancelled uint64 // rounds that were given up as a whole
	Waiting   int    // keys that all members have confirmed once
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
	NotPaused        RemovalPause = iota
	PausedForUpgrade              // the members have not agreed on FormatRounds
	PausedForLayout               // a layout is changing, in any site
)

// Plus returns the sum of f and o, with the blocker that has blocked for longer, and the older overdue key.
func (f Forgetting) Plus(o Forgetting) Forgetting {
	f.Reaped += o.Reaped
	f.Pruned += o.Pruned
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

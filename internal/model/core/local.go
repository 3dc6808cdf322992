package core

import (
	"cmp"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// LocalWrite is the coordinator's write to the replica of its own node, which mints the
// version.
type LocalWrite struct {
	Key kvstore.Key
	// Context covers the versions that the client has seen. It is empty for a blind write.
	Context version.Clock
	// Counts belong to the client's context.
	Counts version.Counts
	// Overwrite joins the replica's stored clock into the context. Context is then the clock
	// that a quorum has returned, or empty.
	Overwrite bool
	Write     version.Write
	// Attempt is as in clientop.Options. The new versions cancel those of the attempts with lower numbers.
	Attempt uint8
	// More has further siblings that are written in the same step, with new dots too.
	More []version.Write
	// Update is set for a change of a counter, set or map. Then Write has only the ID, the time and the expiry.
	Update *types.Update
	// Large says that the Update is for some fields of a large key, and that the result may have a Summary.
	Large bool
	// Found is what a transaction finds. The replica sets it if it applies the steps to an excerpt, and the sender needs all fields.
	Found *types.Snapshot
	// Known is what a quorum has returned, if the coordinator has read the key first. An Update merges it into the
	// replica. Other writes take from it which amounts of a counter they replace.
	Known version.Siblings
	// Wall is the node's wall clock in Unix nanoseconds. Siblings that have expired by then do not
	// count against limits. ReplaceExpired says that the clock is right, so that the write may replace them.
	Wall           int64
	ReplaceExpired bool
	// ClockCode is the result of an Update of a key that has an expiry, if Wall may be wrong. Otherwise it is contract.CodeOK or 0.
	ClockCode contract.Code
	// Tie allows the Update in spite of ClockCode, if both of its times agree on what has expired.
	Tie Tie
	// For has the owners for which this node stores the version as a hint. It is set if this
	// node does not own the key and no owner can be reached.
	For []id.Node
	// RefuseLongClock refuses a write that would add an entry to a long clock. The result
	// then has contract.CodeClockTooLong and the stored set.
	RefuseLongClock bool
	// Earlier says what is known of earlier executions of the write.
	Earlier Earlier
	// Replaced has the dots of the write's versions that other owners have replaced, as in ReadReply.
	Replaced *version.Clock
}

// JoinReplaced joins what two owners know of the replaced versions of a write. It returns nil if both are nil.
func JoinReplaced(a, b *version.Clock) *version.Clock {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	both := a.Join(*b)
	return &both
}

// Earlier says what is known of earlier executions of a write.
type Earlier uint8

// What can be known. Nothing is minted if a version has the ID of the write.
const (
	// EarlierUnknown: only the replica is searched for a version of the write.
	EarlierUnknown Earlier = iota
	// EarlierPossible: LocalWrite.Known is searched too. Nothing is minted either if an owner has replaced such a version.
	EarlierPossible
)

// LazySet is one state of a large set.
type LazySet struct {
	Get  func() version.Siblings // its first call may take milliseconds
	Size int                     // about that of the encoded set
}

// LocalResult is the result of a LocalWrite.
type LocalResult struct {
	// Code is contract.CodeOK if the version was written. Otherwise it is contract.CodeTooManySiblings,
	// contract.CodeSetTooLarge, contract.CodeClockTooLong, contract.CodeStorageFull, contract.CodeStopped, or contract.CodeOverloaded if
	// the hints are full.
	Code contract.Code
	// Set is the replica's sibling set after the write.
	Set version.Siblings
	// Summary and Whole take the place of Set and Previous if they are not nil.
	Summary *version.Summary
	Whole   *LazySet
	// Number is the result of an Update.
	Number int64
	// Found is as in Result.
	Found *types.Snapshot
	// Previous has what the replica and Known had before the write.
	Previous version.Siblings
	// Context covers the versions that the client has seen after the write.
	Context version.Clock
	// Batch is the batch that makes the set durable, or 0 if it is durable already.
	Batch uint64
	// Repeated is set if nothing was minted, because the write was executed before.
	Repeated bool
}

// Retry returns the number of attempts before this one.
func (w *LocalWrite) Retry() uint8 { return max(w.Attempt, 1) - 1 }

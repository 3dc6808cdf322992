package clientop

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// ResultReceiver receives the reply to a request.
type ResultReceiver interface {
	// Take is called once, from any goroutine. It does not block, and does not keep the
	// pointer. If it returns a Flusher, the caller flushes that after its last reply.
	Take(*Reply) Flusher
}

// Flusher sends the replies that its receivers have taken. Flush does not block.
type Flusher interface{ Flush() }

// Reply ends a Request.
type Reply struct {
	Request *Request
	Result  Result
	Detail  string    // of OpJoin and OpChange: why it was refused
	Notes   []string  // of OpChange: what the operator should know about it
	Sum     *RangeSum // of OpSum
}

// Result is the result of a request.
type Result struct {
	Code    contract.Code
	Outcome Outcome // of a write
	// Contended says that a request for a guarded key has timed out while it waited for a transaction or another write.
	Contended bool
	// Stalled is set by StalledResult. It does not travel between nodes.
	Stalled bool
	// Incomplete says that too few filled owners have answered a list or range, so that its Page may lack keys or have old
	// values. Only a client that has asked for a sloppy quorum, its own R or Options.Partial gets such a page. After a get with
	// Options.ForWrite, it says that what the get lacks may exist. The caller may write, but must otherwise fail with WithoutOwner.
	Incomplete bool
	// Attempts is the highest number of an attempt at the write that a node may have executed, if the attempts are numbered.
	Attempts uint8
	// Abandoned is the ID of a numbered write if a node may have executed an attempt that was not acknowledged. Otherwise it is nil.
	Abandoned *version.WriteID
	// Acknowledged and Required are the votes that the request got and needed. If two
	// layouts are live, they are those of the layout that lacked the most votes. A request that has
	// succeeded with fewer than it needs had a reduced quorum.
	Acknowledged, Required int
	// Fallbacks is the number of fallbacks among Acknowledged. They have stored a write as a
	// hint, or answered a read from their hints.
	Fallbacks int
	// Unfilled is the number of owners among Fallbacks. They have answered a read before they had copied the partition.
	Unfilled int
	// Set has the merged siblings that a get found, including tombstones.
	Set version.Siblings
	// Context is for a later write of the client.
	Context version.Clock
	// Counts belong to the Context of a get with Request.WithCounts.
	Counts version.Counts
	// Hint is the result of OpInspectHint, or nil if the node has no hint for the key.
	Hint *HintItem
	// Events is the result of OpWatch.
	Events *Events
	// Page is the result of OpList and OpRange. After an OpRestoreSlice that has failed, it has the sets that were sent.
	Page *Page
	// Unconfirmed is set after a get with Options.ForWrite, unless W owners have answered with all that it has found.
	// UnconfirmedItems has the items of Page for which that is so. For guarded keys, see Guarded.MayGuess.
	Unconfirmed      bool
	UnconfirmedItems []Item
	// Number is the result of OpUpdate; see types.Result.
	Number int64
	// WindowLeft is the time until the counter of an OpHit expires. Machines do not set it.
	WindowLeft time.Duration
	// Found is what a transaction has found before its first step, with contract.CodeOK or contract.CodeConditionFailed. It is nil if the key was
	// reserved for another transaction, and can be nil if the owner has answered a copy of the request.
	Found *types.Snapshot
	// Guarded is the result of OpGuardedGet and OpGuardedWrite, and GuardedPage that of OpGuardedList.
	Guarded     *GuardedValue
	GuardedPage *GuardedPage
	// Unsettled, unless it is 0, names a guarded write with an unknown outcome for Settlement. It does not travel between nodes.
	Unsettled uint64
	// UnchangedFor is for how long before Request.Arrived a guarded key already had the value that a read has found; 0: not known.
	// It does not travel between nodes.
	UnchangedFor time.Duration
	// Measured is for operators. The shell completes it from Request.Timing.
	Measured Measured
}

// IsFallbacksOnly reports whether a request has failed although it had its quorum, because fallbacks cannot know that something is missing.
func (r *Result) IsFallbacksOnly() bool {
	return r.Code == contract.CodeQuorum && r.Outcome != Unknown && r.Required > 0 && r.Acknowledged >= r.Required
}

// WithoutOwner returns the failure of a get that is Incomplete.
func (r *Result) WithoutOwner() Result {
	return Result{Code: contract.CodeQuorum, Outcome: NotWritten, Acknowledged: r.Acknowledged, Required: r.Required, Fallbacks: r.Fallbacks}
}

// Size returns the bytes of the values in a result, and of the keys in its page.
func (r *Result) Size() (n int) {
	switch {
	case r.Guarded != nil:
		return len(r.Guarded.Data)
	case r.Found != nil:
		return r.Found.Size()
	case r.Page != nil:
		return bytesOfItems(r.Page.Items)
	case r.Events != nil:
		return bytesOfItems(r.Events.Items)
	case r.GuardedPage != nil:
		for _, item := range r.GuardedPage.Items {
			n += len(item.Key.Bytes()) + len(item.Value.Data)
		}
		return n
	}
	return r.Set.DataBytes()
}

func bytesOfItems(items []Item) (n int) {
	for i := range items {
		n += items[i].Key.Len() + items[i].Set.DataBytes()
	}
	return n
}

// Outcome says whether a write is stored.
type Outcome uint8

// The outcomes.
const (
	_          Outcome = iota
	NotWritten         // no replica has stored the write, and none will
	Written            // a quorum has stored the write durably
	Unknown            // a replica may have stored the write, so the value may appear later
)

// String returns the outcome's name in the APIs, or nothing for zero.
func (o Outcome) String() string {
	switch o {
	case NotWritten:
		return "not_written"
	case Written:
		return "written"
	case Unknown:
		return "unknown"
	}
	return ""
}

// NotExecuted returns the result of a request that has had no effect.
func NotExecuted(code contract.Code) Result { return Result{Code: code, Outcome: NotWritten} }

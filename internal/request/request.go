package request

import (
	"cmp"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Request is one request of a node or a client: the arguments of a call, and what its options have set. A zero field
// means that its option is missing. Each option checks its own argument, and Check whether it fits the operation.
//
// The parameters are the types of package store with these names, because that package imports this one.
type Request[Context, QuorumMet, Version any] struct {
	Op      clientop.Op  // may be a variant
	Key     string       // or the sort key of a row, or the prefix of a list, range or watch
	Value   []byte       // of a put
	Context *Context     // what a write replaces, or else Seen; may be nil
	Update  types.Update // of clientop.OpUpdate
	Names   []string     // of the fields that clientop.OpGetFields must return; none: all
	Type    types.Type   // that it prefers
	clientop.Increment
	Page
	Guarded

	clientop.Options                   // without Expires, Typed and OnlyExpiry, which follow from Lifetime and Op
	Lifetime         contract.Lifetime // of the value of a put, or of the key of a change
	Permanent        bool              // WithExpires has got the zero time, so a change does not keep the old expiry
	Timeout          time.Duration
	RequestID        string
	Seen             *Context
	Wait             *Wait                                    // of a get
	Report           *QuorumMet                               // the request sets it when it ends
	Cursor           *string                                  // where a list, range or watch keeps its place
	Progress         bool                                     // of a watch; other requests ignore it
	Settle           func(siblings []Version) ([]byte, error) // only for Update
	BeforeWrite      bool                                     // it is the get of an Update

	// Earlier is as in clientop.Request.
	Earlier version.Clock
	// Attempts, unless it is nil, is shared by the calls that repeat one write. It has the highest number of their attempts.
	Attempts *uint8

	// Collection, unless it is nil, has the rows that the request is about.
	Collection *string
	// Remember gets the context of a read or a change of a counter, set or map that has succeeded. Only sessions set it. Their
	// changes may have Seen too.
	Remember func(*Context)

	Err error // of the first invalid argument or option
}

// Page says which page of a list, range or watch a request reads.
type Page struct {
	At       string // the cursor; empty: the first page
	From, To string // of a range, as the next two fields
	Reverse  bool
	Limit    int
	Await    bool // a watch waits a few seconds for a change
}

// Guarded has the parts of a request that only guarded keys have.
type Guarded struct {
	Database   kvstore.Database // 0: the default
	If         Condition
	KeepExpiry bool
	// Losses is how often the caller has lost with this change. With Present it wants the value if it loses again.
	Losses  uint32
	Present bool
	// Hedged lets a client send a write with IfVersion to several nodes. One copy at most takes effect, but the caller may get
	// the lost condition of another copy, with the outcome Unknown.
	Hedged bool
}

// Condition is the condition of a write of a guarded key.
type Condition struct {
	Kind    clientop.Condition
	Version uint64 // of clientop.IfVersion; above 0
}

// Wait says for how long a get waits while the tag of its key stays the same. The tag of a guarded key is its version.
type Wait struct {
	For time.Duration
	Tag uint64
}

// Reject records the error of an invalid argument or option, unless there is one already. err may be nil.
func (q *Request[_, _, _]) Reject(err error) {
	if q.Err == nil {
		q.Err = err
	}
}

// Check returns the error of an invalid argument or option, or of an option that the operation does not take.
func (q *Request[_, _, _]) Check() error {
	given := q.Given() |
		clientop.OptionLifetime.If(q.Lifetime != contract.Lifetime{}) |
		clientop.OptionSeen.If(q.Seen != nil && q.Remember == nil) |
		clientop.OptionWait.If(q.Wait != nil) |
		clientop.OptionCursor.If(q.Cursor != nil) |
		clientop.OptionReport.If(q.Report != nil) |
		clientop.OptionSettle.If(q.Settle != nil) |
		clientop.OptionDatabase.If(q.Database != 0) |
		clientop.OptionCondition.If(q.If.Kind != clientop.Always) |
		clientop.OptionKeepExpiry.If(q.KeepExpiry)
	return cmp.Or(q.Err, q.Op.CheckGoOptions(given), q.Lifetime.Check())
}

// KeepFor removes the flags, the lifetime and the blocking repair, unless an operation takes them. It is for options that
// several requests share, such as those of a collection.
func (q *Request[_, _, _]) KeepFor(op clientop.Op) {
	others := ^op.Info().Takes
	q.ClearFlags(others)
	if others&clientop.OptionLifetime != 0 {
		q.Lifetime = contract.Lifetime{}
	}
	if others&clientop.OptionRepair != 0 {
		q.Repair = clientop.RepairBackground
	}
}

// SetsExpiry reports whether an option sets or removes the expiry.
func (q *Request[_, _, _]) SetsExpiry() bool { return q.Permanent || q.Lifetime != contract.Lifetime{} }

// ListsValues reports whether a list returns the content of each key.
func (q *Request[_, _, _]) ListsValues() bool {
	return q.Op == clientop.OpList || q.Op == clientop.OpGuardedList
}

// DatabaseOrNone returns the database of a request for guarded keys, and 0 for ordinary keys.
func (q *Request[_, _, _]) DatabaseOrNone() kvstore.Database {
	if !q.Op.IsGuarded() {
		return 0
	}
	return cmp.Or(q.Database, kvstore.DefaultDatabase)
}

package opaque

import (
	"errors"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Quorum says which nodes may vote for a request.
type Quorum uint8

// The kinds of quorums.
const (
	QuorumDefault Quorum = iota // as the nodes are configured
	QuorumStrict                // only owners vote
	QuorumSloppy                // fallbacks vote for owners that cannot be reached
	QuorumLocal                 // as configured, but only in the datacentre of the coordinator
	QuorumEach                  // strict, in each datacentre
)

// Options is what the options of a request have set. A zero field means that its option is missing. Each option checks
// its own argument. Check says whether the options fit an operation.
//
// The parameters are the types of package store with these names, because that package imports this one.
type Options[Context, QuorumMet, Version any] struct {
	R, W      uint32
	Quorum    Quorum
	Overwrite bool
	Blocking  bool // BlockingRepair
	Latest    bool
	Named     bool // WriteID is that of WithIdempotencyKey, so the caller may have used it before
	WriteID   version.WriteID
	Lifetime  contract.Lifetime // of the value of a put, or of the key of a change
	Timeout   time.Duration
	Seen      *Context
	Report    *QuorumMet // the request sets it when it ends
	Cursor    *string    // of a list of keys
	Progress  bool       // of a watch; other requests ignore it

	// Remember gets the context of a read or a change of a counter, set or map that has succeeded. Only sessions set it. Their
	// changes may have Seen too.
	Remember func(*Context)

	Wait *Wait // of a get
	// Collection, unless it is nil, has the row whose sort key is the key of the request.
	Collection *string

	GuardedOptions

	RequestID string
	Settle    func(siblings []Version) ([]byte, error) // only for Update

	Err error // of the first invalid argument or option
}

// Wait says for how long a get waits while the tag of its key stays the same. The tag of a guarded key is its version.
type Wait struct {
	For time.Duration
	Tag uint64
}

// Collection is the content of a store.Collection.
type Collection[Source, Values, Option any] struct {
	Source  Source
	Values  Values // gets the requests that a session covers: the source, or a session of it
	Name    string
	Options []Option // of each request
}

// Reject records the error of an invalid argument or option, unless there is one already. err may be nil.
func (o *Options[_, _, _]) Reject(err error) {
	if o.Err == nil {
		o.Err = err
	}
}

// Op is a kind of request for ordinary keys. Operations that take the same options are of one kind.
type Op uint8

// The kinds of requests.
const (
	Get        Op = iota // of a value
	Read                 // of a counter, set or map, or of an expiry
	Write                // a put, or a change of a counter, set or map
	SetExpiry            // of a key
	Delete               // of a key
	List                 // of keys
	ListValues           // of keys with their contents
)

// KeepFor removes the options of a collection that are meant for other kinds of requests.
func (o *Options[_, _, _]) KeepFor(op Op) {
	if op != Write {
		o.Lifetime = contract.Lifetime{}
	}
	o.Overwrite = o.Overwrite && (op == Write || op == Delete)
	o.Latest = o.Latest && (op == Get || op == ListValues)
	o.Blocking = o.Blocking && (op == Get || op == Read)
}

// Check returns the error of an invalid option, or of one that does not fit a request for ordinary keys.
func (o *Options[_, _, _]) Check(op Op) error {
	reads, lists := op == Get || op == Read, op == List || op == ListValues
	switch {
	case o.Err != nil:
		return o.Err
	case o.GuardedOptions != GuardedOptions{}:
		return errors.New("IfMissing, IfExists, IfVersion, KeepExpiry and WithDatabase are only allowed for guarded keys; use Guarded(key)")
	case o.Settle != nil:
		return errors.New("the option Settle is only allowed for Update")
	case o.Overwrite && (reads || lists):
		return errors.New("the option Overwrite is only allowed for writes")
	case o.Overwrite && op == SetExpiry:
		return errors.New("the option Overwrite is not allowed for an expiry, whose change keeps all siblings")
	case o.Lifetime != contract.Lifetime{} && op != Write && op != SetExpiry && op != Read: // the options of a counter, set or map are also those of its reads
		return errors.New("WithTTL and WithExpires are only allowed for puts, and for counters, sets and maps")
	case o.Latest && op != Get && op != ListValues:
		return errors.New("the option Latest is only allowed for Get and Entries")
	case o.Wait != nil && op != Get:
		return errors.New("WaitWhile is only allowed for Get")
	case o.Cursor != nil && !lists:
		return errors.New("WithCursor is only allowed for Keys")
	case o.Seen != nil && !reads && o.Remember == nil:
		return errors.New("WithSeen is only allowed for reads of a single key")
	case o.Blocking && !reads:
		return errors.New("BlockingRepair is only allowed for reads of a single key")
	case o.Report != nil && lists:
		return errors.New("ReportQuorum is not allowed for Keys, which needs many quorums")
	}
	return o.Lifetime.Check()
}

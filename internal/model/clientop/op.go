package clientop

import "cmp"

// Op is the operation of a request. The table in this file describes each one.
type Op uint8

// The operations that machines execute. Their numbers are sent between nodes. A delete is a put of a tombstone.
const (
	_ Op = iota
	OpGet
	OpPut
	OpDelete
	// OpInspect reads this node's replica of the key and asks no other node. The node need
	// not own the key.
	OpInspect
	// OpInspectHint reads this node's hint for the key and asks no other node.
	OpInspectHint
	// OpSum computes the sum of this node's replicas in a range of the ring. The request has
	// a Range instead of a key, and the reply has a Sum.
	OpSum
	// OpJoin makes this node a member of the cluster of the request's Seeds. The reply comes
	// when identity, members and layout are durable, or at the deadline.
	OpJoin
	// OpChange changes the cluster. The request has a Change. The reply comes when the change is
	// decided, not when it is complete.
	OpChange
	// OpRestore writes several siblings in one step, as new versions. The request has a Restore.
	OpRestore
	// OpList reads the sibling sets in a part of a partition from a quorum. The request has a Range
	// and a List instead of a key, and the result has a Page.
	OpList
	// OpUpdate changes a counter, a set or a map. The request has an Update, and the result has a Number. A
	// transaction has Found instead, and ends with contract.CodeRefused if it exceeds types.MaxWork.
	OpUpdate
	// OpGuardedGet reads a guarded key, OpGuardedWrite puts or deletes one if a condition holds, and OpGuardedList reads
	// those in a part of a partition. The request has a Guarded.
	OpGuardedGet
	OpGuardedWrite
	OpGuardedList
	// OpRestoreSlice is an OpRestore without a context for many keys of a partition. It succeeds only if all owners store all of
	// them. The request has a Slice, and the first of its keys.
	OpRestoreSlice
	// OpRange reads the next rows of a collection from a quorum. The request has a List with Rows, and the result has a Page.
	OpRange
	// OpWatch reads the next changes of a collection from one owner, and does not wait for any. The request has a Watch, and
	// the result has Events. core.Out.Changed then gets a topic of the watch when there may be more.
	OpWatch
	// OpLease asks the owners of a key to say when it changes, which core.Out.Changed then shows. Nothing is stored.
	OpLease
	// OpGuardedListen waits until a guarded key may have changed, and then ends with contract.CodeOK. Otherwise it ends with
	// contract.CodeTimeout. The request has a Guarded with a Listening.
	OpGuardedListen

	// Ops is the largest operation plus one.
	Ops = iota
)

// The variants are narrower forms of these operations, which clients tell apart. They take other options, and have other
// results. No machine gets one: a Request has the Base of a variant.
const (
	OpGetFields Op = Ops + iota
	OpGetExpiry
	OpSetExpiry
	OpListKeys
	OpListCollections
	OpCount
	OpGuardedDelete
	OpGuardedGetExpiry
	OpGuardedSetExpiry
	OpGuardedListKeys
	OpHit
	OpGuardedAdd

	// OpsWithVariants is the largest variant plus one.
	OpsWithVariants = Ops + iota
)

// OpInfo describes an operation.
type OpInfo struct {
	Name    string  // in metrics, traces and errors; a variant has that of its base
	Title   string  // in the manual; empty if the Go API has no call for the operation
	Right   Right   // that a user needs for the key
	Takes   Option  // all options that the operation accepts
	Retry   Retry   // after the outcome Unknown, or without an answer
	Counted Counted // in metrics
	Guarded bool    // the operation is about guarded keys
	base    Op      // of a variant
}

// operations describes each operation. Metrics, rights, the checks of options, the retries of the Go client and the table in
// docs/errors.md follow from it.
//
//nolint:gochecknoglobals // a table that is never written
var operations = func() [OpsWithVariants]OpInfo {
	const (
		ordinary = OptionQuorum | OptionWriteID // requests for ordinary keys ignore these where they mean nothing
		single   = ordinary | OptionReport
		read     = single | OptionSeen | OptionRepair
		write    = single | OptionOverwrite
		page     = ordinary | OptionCursor
		guarded  = OptionDatabase
	)
	t := [OpsWithVariants]OpInfo{
		0: {Name: "unknown op", Right: RightAdmin},

		OpGet:    {Name: "get", Title: "get a value", Right: RightRead, Takes: read | valueFlags | OptionWait, Counted: AsRequest},
		OpPut:    {Name: "put", Title: "put a value", Right: RightWrite, Takes: write | OptionLifetime, Retry: RetryWithKey, Counted: AsRequest},
		OpDelete: {Name: "delete", Title: "delete a key", Right: RightWrite, Takes: write, Retry: RetryWithKey, Counted: AsRequest},
		OpUpdate: {
			Name: "update", Title: "change a counter, set or map", Right: RightWrite, Takes: write | OptionLifetime,
			Retry: RetryUnlessIncrement, Counted: AsRequest,
		},
		OpList:  {Name: "list", Title: "list keys with values", Right: RightRead, Takes: page | valueFlags, Counted: AsStep},
		OpRange: {Name: "range", Title: "read a range of rows", Right: RightRead, Takes: page | valueFlags, Counted: AsRequest},
		OpWatch: {Name: "watch", Title: "watch rows", Right: RightRead, Takes: page | valueFlags, Counted: AsStep},

		OpGuardedGet: {Name: "guarded_get", Title: "get a guarded key", Right: RightRead, Takes: guarded | OptionWait, Counted: AsRequest, Guarded: true},
		OpGuardedWrite: {
			Name: "guarded_write", Title: "put a guarded key", Right: RightWrite, Takes: guarded | OptionCondition | OptionLifetime,
			Retry: RetryNever, Counted: AsRequest, Guarded: true,
		},
		OpGuardedList: {
			Name: "guarded_list", Title: "list guarded keys with values", Right: RightRead, Takes: guarded | OptionCursor,
			Counted: AsStep, Guarded: true,
		},

		OpRestore:      {Name: "restore", Right: RightWrite, Takes: write, Retry: RetryWithKey, Counted: AsStep},
		OpRestoreSlice: {Name: "restore_slice", Right: RightWrite, Takes: write, Retry: RetryWithKey, Counted: AsStep},

		OpInspect:     {Name: "inspect", Right: RightAdmin},
		OpInspectHint: {Name: "inspect_hint", Right: RightAdmin},
		OpSum:         {Name: "sum", Right: RightAdmin},
		OpJoin:        {Name: "join", Right: RightAdmin},
		OpChange:      {Name: "change", Right: RightAdmin},
		OpLease:       {Name: "lease", Right: RightRead},

		OpGuardedListen: {Name: "guarded_listen", Right: RightRead, Guarded: true},
	}
	variant := func(base Op, title string, takes Option) OpInfo {
		v := t[base]
		v.base, v.Title, v.Takes = base, title, takes
		return v
	}
	// A counter, set, map or expiry has one list of options for its reads and its changes, so its reads accept a lifetime.
	t[OpGetFields] = variant(OpGet, "read a counter, set or map", read|OptionLifetime)
	t[OpGetExpiry] = variant(OpGet, "read a TTL", read|OptionLifetime)
	t[OpSetExpiry] = variant(OpUpdate, "set or remove a TTL", single|OptionLifetime)
	t[OpSetExpiry].Retry = RetryAlways
	t[OpListKeys] = variant(OpList, "list keys", page)
	t[OpListCollections] = variant(OpList, "list collections", page)
	t[OpCount] = variant(OpRange, "count rows", page|valueFlags)
	t[OpGuardedDelete] = variant(OpGuardedWrite, "delete a guarded key", guarded|OptionCondition)
	t[OpGuardedGetExpiry] = variant(OpGuardedGet, "read the TTL of a guarded key", guarded)
	t[OpGuardedSetExpiry] = variant(OpGuardedWrite, "set or remove the TTL of a guarded key", guarded|OptionLifetime)
	t[OpGuardedListKeys] = variant(OpGuardedList, "list guarded keys", guarded|OptionCursor)
	t[OpHit] = variant(OpUpdate, "add to a counter with a window", single)
	t[OpGuardedAdd] = variant(OpGuardedWrite, "add to a guarded key; of the conditions only IfExists", guarded|OptionCondition|OptionLifetime)
	return t
}()

// Info returns the description of the operation, which the caller must not change.
func (o Op) Info() *OpInfo {
	if o >= OpsWithVariants {
		o = 0
	}
	return &operations[o]
}

// String returns the operation's name in metrics, traces and errors.
func (o Op) String() string { return o.Info().Name }

// Base returns the operation that executes a variant. Each other operation is its own base.
func (o Op) Base() Op { return cmp.Or(o.Info().base, o) }

// IsWrite reports whether the operation can change a key, so that its failure has an outcome.
func (o Op) IsWrite() bool { return o.Info().Right == RightWrite }

// IsGuarded reports whether the operation is about guarded keys.
func (o Op) IsGuarded() bool { return o.Info().Guarded }

// IsList reports whether the operation returns a page of keys or of collections.
func (o Op) IsList() bool { return o.Base() == OpList || o.Base() == OpGuardedList }

// HasPages reports whether the operation is a list, a range or a watch, and not for a single key.
func (o Op) HasPages() bool { return o.Info().Takes&OptionCursor != 0 }

func (o Op) restores() bool { return o == OpRestore || o == OpRestoreSlice }

// Right is a kind of access that a user can have.
type Right uint8

// The rights.
const (
	RightRead Right = iota
	RightWrite
	RightAdmin

	// Rights is the number of rights.
	Rights = iota
)

// String returns the name of the right.
func (r Right) String() string { return [Rights]string{"read", "write", "admin"}[r] }

// Retry says whether a client may repeat a request that may have been executed.
type Retry uint8

// The rules for retries.
const (
	RetryAlways Retry = iota
	RetryWithKey
	RetryUnlessIncrement
	RetryNever
)

// Advice returns what a client should do after the outcome Unknown.
func (r Retry) Advice() string {
	return [...]string{
		RetryAlways:          "retry",
		RetryWithKey:         "read the key, or retry the write with the same idempotency key",
		RetryUnlessIncrement: "do not retry an increment, because it can count twice; you may retry other changes",
		RetryNever:           "read the key to see whether the write has taken effect",
	}[r]
}

// Counted says how metrics and the console count an operation. They do not count one with the zero value.
type Counted uint8

// The ways to count.
const (
	// AsRequest is for the requests of clients.
	AsRequest Counted = iota + 1
	// AsStep is for the steps of watches, lists and restores. Their number and their pace would hide the failures and
	// latencies of the other requests.
	AsStep
)

// Ops returns the operations that are counted in this way. A variant counts as its base.
func (c Counted) Ops() (ops []Op) {
	for op := range Op(Ops) {
		if op.Info().Counted == c {
			ops = append(ops, op)
		}
	}
	return ops
}

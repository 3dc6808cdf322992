package clientop

import (
	"fmt"
	"math/bits"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Quorum says whether fallbacks can vote in place of owners.
type Quorum uint8

// The kinds of quorum.
const (
	QuorumDefault Quorum = iota // as configured
	QuorumSloppy
	QuorumStrict
	// QuorumLocal is the kind of the settings, in the datacentre of the coordinator.
	QuorumLocal
	// QuorumEach is a strict quorum in each datacentre.
	QuorumEach
)

// Repair says when a read replies.
type Repair uint8

// The kinds of repair.
const (
	// RepairBackground replies at once and repairs stale owners afterwards.
	RepairBackground Repair = iota
	// RepairBlocking replies when R owners have durably stored the result. Fallbacks do not
	// vote, whatever Quorum says.
	RepairBlocking
)

// Repeat says whether a node may have executed a write before. Its coordinator then asks the owners first.
type Repeat uint8

// The kinds of repeats.
const (
	NoRepeat Repeat = iota
	// RepeatUnanswered: an earlier try has had no answer, and the client still waits for the outcome.
	RepeatUnanswered
	// RepeatNamed: the write has an idempotency key, so its client may have sent it any time before.
	RepeatNamed
)

// DefaultRepairBytes limits the memory for background read repair on a node. It is enough
// for some thousand repairs of usual sibling sets at once. Anti-entropy does the others.
const DefaultRepairBytes = 32 << 20

// Options has the options of a request. The zero value means the configured ones.
type Options struct {
	R, W      int // 0 means the configured number, or that of the owners if it is lower
	Quorum    Quorum
	Repair    Repair          // of a get; only the coordinator uses it
	Overwrite bool            // replace all that a quorum has stored
	Repeat    Repeat          // of a write with a WriteID
	WriteID   version.WriteID // if it is zero, the first node draws one
	// Attempt is the number of this attempt at the write, from 1 (package retry). 0: the sender does not number its attempts.
	Attempt uint8
	// Expires is when the value of a put, or the key of an OpUpdate, expires, in Unix nanoseconds. 0 means never, but a
	// change of a counter, set or map then keeps the expiry of its key.
	Expires int64
	// Latest has a get return only the newest sibling. The context still covers all of them.
	Latest bool
	// OnlyExpiry says that the request reads or sets the expiry of a key of any type. An OpGuardedWrite then keeps the
	// value, has no condition, and ends with contract.CodeNotFound if the key does not exist.
	OnlyExpiry bool
	// Previous has an overwrite read a quorum first, and return what it has replaced in Result.Set. An OpUpdate
	// returns the key as it was before the change.
	Previous bool
	// IfExists has a write that reads a quorum end with contract.CodeNotFound if it finds nothing but tombstones, and W owners
	// store these.
	IfExists bool
	// ForWrite says that a write may end with what this get, list or range finds. The result then says what W owners are not known
	// to store, and the caller sends a Confirmation for each such key that it does not write. Only the coordinator uses it.
	// The caller of an OpGuardedGet keeps such a value until its write has ended, so a large one needs Request.ExpectedBytes.
	ForWrite bool
	// Partial has a list read every owner and fallback that looks alive, and succeed however few they are. Result.Incomplete
	// says whether they were enough. Only the coordinator uses it.
	Partial bool
	// Typed has a get return the versions of a counter, set or map as they are stored, for package types. Otherwise
	// a counter reads as a value, and sets and maps have contract.CodeWrongType. An OpRestore needs it to write sets and maps.
	Typed bool
	// ByClock says that a write depends on the clock of the node that has got the request: it is a delete because a time
	// has passed, or it follows this get. Then the node refuses it, or a get of a key with an expiry, if its clock is wrong.
	ByClock bool
	// FirstOwner has the first live owner execute a write, even if the node that has got the request is an owner too. Only
	// that node uses it.
	FirstOwner bool
	// Fetch says whether a get, or a write with Previous, needs the data of the value.
	Fetch Fetch
}

// Option is a set of the options that only some operations take. OpInfo.Takes says which ones do.
type Option uint32

// The options.
const (
	OptionQuorum Option = 1 << iota
	OptionOverwrite
	OptionLatest
	OptionRepair
	OptionWriteID
	OptionLifetime
	OptionSeen
	OptionWait
	OptionCursor
	OptionReport
	OptionSettle
	OptionDatabase
	OptionCondition
	OptionKeepExpiry
)

const (
	// valueFlags are the flags of the reads that return values: gets, lists with values, and ranges.
	valueFlags = OptionLatest
	// Flags are the options that are on or off. Each has a case in Options.flag, and a parameter of the HTTP API with its name.
	Flags = OptionOverwrite | valueFlags
)

// flag returns the field of one of the Flags.
func (o *Options) flag(option Option) *bool {
	switch option {
	case OptionOverwrite:
		return &o.Overwrite
	case OptionLatest:
		return &o.Latest
	default:
		panic("core: the option is no flag")
	}
}

// optionInfo has the words of the errors about an option.
type optionInfo struct {
	name       string // in the APIs of servers; empty if they check the option elsewhere, or do not have it
	goName     string // in the Go API
	allowedFor string
	notGuarded string // why no request for guarded keys takes the option; may be empty
}

// The reasons why guarded keys do not take an option.
const (
	majority   = "a majority of the owners decides each request"
	noSiblings = "they have no siblings, so use a condition with a version"
)

//nolint:gochecknoglobals // a table that is never written
var optionInfos = map[Option]optionInfo{
	OptionQuorum:     {"r, w and quorum", "WithR, WithW, Strict, Sloppy, LocalQuorum and EachQuorum", "ordinary keys", majority},
	OptionOverwrite:  {"overwrite", "Overwrite", "writes, and not for a change of an expiry, which keeps all siblings", noSiblings},
	OptionLatest:     {"latest", "Latest", "reads of values, also in lists and ranges; counters, sets and maps have no siblings", noSiblings},
	OptionRepair:     {"repair=blocking", "BlockingRepair", "reads of a single key", majority},
	OptionWriteID:    {"an idempotency key", "WithIdempotencyKey", "ordinary keys", "if the outcome of a write is unknown, read the key"},
	OptionLifetime:   {"ttl and expires", "WithTTL and WithExpires", "puts, and for changes of counters, sets and maps", ""},
	OptionSeen:       {"", "WithSeen", "reads of a single key", noSiblings},
	OptionWait:       {"", "WaitWhile", "Get", ""},
	OptionCursor:     {"", "WithCursor", "Keys, and for other lists, ranges and watches", ""},
	OptionReport:     {"", "ReportQuorum", "requests for a single key, because the others need many quorums", majority},
	OptionSettle:     {"", "Settle", "Update", noSiblings},
	OptionDatabase:   {"", "WithDatabase", "guarded keys; use Guarded(key)", ""},
	OptionCondition:  {"", "IfMissing, IfExists and IfVersion", "guarded keys, and only in a Put, Delete or Add of Guarded(key)", ""},
	OptionKeepExpiry: {"", "KeepExpiry", "guarded keys, and only in a Change of Guarded(key)", ""},
}

// info describes the first option of the set.
func (o Option) info() optionInfo { return optionInfos[o.first()] }

// first returns the first option of the set, or 0 if it is empty.
func (o Option) first() Option { return 1 << bits.TrailingZeros32(uint32(o)) }

// All yields each option of the set.
func (o Option) All(yield func(Option) bool) {
	for o != 0 && yield(o.first()) {
		o &^= o.first()
	}
}

// If returns the option if it is given, and otherwise the empty set.
func (o Option) If(given bool) Option {
	if given {
		return o
	}
	return 0
}

// GoName returns the functions of the Go API that set an option.
func (o Option) GoName() string { return o.info().goName }

// AppendFlags appends the names of the Flags in the set.
func (o Option) AppendFlags(names []string) []string {
	for flag := range (o & Flags).All {
		names = append(names, flag.info().name)
	}
	return names
}

// FlagNamed returns the field of the flag with a name, or nil if there is none.
func (o *Options) FlagNamed(name string) *bool {
	for rest := Flags; rest != 0; rest &^= rest.first() {
		if rest.info().name == name {
			return o.flag(rest.first())
		}
	}
	return nil
}

// ClearFlags turns the Flags in a set off.
func (o *Options) ClearFlags(set Option) {
	for flag := range (set & Flags).All {
		*o.flag(flag) = false
	}
}

// Given returns the options that are set.
func (o *Options) Given() Option {
	given := OptionQuorum.If(o.R != 0 || o.W != 0 || o.Quorum != QuorumDefault) |
		OptionRepair.If(o.Repair != RepairBackground) |
		OptionWriteID.If(!o.WriteID.IsZero()) |
		OptionLifetime.If(o.Expires != 0)
	for flag := range Flags.All {
		given |= flag.If(*o.flag(flag))
	}
	return given
}

// CheckOptions returns an error unless the operation takes all given options. It names them as the APIs of servers do.
func (o Op) CheckOptions(given Option) error {
	if extra := given &^ o.Info().Takes; extra != 0 {
		return o.refuse(extra, extra.info().name)
	}
	return nil
}

// CheckGoOptions is CheckOptions with the names of the Go API.
func (o Op) CheckGoOptions(given Option) error {
	if extra := given &^ o.Info().Takes; extra != 0 {
		return o.refuse(extra, extra.GoName())
	}
	return nil
}

// refuse returns the error for an option that the operation does not take.
func (o Op) refuse(option Option, name string) error {
	is, does := "is", "does"
	if strings.Contains(name, " and ") {
		is, does = "are", "do"
	}
	info := option.info()
	if o.IsGuarded() && info.notGuarded != "" {
		return fmt.Errorf("%s %s not apply to guarded keys; %s", name, does, info.notGuarded)
	}
	return fmt.Errorf("%s %s only allowed for %s", name, is, info.allowedFor)
}

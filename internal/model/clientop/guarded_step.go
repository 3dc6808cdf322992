package clientop

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// MaxTransactionKeys limits the guarded keys of a transaction.
	MaxTransactionKeys = 20_000

	// MaxWrittenKeys limits those that it changes.
	MaxWrittenKeys = 10_000

	// LargeTransactionKeys is the number of keys above which a transaction is huge. It then needs core.FormatManyKeys, gets more time,
	// and shares its attempt with no other.
	LargeTransactionKeys = 1024

	// SmallTransactionKeys is the number of keys above which a transaction is large. Transactions share an attempt only up to it.
	SmallTransactionKeys = 128

	// MaxStepBytes limits the value that a step reads without AnySize.
	MaxStepBytes = 4 << 20

	// MaxReceiptBytes limits one receipt, so that a state fits into core.MaxGuardedStateBytes.
	MaxReceiptBytes = 4 << 20

	// SharedReceiptBytes limits several receipts of a key together, and any receipt before core.FormatManyKeys.
	SharedReceiptBytes = 512 << 10

	// MaxPatience limits GuardedStep.Patience.
	MaxPatience = 30 * time.Second

	// ReceiptOverhead is more than a receipt, or one of its keys, needs beside the bytes of the keys.
	ReceiptOverhead = 16
)

// GuardedStep is what a transaction across guarded keys does with one of them. It is immutable.
// The README of package guarded has the protocol.
type GuardedStep struct {
	Kind StepKind
	ID   uint64 // a random name of one attempt of the transaction

	// Losses is how often the transaction has started again. A ReadStep with losses reserves the key for the attempt.
	// A WaitStep has the age of the transaction instead, in units of TimePerLoss.
	Losses uint32
	// Stamp is the GuardedValue.Stamp that the attempt has read. It is the condition of HoldStep and CommitStep, and DecideStep
	// makes sure that the key no longer has it.
	Stamp uint64
	// Writes says that the key gets the value of the request's GuardedWrite. Otherwise the transaction has only read it.
	Writes bool
	// Large says that the attempt has more than SmallTransactionKeys, or a value above MaxStepBytes. Other requests then wait
	// longer for it.
	Large bool
	// AnySize lets a ReadStep or WaitStep get a value above MaxStepBytes.
	AnySize bool
	// Patience is for how much longer other requests wait for a hold or reservation of a huge attempt, in whole milliseconds.
	Patience time.Duration

	// Passive says that the attempt of a ReadStep will not write the key, so the read need not wait for other readers.
	Passive bool
	// Verifies says that a ReadStep only compares the stamp. A hold has changed that, so the read does not wait for its end.
	Verifies bool
	// Installs says that the attempt of a CommitStep holds the key. That hold is the condition, and has the value.
	Installs bool

	// The other keys are in the same database.
	Last      kvstore.Key   // of HoldStep: the key whose write is the commit
	LastStamp uint64        // of HoldStep: the condition of that write
	Held      []kvstore.Key // of CommitStep
}

// TimePerLoss is the age of a transaction that raises its priority as much as a loss. An attempt takes about so long.
const TimePerLoss = 20 * time.Millisecond

// StepKind says what a GuardedStep does. Its numbers are sent between nodes.
type StepKind uint8

// The kinds of steps. ReadStep and WaitStep are an OpGuardedGet, and the others are an OpGuardedWrite. After contract.CodeConditionFailed,
// their result has at most the stamp. A ReadStep without losses gets that code if other attempts compete for the key.
// Without AnySize, a ReadStep or WaitStep gets contract.CodeSetTooLarge instead of a value above MaxStepBytes.
const (
	ReadStep        StepKind = iota // reads the key with its stamp
	HoldStep                        // keeps all other requests from the key
	CommitStep                      // writes the last key, with a receipt for the held ones
	DecideStep                      // succeeds if the last key has the receipt; otherwise it keeps the commit from succeeding
	InstallStep                     // ends the hold of a committed attempt, and writes its value
	ReleaseStep                     // ends the hold of an attempt that will never commit
	DropReceiptStep                 // drops the receipt
	WaitStep                        // waits until the attempt is the next one that may reserve the key
)

// Is reports whether s, which may be nil, has a kind.
func (s *GuardedStep) Is(kind StepKind) bool { return s != nil && s.Kind == kind }

// CleansUp reports whether s, which may be nil, only ends an attempt. Such a step may be executed any number of times, so its
// Propose has neither a write nor a serial.
func (s *GuardedStep) CleansUp() bool {
	return s != nil && s.Kind >= DecideStep && s.Kind <= DropReceiptStep
}

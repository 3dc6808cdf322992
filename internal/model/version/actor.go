package version

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// ErrMalformed is wrapped by the errors of all parsers and decoders of this package, except for
// those of context tokens, which wrap ErrContextMalformed.
var ErrMalformed = errors.New("malformed")

// MaxCounter is the largest counter that decoders accept. So each decoded counter has a next
// one. No actor writes that often.
const MaxCounter = math.MaxInt64

// Epoch is a range of a node's counters. A node takes a new epoch whenever it may not know the
// last counter that it has used. So it never uses a dot twice.
type Epoch struct {
	Start uint64 // random number of the node's start
	Seq   uint64 // sequence number within the start, from 1
}

// IsZero reports whether e is the zero Epoch, which no dot has.
func (e Epoch) IsZero() bool { return e == Epoch{} }

// String returns "start.sequence". The start has 16 hexadecimal digits.
func (e Epoch) String() string { return fmt.Sprintf("%016x.%d", e.Start, e.Seq) }

// Compare orders epochs by start, then by sequence. Starts are random, so this is no order in
// time.
func (e Epoch) Compare(o Epoch) int {
	if e.Start != o.Start {
		return cmp.Compare(e.Start, o.Start)
	}
	return cmp.Compare(e.Seq, o.Seq)
}

// Actor mints dots. It is a node in one epoch.
type Actor struct {
	Node  id.Node
	Epoch Epoch
}

// String returns "node~epoch". Node IDs do not contain '~'.
func (a Actor) String() string { return string(a.Node) + "~" + a.Epoch.String() }

// Compare orders actors by node, start and sequence.
func (a Actor) Compare(o Actor) int {
	if a.Node != o.Node {
		return strings.Compare(string(a.Node), string(o.Node))
	}
	return a.Epoch.Compare(o.Epoch)
}

// validate checks an actor from an untrusted source.
func (a Actor) validate() error {
	if _, err := id.ParseNode(string(a.Node)); err != nil {
		return fmt.Errorf("%w actor: %w", ErrMalformed, err)
	}
	if a.Epoch.IsZero() {
		return fmt.Errorf("%w actor: node %s has no epoch", ErrMalformed, a.Node)
	}
	return nil
}

// ParseActor parses the result of String. It accepts no other form.
func ParseActor(s string) (Actor, error) {
	node, epoch, _ := strings.Cut(s, "~")
	start, seq, _ := strings.Cut(epoch, ".")
	st, err1 := strconv.ParseUint(start, 16, 64)
	sq, err2 := strconv.ParseUint(seq, 10, 64)
	a := Actor{Node: id.Node(node), Epoch: Epoch{Start: st, Seq: sq}}
	if err1 != nil || err2 != nil || a.String() != s {
		return Actor{}, fmt.Errorf("%w actor %q: use node~start.sequence, the start in 16 lower-case hexadecimal digits, the sequence in decimal", ErrMalformed, s)
	}
	if err := a.validate(); err != nil {
		return Actor{}, err
	}
	return a, nil
}

// Dot is the unique name of a version of a key.
type Dot struct {
	Actor   Actor
	Counter uint64 // from 1
}

// String returns "actor:counter".
func (d Dot) String() string { return d.Actor.String() + ":" + strconv.FormatUint(d.Counter, 10) }

// Compare orders dots by actor, then by counter. Only for dots of the same actor, this is the
// order in time.
func (d Dot) Compare(o Dot) int {
	if order := d.Actor.Compare(o.Actor); order != 0 {
		return order
	}
	return cmp.Compare(d.Counter, o.Counter)
}

// validate checks a dot from an untrusted source.
func (d Dot) validate() error {
	if d.Counter == 0 || d.Counter > MaxCounter {
		return fmt.Errorf("%w dot: counter %d; 1 to %d are allowed", ErrMalformed, d.Counter, uint64(MaxCounter))
	}
	return d.Actor.validate()
}

// mustBeValid panics if d is invalid. An invalid dot would damage each set that it is merged
// into.
func (d Dot) mustBeValid() {
	if err := d.validate(); err != nil {
		panic(fmt.Sprintf("version: invalid dot %s: %v", d, err))
	}
}

// WriteID identifies a client's write. All retries have the same one. The zero WriteID means
// that there is none.
type WriteID [16]byte

// IsZero reports whether w is the zero WriteID.
func (w WriteID) IsZero() bool { return w == WriteID{} }

// String returns 32 lower-case hexadecimal digits.
func (w WriteID) String() string { return hex.EncodeToString(w[:]) }

// maxIdempotencyKey is the largest size of an idempotency key, in bytes. Longer keys would have
// no advantage, because keys are hashed.
const maxIdempotencyKey = 255

// WriteIDFrom returns the write ID for an idempotency key. A key of 32 hexadecimal digits is the
// ID itself. Other keys, of 1 to 255 bytes, are hashed.
func WriteIDFrom(key string) (WriteID, error) {
	if key == "" || len(key) > maxIdempotencyKey {
		return WriteID{}, fmt.Errorf("the idempotency key has %d bytes; 1 to %d are allowed", len(key), maxIdempotencyKey)
	}
	if w, err := ParseWriteID(key); err == nil {
		if w.IsZero() {
			return WriteID{}, errors.New("the idempotency key is all zeros, which is reserved; use a random one")
		}
		return w, nil
	}
	sum := sha256.Sum256([]byte(key))
	return WriteID(sum[:len(WriteID{})]), nil
}

// ParseWriteID parses 32 hexadecimal digits, in upper or lower case.
func ParseWriteID(s string) (WriteID, error) {
	var w WriteID
	if len(s) != hex.EncodedLen(len(w)) {
		return WriteID{}, fmt.Errorf("%w write ID: %d characters; use 32 hexadecimal digits", ErrMalformed, len(s))
	}
	if _, err := hex.Decode(w[:], []byte(s)); err != nil {
		return WriteID{}, fmt.Errorf("%w write ID %q: use 32 hexadecimal digits", ErrMalformed, s)
	}
	return w, nil
}

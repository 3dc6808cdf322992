package version

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// ErrContextMalformed means that a token is invalid, and ErrContextKey that it is for another key.
var (
	ErrContextMalformed = errors.New("malformed context")
	ErrContextKey       = errors.New("the context belongs to another key")
)

// MaxContextCounter is the largest counter in a token. It is far below MaxCounter, so that a
// forged token cannot use up the counters of an actor: 2^62 always remain.
const MaxContextCounter = 1 << 62

// Context covers the versions of a key that a client has seen. The zero Context covers none, and
// is valid for all keys.
type Context struct {
	Clock  Clock
	Counts Counts
	key    uint64 // xxhash of the key
}

// NewContext returns a context for a key.
func NewContext(key []byte, c Clock) Context { return ContextAt(xxhash.Sum64(key), c) }

// ContextAt returns a context for the key with this xxhash. It is also the key's position in the
// hash space. A context has no cuts: they would make tokens long, and older Go clients could not decode them.
func ContextAt(keyHash uint64, c Clock) Context { return Context{Clock: c.WithoutCuts(), key: keyHash} }

// IsZero reports whether c is the zero Context.
func (c Context) IsZero() bool { return c.key == 0 && c.Clock.IsEmpty() }

// For checks that c is zero or belongs to the key with this hash. Otherwise it returns an error that
// wraps ErrContextKey.
func (c Context) For(keyHash uint64) error {
	if c.IsZero() || c.key == keyHash {
		return nil
	}
	return fmt.Errorf("%w; use the context that a read or write of this key returned", ErrContextKey)
}

// SameKey reports whether two contexts can belong to the same key.
func (c Context) SameKey(o Context) bool { return o.IsZero() || c.For(o.key) == nil }

// contextVersion is the first byte of a token.
const contextVersion = 1

// The sizes of the parts before and after the clock, in bytes: version and hash of the key, and the
// checksum.
const (
	tokenHead = 1 + 8
	tokenTail = 4
)

// maxBinary is the largest size of the binary form. The longest token has this size.
const maxBinary = id.MaxContextBytes / 4 * 3

// Token returns the binary form as base64url without padding. It is safe in headers and URLs.
func (c Context) Token() string {
	return string(c.AppendToken(nil))
}

// AppendToken appends the token to b.
func (c Context) AppendToken(b []byte) []byte {
	var buffer [usualSize]byte
	return base64.RawURLEncoding.AppendEncode(b, c.AppendBinary(buffer[:0]))
}

// usualSize is enough for the binary form of most contexts.
const usualSize = 192

// AppendBinary appends the binary form to b: a version byte, the hash of the key, the clock, the counts, and
// 32 bits of the xxhash of all this. The checksum detects damaged tokens. It does not prevent
// forged ones, which give a client no more power: it may also delete the key.
func (c Context) AppendBinary(b []byte) []byte {
	begin := len(b)
	b = append(b, c.tokenVersion())
	b = binary.LittleEndian.AppendUint64(b, c.key)
	b = c.Clock.AppendBinary(b)
	b = append(b, c.Counts...)
	return binary.LittleEndian.AppendUint32(b, uint32(xxhash.Sum64(b[begin:])))
}

// ParseContext parses a token. It accepts no other form than that of Token. The error wraps
// ErrContextMalformed. ParseContext does not check the key; see For.
func ParseContext(token string) (Context, error) {
	if len(token) > id.MaxContextBytes {
		return Context{}, malformedf("%d characters; at most %d are allowed", len(token), id.MaxContextBytes)
	}
	if strings.ContainsAny(token, "\r\n") { // the decoder would ignore them
		return Context{}, malformedf("line break in the token")
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(token)
	if err != nil {
		return Context{}, malformedf("not base64url without padding: %w", err)
	}
	return DecodeContext(b)
}

// DecodeContext decodes the binary form. The context shares no memory with b. The error wraps
// ErrContextMalformed. DecodeContext does not check the key; see For.
func DecodeContext(b []byte) (Context, error) {
	if len(b) > maxBinary {
		return Context{}, malformedf("%d bytes; at most %d are allowed", len(b), maxBinary)
	}
	if len(b) < tokenHead+tokenTail {
		return Context{}, malformedf("%d bytes; too short", len(b))
	}
	if b[0] != contextVersion && b[0] != countsVersion {
		return Context{}, malformedf("version %d; only %d and %d are known", b[0], contextVersion, countsVersion)
	}
	body, sum := b[:len(b)-tokenTail], binary.LittleEndian.Uint32(b[len(b)-tokenTail:])
	if uint32(xxhash.Sum64(body)) != sum {
		return Context{}, malformedf("wrong checksum: the token is incomplete or was changed")
	}
	c := Context{key: binary.LittleEndian.Uint64(body[1:tokenHead])}
	var rest []byte
	var err error
	if c.Clock, rest, err = DecodeClock(body[tokenHead:]); err != nil {
		return Context{}, malformedf("%w", err)
	}
	c.Counts = Counts(rest)
	if b[0] != c.tokenVersion() {
		return Context{}, malformedf("version %d with %d bytes after the clock", b[0], len(rest))
	}
	if c.Clock.cuts != nil {
		return Context{}, malformedf("the clock has cuts")
	}
	if err := c.Clock.CheckClientCounters(); err != nil {
		return Context{}, err
	}
	return c, nil
}

// CheckClientCounters returns an error if a counter is too large for a clock from a client. The error wraps ErrContextMalformed.
func (c Clock) CheckClientCounters() error {
	for _, list := range [2][]Dot{c.vector, c.dots} {
		for _, d := range list {
			if d.Counter > MaxContextCounter {
				return malformedf("counter %d; at most %d is allowed", d.Counter, uint64(MaxContextCounter))
			}
		}
	}
	return nil
}

// malformedf returns an error that wraps ErrContextMalformed.
func malformedf(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrContextMalformed, fmt.Errorf(format, args...))
}

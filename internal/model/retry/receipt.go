package retry

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

const (
	// maxCuts limits the retried writes of a receipt, and its failed ones. It keeps the latest.
	maxCuts = 32

	// keepCutsFor is how long a receipt keeps a cut that an overwrite has stored. Until the other owners have it too, the next
	// overwrite may need it. If it stayed for ever, each overwrite would bring it back after its removal.
	keepCutsFor = 5 * time.Minute

	// keepLongFor is how long a receipt keeps a context that is long enough for the cluster to remove entries from it. Owners ignore
	// removed entries for a minute. A later overwrite would bring them back, and the key's clock would never get shorter.
	keepLongFor = 50 * time.Second

	// MaxToken is the most characters of a token. Proxies allow headers of 4 KiB.
	MaxToken = 2048
)

// Receipt has what a client's writes of one key may have left. The zero Receipt is that of a key which it has not written.
type Receipt struct {
	written version.Clock // covers the acknowledged writes, and cancels those that had several attempts
	failed  version.Clock // cancels the writes with the outcome unknown; it has no dots
	since   int64         // when the oldest context in written was returned, in Unix nanoseconds; 0 if there is none
}

// Write says how a write has ended.
type Write struct {
	// Acknowledged is set after a success, which has returned Context.
	Acknowledged bool
	Context      version.Clock
	// Overwrites is set for a put or delete that replaces all values.
	Overwrites bool
	// Abandoned is the ID of the write if a node may have executed an attempt that was not acknowledged. Otherwise it is zero.
	Abandoned version.WriteID
	// At is the present time, in Unix nanoseconds.
	At int64
}

// RememberedAt returns what the client still remembers at a time, in Unix nanoseconds.
func (r Receipt) RememberedAt(now int64) Receipt {
	if r.written.Len() > id.ShortenClockEntries && now-r.since > int64(keepLongFor) {
		r.written, r.since = r.written.OnlyCuts(), 0
	}
	return r
}

// ForOverwrite returns what an overwrite adds to its context: all earlier writes.
func (r Receipt) ForOverwrite() version.Clock { return r.written.Join(r.failed) }

// ForDelete returns what a delete with a context adds to that context: only the failed writes. The caller may not have seen
// an acknowledged write of another thread, and the delete must then leave it.
func (r Receipt) ForDelete() version.Clock { return r.failed }

// After returns the receipt after a write that has begun with r.
func (r Receipt) After(w Write) Receipt {
	var cut version.Clock
	if !w.Abandoned.IsZero() {
		cut = version.CutClock(w.Abandoned, version.MaxAttempts, w.At)
	}
	switch {
	case !w.Acknowledged:
		return r.Join(Receipt{failed: cut})
	case !w.Overwrites || !w.Abandoned.IsZero(): // the context of a repeated overwrite may cover only its own version
		return r.Join(Receipt{written: w.Context.WithoutCuts().Join(cut), since: w.At})
	}

	// The context covers all earlier writes. It lacks only clock entries that the cluster has removed, which must not come back.
	isRecent := func(c version.Cut) bool { return w.At-c.At < int64(keepCutsFor) }
	written := w.Context.WithoutCuts().Join(r.written.OnlyCuts().KeepCuts(isRecent))
	return Receipt{written: written, failed: r.failed.KeepCuts(isRecent), since: w.At}
}

// Join returns the receipt for the writes of r and of a later one.
func (r Receipt) Join(later Receipt) Receipt {
	written := r.written.Join(later.written)
	since := min(cmp.Or(r.since, later.since), cmp.Or(later.since, r.since))
	return Receipt{written: written.WithLatestCuts(maxCuts), failed: r.failed.Join(later.failed).WithLatestCuts(maxCuts), since: since}
}

// IsEmpty reports whether the receipt has no write.
func (r Receipt) IsEmpty() bool { return r.written.IsEmpty() && r.failed.IsEmpty() }

// HasAbandoned reports whether the receipt has an attempt that was not acknowledged.
func (r Receipt) HasAbandoned() bool { return len(r.written.Cuts())+len(r.failed.Cuts()) > 0 }

// Len returns the number of clock entries and cuts.
func (r Receipt) Len() int { return r.written.Len() + len(r.written.Cuts()) + len(r.failed.Cuts()) }

// Token returns the receipt as base64url without padding. If that is longer than MaxToken, it has only the cuts.
func (r Receipt) Token() string {
	var usual [192]byte
	head := binary.BigEndian.AppendUint64(usual[:0], uint64(r.since))
	b := r.failed.AppendBinary(r.written.AppendBinary(head))
	if base64.RawURLEncoding.EncodedLen(len(b)) > MaxToken {
		b = r.failed.AppendBinary(r.written.OnlyCuts().AppendBinary(head))
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// ParseToken parses the result of Token. It also accepts the ID of a write that has failed, and gives its cut the time at.
func ParseToken(token string, at int64) (r Receipt, err error) {
	if w, err := version.ParseWriteID(token); err == nil {
		return r.After(Write{Abandoned: w, At: at}), nil
	}
	if len(token) > MaxToken {
		return r, fmt.Errorf("%d characters; at most %d are allowed", len(token), MaxToken)
	}
	b, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil {
		return r, fmt.Errorf("not base64url without padding: %w", err)
	}
	const timeBytes = 8
	if len(b) < timeBytes {
		return r, errors.New("it is too short")
	}
	r.since = int64(binary.BigEndian.Uint64(b))
	if r.written, b, err = version.DecodeClock(b[timeBytes:]); err != nil {
		return Receipt{}, err
	}
	if r.failed, err = DecodeEarlier(b); err != nil {
		return Receipt{}, err
	}
	r.failed = r.failed.OnlyCuts()
	return r, r.written.CheckClientCounters()
}

// DecodeEarlier decodes all of b as a clock that a client has taken from a receipt.
func DecodeEarlier(b []byte) (version.Clock, error) {
	if len(b) > id.MaxContextBytes {
		return version.Clock{}, fmt.Errorf("%d bytes; at most %d are allowed", len(b), id.MaxContextBytes)
	}
	c, rest, err := version.DecodeClock(b)
	switch {
	case err != nil:
		return c, err
	case len(rest) > 0:
		return c, errors.New("there are bytes after the clock")
	}
	return c, c.CheckClientCounters()
}

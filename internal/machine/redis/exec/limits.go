package exec

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

const (
	// MaxValuesBytes limits the values of a transaction or script together, apart from the largest ones; see Env.LargeValues. With twice as
	// much, a node with 256 MiB exceeds its memory when a script replaces all values.
	MaxValuesBytes = 16 << 20

	// SmallValuesBytes is that limit for ordinary keys, and for a command that can be divided.
	SmallValuesBytes = 4 << 20

	// markBytes is about what Values.Mark copies for each key.
	markBytes = 128

	// maxLargeValues is enough for RENAME, which may replace one large value by another.
	maxLargeValues = 2

	// maxCopiedBytes limits Work.Copied. Copying so much takes about a second, during which other commands for the keys wait.
	maxCopiedBytes = 2 << 30
)

// isGuarded reports whether the commands work on guarded keys, which have higher limits than ordinary ones.
func (e *Env) isGuarded() bool { return e.Recording == nil }

// maxEntries returns how many members, fields, elements or entries a key can have.
func (e *Env) maxEntries() int {
	if e.isGuarded() {
		return clientop.MaxGuardedEntries
	}
	return types.MaxFields
}

// checkSize returns an error if the key has grown above its limit, and otherwise null.
func (k *key) checkSize(before *clientop.GuardedValue) Reply {
	isCollection := k.Kind().IsCollection()
	switch size := len(k.Data); {
	case k.Type == before.Type && size <= len(before.Data): // a value above a lowered limit may shrink
	case isCollection && k.isGuarded():
		if size > clientop.MaxGuardedBytes {
			return Refusal(refusal.TooLarge, fmt.Sprintf("ERR a set, hash, sorted set, list or stream can have at most %d MiB; remove some of its data, or use several keys",
				clientop.MaxGuardedBytes>>20))
		}
	case size > k.MaxBytes:
		return k.tooLarge()
	}
	return Reply{}
}

// tooLarge returns the error for a value above Env.MaxBytes.
func (k *key) tooLarge() Reply {
	return Refusal(refusal.TooLarge, fmt.Sprintf("ERR the value would have more than %d bytes, the limit of this node (MaxValueBytes)", k.MaxBytes))
}

// LargeValues returns how many values of a transaction or script do not count for MaxValuesBytes.
func (e *Env) LargeValues() int {
	if e.isGuarded() {
		return maxLargeValues
	}
	return 0
}

// Tally adds up the sizes of the values of a transaction or script.
type Tally struct {
	total   int
	largest [maxLargeValues]int // descending
}

// Add adds a value with so many bytes.
func (t *Tally) Add(bytes int) {
	t.total += bytes
	for i := range t.largest {
		if bytes > t.largest[i] {
			t.largest[i], bytes = bytes, t.largest[i]
		}
	}
}

// Total returns the bytes of all values.
func (t *Tally) Total() int { return t.total }

// Allows reports whether a transaction or script can have these values.
func (e *Env) Allows(t Tally) bool {
	counted := t.total
	for _, bytes := range t.largest[:e.LargeValues()] {
		counted -= bytes
	}
	return counted <= e.maxValuesBytes()
}

func (e *Env) maxValuesBytes() int {
	if e.isGuarded() && !e.Divisible {
		return MaxValuesBytes
	}
	return SmallValuesBytes
}

// TooLargeValues returns the error for values that Allows refuses.
func (e *Env) TooLargeValues() Reply {
	exception := ""
	if e.isGuarded() {
		exception = ", apart from the two largest and those that it only deletes"
	}
	return Abort(fmt.Sprintf("ERR the keys of a transaction or script can have at most %d MiB together%s; nothing was written", e.maxValuesBytes()>>20, exception))
}

// noteWrite counts a write that has left a value of so many bytes, and reports whether the transaction may go on. w may be nil: a
// script that runs alone has a time limit.
func (w *Work) noteWrite(bytes int) bool {
	if w == nil || bytes <= clientop.SmallGuardedBytes {
		return true
	}
	w.Copied += int64(bytes)
	return w.Copied <= maxCopiedBytes
}

// noteMark counts a Mark of some keys. w may be nil.
func (w *Work) noteMark(keys int) {
	if w != nil {
		w.Copied += int64(keys) * markBytes
	}
}

func tooManyCopies() Reply {
	return Abort(fmt.Sprintf("ERR each write copies its whole key, each script copies the list of all keys, and a transaction can copy at most %d GiB; nothing was written, "+
		"so change several members or fields with one command", maxCopiedBytes>>30))
}

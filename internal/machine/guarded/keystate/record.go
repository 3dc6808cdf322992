package keystate

import (
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Record is what an owner stores for a key. The zero record means that it has none.
type Record struct {
	Since    uint64      // as in Tenure; a record from another tenure is void
	Promised core.Ballot // at least Accepted
	Accepted core.Ballot // of State; 0: there is none
	// Start is the process that has stored the state, and stored its core.Now.Steady then.
	Start  uint64
	Stored time.Duration
	// Born is the core.VoteClock.Run at which the value had the age 0, if Ages says that it has a TTL. It may be negative.
	// Without a value, it is KeepOutcomes before the state may be erased, if the node had a due index.
	Ages  bool
	Born  time.Duration
	State []byte
	// Buffer may have that state. It is not encoded.
	Buffer Buffer

	// Indexed is what the indexes have for the key, even if its record is void. It is not encoded, and scans do not set it.
	Indexed Indexed
}

// Encode returns the record for the store. Its second byte is 0, where package compressed puts the kind of compression.
// Born follows a 0, with which no state begins.
func (r *Record) Encode() []byte {
	if r.Buffer.Has(r.State) {
		buffer := r.Buffer
		r.Buffer = nil // a second head would change the stored record
		return buffer.withHead(r.appendHead(nil))
	}
	return append(r.appendHead(make([]byte, 0, maxHeadBytes+len(r.State))), r.State...)
}

// maxHeadBytes limits the part of a record before its state.
const maxHeadBytes = 64

func (r *Record) appendHead(b []byte) []byte {
	b = AppendNumbers(b, FormatVersion, 0, r.Since, uint64(r.Promised), uint64(r.Accepted), r.Start, uint64(r.Stored))
	if r.Ages {
		b = AppendNumbers(b, 0, uint64(r.Born))
	}
	return b
}

// DecodeRecord decodes a record. Its state shares the memory of b, and is not checked.
func DecodeRecord(b []byte) (Record, error) {
	d := NewDecoder(b)
	d.Uvarint(0)
	r := Record{
		Since: d.Uvarint(math.MaxUint64), Promised: core.Ballot(d.Uvarint(math.MaxInt64)), Accepted: core.Ballot(d.Uvarint(math.MaxInt64)),
		Start: d.Uvarint(math.MaxUint64), Stored: time.Duration(d.Uvarint(math.MaxInt64)),
	}
	if r.Ages = d.Len() > 0 && d.Rest()[0] == 0; r.Ages {
		d.Uvarint(0)
		r.Born = time.Duration(d.Uvarint(math.MaxUint64))
	}
	if d.Len() > 0 {
		r.State = d.Rest()
	}
	return r, d.Malformed()
}

// Tenure is what an owner stores for a partition.
type Tenure struct {
	// Since is the number of the guard by which this disk last became an owner, or 0 for the first guard. It has missed
	// rounds before that.
	Since  uint64
	Floor  core.Ballot // the highest promise of the erased records, which holds for all keys without one
	Copied uint64      // digest of the guard for which the partition was copied
	// Ceiling is at least each ballot that this disk has promised in memory, or for a seal. It is 0 if there was none.
	Ceiling core.Ballot

	// Tenures of releases before 0.10 lack the remaining fields.

	// Sealed is a ballot up to which the records have all that was decided, or ever will be. It is 0 unless a list has needed it.
	Sealed core.Ballot
	// Promises are higher than those in the records of their keys, which are large. The slice is immutable.
	Promises []Promise
}

// Promise is the promise for a key that its record lacks.
type Promise struct {
	Key    kvstore.GuardedKey
	Ballot core.Ballot
}

// PromiseFor returns the ballot in the Promise for a key, or 0.
func (t *Tenure) PromiseFor(key kvstore.GuardedKey) core.Ballot {
	for _, p := range t.Promises {
		if p.Key.Compare(key) == 0 {
			return p.Ballot
		}
	}
	return 0
}

// PromiseBytes returns about the size of the encoded Promises.
func (t *Tenure) PromiseBytes() (bytes int) {
	for _, p := range t.Promises {
		bytes += len(p.Key.Data())
	}
	return bytes
}

// Encode returns the tenure for the store. It leaves out the fields at the end that are empty, because older releases lack them.
func (t *Tenure) Encode() []byte {
	b := AppendNumbers(nil, FormatVersion, t.Since, uint64(t.Floor), t.Copied)
	switch {
	case t.Sealed != 0 || len(t.Promises) > 0:
		b = AppendNumbers(b, uint64(t.Ceiling), uint64(t.Sealed))
	case t.Ceiling != 0:
		b = AppendNumbers(b, uint64(t.Ceiling))
	}
	for _, p := range t.Promises {
		b = appendBytes(AppendNumbers(b, uint64(p.Ballot), uint64(p.Key.Database())), p.Key.Bytes())
	}
	return b
}

// DecodeTenure decodes a tenure.
func DecodeTenure(b []byte) (Tenure, error) {
	d := NewDecoder(b)
	t := Tenure{Since: d.Uvarint(math.MaxUint64), Floor: core.Ballot(d.Uvarint(math.MaxInt64)), Copied: d.Uvarint(math.MaxUint64)}
	if d.Len() > 0 {
		t.Ceiling = core.Ballot(d.Uvarint(math.MaxInt64))
	}
	if d.Len() > 0 {
		t.Sealed = core.Ballot(d.Uvarint(math.MaxInt64))
	}
	for d.Len() > 0 && d.Err() == nil {
		ballot := core.Ballot(d.Uvarint(math.MaxInt64))
		key, err := kvstore.ParseGuardedKey(d.Uvarint(kvstore.MaxDatabase), d.Bytes(id.MaxKeyBytes))
		d.Check(err)
		t.Promises = append(t.Promises, Promise{Key: key, Ballot: ballot})
	}
	if d.End() != nil {
		return t, ErrMalformed
	}
	return t, nil
}

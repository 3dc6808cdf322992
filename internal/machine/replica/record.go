package replica

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// record is the stored state of a key: the replicated sibling set, and fields that
// never leave this node. It is a data record or a hint record. The set of a hint record
// is for its owners. Its epoch belongs to an actor of its own, so a node can mint
// versions of a key as an owner and as a fallback without using a dot twice.
type record struct {
	// epoch is that of the actor that mints versions of this record, or zero.
	epoch version.Epoch
	// owners are those that missed a write, sorted by node. Only a hint record has any.
	owners []clientop.HintOwner
	// arrival is the number of a row's latest change, or 0; see arrivals.
	arrival uint64
	set     version.Siblings
	// hash is the set's hash in the hash trees, or zero if it is not known. It is only
	// kept in memory. It saves a write from hashing the set that it replaces.
	hash merkle.Hash
	due  *expiry.Due // of the set, or nil; kept in memory like hash
	// isExcerpt says that set is only an excerpt of a large key. hash and hasUnused then describe the whole set.
	isExcerpt, hasUnused bool
}

func (r *record) hasUnusedEntries() bool {
	if r.isExcerpt {
		return r.hasUnused
	}
	return r.set.Unused() > 0
}

// fewVersions is the most versions of a record whose due times are not worth the memory to keep them.
const fewVersions = 32

// A stored record begins with kvstore.RecordFormat, kvstore.EncodingRaw and these flags. The hash trees cover sets and not records.
// So they are equal on owners whose storage uses different encodings.
//
// The fields that the flags name follow, and then the set. Since release 0.6, changes may follow the set. Each has a
// new beginning of the record, up to the set, and a version.Change with the new clock.
const (
	flagEpoch   = 1 << 0
	flagOwners  = 1 << 1
	flagArrival = 1 << 2
)

// encode returns the stored form of the record, and the record with its data in that
// memory, so that it keeps no other memory in use.
func (r record) encode() (value []byte, shared record) {
	var few [64]byte // enough for a record without owners
	shared = r
	value, shared.set = r.set.Encode(r.appendHead(few[:0]))
	return value, shared
}

// size returns the length of the encoded record.
func (r record) size() int {
	var few [64]byte
	return len(r.appendHead(few[:0])) + r.set.Size()
}

// appendHead appends the part of an encoded record before its set.
func (r record) appendHead(head []byte) []byte {
	flags := byte(0)
	if !r.epoch.IsZero() {
		flags |= flagEpoch
	}
	if len(r.owners) > 0 {
		flags |= flagOwners
	}
	if r.arrival != 0 {
		flags |= flagArrival
	}
	head = append(head, kvstore.RecordFormat, kvstore.EncodingRaw, flags)
	if flags&flagEpoch != 0 {
		head = binary.BigEndian.AppendUint64(head, r.epoch.Start)
		head = binary.AppendUvarint(head, r.epoch.Seq)
	}
	if flags&flagOwners != 0 {
		head = appendOwners(head, r.owners)
	}
	if flags&flagArrival != 0 {
		head = binary.AppendUvarint(head, r.arrival)
	}
	return head
}

// decodeRecord decodes a stored record. The result shares the memory of b.
func decodeRecord(b []byte) (record, error) {
	r, rest, err := decodeHead(b)
	if err != nil {
		return record{}, err
	}
	if r.set, rest, err = version.DecodeSiblings(rest); err != nil {
		return record{}, fmt.Errorf("stored record: %w", err)
	}
	if len(rest) == 0 {
		return r, nil
	}
	if r, err = applyChanges(version.NewMutable(r.set), rest); err != nil {
		return record{}, fmt.Errorf("stored record has %d bytes too many, which are no valid changes: %w", len(rest), err)
	}
	return r, nil
}

// applyChanges returns the record after the changes in b.
func applyChanges(set *version.Mutable, b []byte) (r record, err error) {
	for len(b) > 0 {
		if r, b, err = decodeHead(b); err != nil {
			return r, err
		}
		change, clock, rest, err := version.DecodeChange(b)
		if err != nil {
			return r, err
		}
		if !set.Fits(&change, clock) {
			return r, errors.New("a change does not fit the versions before it")
		}
		set.Apply(&change, clock)
		b = rest
	}
	r.set = set.Siblings()
	return r, nil
}

// decodeHead is the reverse of appendHead.
func decodeHead(b []byte) (record, []byte, error) {
	if len(b) < 3 {
		return record{}, nil, fmt.Errorf("stored record has %d bytes; at least 3 are needed", len(b))
	}
	if b[0] != kvstore.RecordFormat {
		return record{}, nil, fmt.Errorf("stored record has format %d; this program reads format %d; use the newer version that wrote it", b[0], kvstore.RecordFormat)
	}
	if b[1] != kvstore.EncodingRaw {
		return record{}, nil, fmt.Errorf("stored record has encoding %d; this program reads encoding %d; use the newer version that wrote it", b[1], kvstore.EncodingRaw)
	}
	var r record
	var err error
	flags, rest := b[2], b[3:]
	if flags&^(flagEpoch|flagOwners|flagArrival) != 0 {
		return record{}, nil, fmt.Errorf("stored record has unknown flags %#x", flags)
	}
	if flags&flagEpoch != 0 {
		if r.epoch, rest, err = decodeEpoch(rest); err != nil {
			return record{}, nil, err
		}
	}
	if flags&flagOwners != 0 {
		if r.owners, rest, err = decodeOwners(rest); err != nil {
			return record{}, nil, err
		}
	}
	if flags&flagArrival != 0 {
		var n int
		if r.arrival, n = binary.Uvarint(rest); r.arrival == 0 {
			return record{}, nil, fmt.Errorf("stored record has a damaged number of its change")
		}
		rest = rest[n:]
	}
	return r, rest, nil
}

func decodeEpoch(b []byte) (version.Epoch, []byte, error) {
	if len(b) < 8 {
		return version.Epoch{}, nil, fmt.Errorf("stored record ends within its epoch")
	}
	e := version.Epoch{Start: binary.BigEndian.Uint64(b)}
	seq, n := binary.Uvarint(b[8:])
	if n <= 0 {
		return version.Epoch{}, nil, fmt.Errorf("stored record has a damaged epoch")
	}
	e.Seq = seq
	return e, b[8+n:], nil
}

package migrate

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"io"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// pair is a key and its value.
type pair struct{ key, value []byte }

// reader reads a store in key order, in chunks. It sees concurrent writes only if they
// are after its position.
type reader struct {
	store kvstore.Store // nil when there is no further chunk
	limit kvstore.Limit // size of a chunk
	chunk []pair        // pairs that were read, but not processed
	start []byte        // first key of the next chunk
}

// peek returns the next pair, or nil at the end.
func (r *reader) peek(ctx context.Context) (*pair, error) {
	if len(r.chunk) == 0 && r.store != nil {
		next, err := r.store.Scan(r.start, nil, r.limit, func(key, value []byte) bool {
			r.chunk = append(r.chunk, pair{key, value})
			return true
		})
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		if r.start = next; next == nil {
			r.store = nil
		}
	}
	if len(r.chunk) == 0 {
		return nil, nil
	}
	return &r.chunk[0], nil
}

// digest summarizes the content of a store. Stores with equal digests are equal.
type digest struct {
	keys, bytes uint64
	sum         string // SHA-256 of all pairs, in hexadecimal digits
}

// compare reads the old engine and the copy in key order, and reports the progress of the
// phase. It calls differs for each key on which they differ, with nil for a missing pair. A
// nil copy is empty. compare returns the digest of the old engine.
func (r *migration) compare(ctx context.Context, phase Phase, copied kvstore.Store, differs func(want, got *pair) error) (d digest, err error) {
	report := func() {
		r.o.Progress(Progress{Phase: phase, Keys: d.keys, Bytes: d.bytes, TotalKeys: r.total.keys, TotalBytes: r.total.bytes})
	}
	report()
	from, to := reader{store: r.old, limit: r.o.limits.batch}, reader{store: copied, limit: r.o.limits.batch}
	hash := sha256.New()
	for {
		want, fromErr := from.peek(ctx)
		got, toErr := to.peek(ctx)
		switch {
		case fromErr != nil || toErr != nil:
			return d, cmp.Or(r.readError(r.from, fromErr), r.readError(r.to, toErr))
		case want == nil && got == nil:
			report()
			d.sum = hex.EncodeToString(hash.Sum(nil))
			return d, nil
		}
		want, got = first(want, got)
		if want == nil || got == nil || !bytes.Equal(want.value, got.value) {
			if err := differs(want, got); err != nil {
				return d, err
			}
		}
		if got != nil {
			to.chunk = to.chunk[1:]
		}
		if want != nil {
			from.chunk = from.chunk[1:]
			if d.add(hash, want); d.keys%r.o.limits.progressKeys == 0 {
				report()
			}
		}
	}
}

// first returns the pair with the smaller key and nil for the other, or both if their keys
// are equal. nil comes after all keys.
func first(a, b *pair) (*pair, *pair) {
	switch {
	case a == nil || b == nil || bytes.Equal(a.key, b.key):
		return a, b
	case bytes.Compare(a.key, b.key) < 0:
		return a, nil
	}
	return nil, b
}

// add counts a pair, and writes it to the hash.
func (d *digest) add(hash io.Writer, p *pair) {
	d.keys++
	d.bytes += uint64(len(p.key) + len(p.value))
	var sizes [16]byte // the lengths make the input of the hash unambiguous
	binary.LittleEndian.PutUint64(sizes[:], uint64(len(p.key)))
	binary.LittleEndian.PutUint64(sizes[8:], uint64(len(p.value)))
	_, _ = hash.Write(sizes[:]) // writing to a hash cannot fail
	_, _ = hash.Write(p.key)
	_, _ = hash.Write(p.value)
}

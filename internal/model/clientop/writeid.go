package clientop

import (
	"encoding/binary"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// SetLifetime sets when the value or the key of a write that begins now expires.
func (q *Request) SetLifetime(l contract.Lifetime, now time.Time) (err error) {
	q.TTL = l.TTL
	q.Options.Expires, err = l.Expiry(now)
	return err
}

// BindWriteID mixes a hash of the write into the first half of the write ID that its client has given it, if any. Retries keep
// equal IDs. Another write with the same idempotency key gets another ID, so that no replica drops it as a retry.
//
// Call it once, at the node that has got the request from the client. All nodes of a cluster must compute the same hash.
func (q *Request) BindWriteID() {
	id := &q.Options.WriteID
	if id.IsZero() || q.Options.Attempt != 0 { // a numbered write has a random ID, by which its client may cancel it
		return
	}
	var h contentHash
	h.digest.Reset()
	h.bytes(q.Key.Bytes())
	if q.TTL != 0 { // a retry arrives later, and so has a later expiry
		h.number(-int64(q.TTL))
	} else {
		h.number(q.Options.Expires)
	}
	switch {
	case q.Increment != nil:
		h.number(hitTag)
		h.number(q.Increment.Amount)
		h.number(int64(q.Increment.Window))
	case q.Update != nil: // its context is only what a session has seen, which may grow between retries
		h.number(updateTag)
		h.number(int64(q.Update.Type))
		h.changes(q.Update.Changes)
	case q.Op == OpDelete:
		h.number(deleteTag)
		h.replaced(q)
	default:
		h.number(putTag)
		h.replaced(q)
		h.bytes(q.Value)
	}
	binary.BigEndian.PutUint64(id[:8], binary.BigEndian.Uint64(id[:8])^h.digest.Sum64())
}

// The kinds of writes in a contentHash.
const (
	putTag = iota
	deleteTag
	updateTag
	hitTag
)

// contentHash hashes the parts of a write.
type contentHash struct{ digest xxhash.Digest }

func (h *contentHash) number(n int64) {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(n))
	_, _ = h.digest.Write(b[:]) // never fails
}

func (h *contentHash) bytes(b []byte) {
	h.number(int64(len(b)))
	_, _ = h.digest.Write(b) // never fails
}

// changes adds the changes of an update. Their order does not count, because a retry may list a map's fields in another one.
func (h *contentHash) changes(all []types.Change) {
	var sum uint64
	for _, c := range all {
		var one contentHash
		one.digest.Reset()
		one.number(int64(c.Action))
		one.bytes(c.Field)
		one.bytes(c.Value)
		one.number(c.Number)
		sum += one.digest.Sum64()
	}
	h.number(int64(sum))
}

// replaced adds which values a put or delete replaces.
func (h *contentHash) replaced(q *Request) {
	if q.Options.Overwrite {
		h.number(-1) // no context has this length
		return
	}
	var usual [192]byte // saves an allocation for most contexts
	h.bytes(q.Context.AppendBinary(usual[:0]))
}

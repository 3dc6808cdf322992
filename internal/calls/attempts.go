package calls

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/retry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/store"
)

// Attempts says what the attempts at a write may have left.
type Attempts struct {
	// Written is the context of a success.
	Written version.Clock
	// Latest is the highest number of an attempt that a node may have executed, or 0.
	Latest uint8
	// Abandoned is set if a node may have executed an attempt that was not acknowledged.
	Abandoned bool
	// QuietAt is the time until which a node may still begin an attempt. It is zero if none can.
	QuietAt time.Time
}

// isRetriedWrite reports whether a request is a write of an ordinary key that may be executed twice.
func isRetriedWrite(q *Request) bool {
	switch q.Op {
	case clientop.OpPut, clientop.OpDelete, clientop.OpSetExpiry:
		return true
	case clientop.OpUpdate:
		return !q.Update.Counts()
	default:
		return false
	}
}

// sendWrite executes a write with what this client remembers of its earlier writes of the key (package retry).
func (s *Store) sendWrite(ctx context.Context, q *Request) (Result, error) {
	key := s.receipts.keyOf(q)
	before := s.receipts.of(key)
	if err := s.awaitQuiet(ctx, q, before.quietAt); err != nil {
		return Result{}, err
	}
	before.Receipt = before.RememberedAt(time.Now().UnixNano())
	overwrites := q.Overwrite && (q.Op == clientop.OpPut || q.Op == clientop.OpDelete)
	switch {
	case overwrites:
		q.Earlier = before.ForOverwrite()
	case q.Op == clientop.OpDelete:
		q.Earlier = before.ForDelete()
	}
	numberAttempts(q)
	r, err := s.sendChecked(ctx, q)
	if q.Attempts != nil {
		*q.Attempts = max(*q.Attempts, r.Attempts.Latest)
	}
	w := retry.Write{Acknowledged: err == nil, Context: r.Attempts.Written, Overwrites: overwrites}
	if q.Attempt != 0 && (r.Attempts.Abandoned || q.Attempt > 1) && q.Op != clientop.OpSetExpiry { // an expiry has no data
		w.Abandoned = q.WriteID
	}
	s.receipts.note(key, before, w, r.Attempts.QuietAt)
	return r, err
}

// numberAttempts gives a write its ID and the number of its first attempt, unless it has an idempotency key.
func numberAttempts(q *Request) {
	switch {
	case q.Attempts != nil:
		q.Attempt = min(*q.Attempts, version.MaxAttempts-1) + 1
	case q.WriteID.IsZero():
		binary.LittleEndian.PutUint64(q.WriteID[:8], rand.Uint64())
		binary.LittleEndian.PutUint64(q.WriteID[8:], rand.Uint64()|1)
		q.Attempt = 1
	}
}

// awaitQuiet waits until no node can begin an abandoned write of a request's key. It returns an error if ctx ends first.
func (s *Store) awaitQuiet(ctx context.Context, q *Request, at time.Time) error {
	if at.IsZero() || time.Until(at) <= 0 {
		return nil
	}
	select {
	case <-time.After(time.Until(at)):
	case <-s.sender.Closed(): // the sender refuses the request
	case <-ctx.Done():
		const detail = "an abandoned write of this key could still begin"
		if errors.Is(ctx.Err(), context.Canceled) {
			return NotExecuted(q, context.Canceled, detail)
		}
		e := NotExecuted(q, store.ErrTimeout, detail)
		e.Cause = ctx.Err()
		return e
	}
	return nil
}

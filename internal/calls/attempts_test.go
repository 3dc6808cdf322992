package calls

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/store"
)

// abandoning is a sender that gives up each write of the value "lost", which a node may then begin for a second.
type abandoning struct{ latest Request }

func (*abandoning) Closed() <-chan struct{} { return nil }

func (a *abandoning) Send(_ context.Context, q *Request) (Result, error) {
	a.latest = *q
	if string(q.Value) == "lost" {
		attempts := Attempts{Latest: 1, Abandoned: true, QuietAt: time.Now().Add(time.Second)}
		return Result{Attempts: attempts}, &store.Error{Kind: store.ErrTimeout, Outcome: store.Unknown}
	}
	dot := version.Dot{Actor: version.Actor{Node: "a", Epoch: version.Epoch{Start: 1, Seq: 1}}, Counter: 1}
	return Result{Attempts: Attempts{Latest: 1, Written: version.DotClock(dot)}}, nil
}

func TestDeleteWaitsForAbandonedWriteAndCancelsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sender := new(abandoning)
		s, began := New(sender, time.Second, time.Second), time.Now()
		_, _ = s.Put(t.Context(), "k", []byte("lost"), nil)
		lost := sender.latest.WriteID

		short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := s.Delete(short, "k", nil, store.Overwrite()); !errors.Is(err, store.ErrTimeout) || sender.latest.WriteID != lost {
			t.Errorf("a delete without the time to wait ends with %v, or was sent", err)
		}
		if _, err := s.Delete(t.Context(), "k", nil, store.Overwrite()); err != nil || time.Since(began) != time.Second {
			t.Errorf("the delete ends with %v after %v; want success after 1s", err, time.Since(began))
		}
		if earlier := sender.latest.Earlier; !earlier.Cancels(lost, 0) {
			t.Errorf("the delete carries %v, which does not cancel the put", earlier)
		}
	})
}

func TestOtherWritesPushOutOnlyAcknowledgedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sender := new(abandoning)
		s := New(sender, time.Second, time.Second)
		_, _ = s.Put(t.Context(), "failed", []byte("lost"), nil)
		const keys = 40_000
		for i := range keys {
			_, _ = s.Put(t.Context(), strconv.Itoa(i), nil, nil)
		}
		for key, want := range map[string]bool{"failed": true, "0": false, strconv.Itoa(keys - 8000): true} {
			_, _ = s.Delete(t.Context(), key, nil, store.Overwrite())
			if remembered := !sender.latest.Earlier.IsEmpty(); remembered != want {
				t.Errorf("the key %s is remembered: %v; want %v", key, remembered, want)
			}
		}
	})
}

func TestWriteWithIdempotencyKeyIsNotNumbered(t *testing.T) {
	sender := new(abandoning)
	_, _ = New(sender, time.Second, time.Second).Put(t.Context(), "k", nil, nil, store.WithIdempotencyKey("order-1"))
	if n := sender.latest.Attempt; n != 0 {
		t.Errorf("the attempt has the number %d", n)
	}
}

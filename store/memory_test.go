package store_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/store"
)

// A sender may still use a request after its call was cancelled, while the caller reuses the memory of the value.
func TestWritesCopyTheirValues(t *testing.T) {
	ctx, value := t.Context(), []byte("old")
	sender := &scripted{answers: []answer{has(1, ""), {}, {}}}
	s := calls.New(sender, time.Second, time.Second)
	_, _ = s.Guarded("k").Put(ctx, value)
	_, _ = s.Put(ctx, "k", value, nil)
	_ = s.Map("k").Put(ctx, "field", value)
	copy(value, "new")
	for i, sent := range [][]byte{sender.asked[0].Value, sender.asked[1].Value, sender.asked[2].Update.Changes[0].Value} {
		if string(sent) != "old" {
			t.Errorf("request %d has the value %q", i, sent)
		}
	}
}

func TestHandlesCopyTheirOptions(t *testing.T) {
	ctx, options := t.Context(), []store.Option{store.WithRequestID("old")}
	sender := &scripted{answers: []answer{has(1, ""), has(1, ""), {}, {}}}
	s := calls.New(sender, time.Second, time.Second)
	guarded, expiry, counter, rows := s.Guarded("k", options...), s.Expiry("k", options...), s.Counter("k", options...), s.Collection("c", options...)
	options[0] = store.WithRequestID("new")
	_, _ = guarded.Get(ctx)
	_, _ = expiry.TTL(ctx)
	_, _ = counter.Add(ctx, 1)
	_, _ = rows.Get(ctx, "row")
	for i := range sender.answers {
		if id := sender.asked[i].RequestID; id != "old" {
			t.Errorf("request %d has the ID %q", i, id)
		}
	}
}

package transport

import (
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// envelope returns a request with this number and a key of this length.
func envelope(n uint64, size int, deadline time.Duration) *core.Envelope {
	return &core.Envelope{
		From: "a", To: "b", Cluster: 1, Req: core.ReqID(n), Deadline: deadline,
		Msg: &core.Read{Key: kvstore.NewKey(make([]byte, size))},
	}
}

func put(tb testing.TB, q *queue, n uint64, size int) {
	tb.Helper()
	if !q.Put(envelope(n, size, time.Hour)) {
		tb.Fatalf("envelope %d is refused", n)
	}
}

func TestBatchesKeepToTheLimits(t *testing.T) {
	const size = 40 << 10
	q := newQueue(0)
	for n := range uint64(100) {
		put(t, q, n, size)
	}
	var b batch
	next, messages := uint64(0), 0
	for more := true; more; messages++ {
		more = q.Take(0, &b)
		bytes := 0
		for i := range b.Envelopes {
			if b.Envelopes[i].Req != core.ReqID(next) {
				t.Fatalf("envelope %d follows %d", b.Envelopes[i].Req, next)
			}
			next++
			bytes += wire.Size(&b.Envelopes[i])
		}
		if bytes > wire.MaxBatchBytes {
			t.Errorf("a message of %d bytes", bytes)
		}
	}
	if next != 100 || messages != 4 {
		t.Errorf("%d envelopes in %d messages; want 100 in 4", next, messages)
	}
}

// Large envelopes have their own queue, and small ones overtake them.
func TestLargeEnvelopesHaveTheirOwnQueue(t *testing.T) {
	q := newQueue(0)
	put(t, q, 1, 10)
	put(t, q, 2, 32<<20)
	put(t, q, 3, 1<<20)
	put(t, q, 4, 10)
	var b batch
	if more := q.Take(0, &b); more || len(b.Envelopes) != 2 || !b.Large {
		t.Errorf("the first message has %d envelopes, more: %v, large: %v; want two, and the large ones left", len(b.Envelopes), more, b.Large)
	}
	for want := range core.ReqID(2) {
		e, size, ok := q.TakeLarge()
		if !ok || e.Req != 2+want || size != wire.Size(&e) {
			t.Errorf("envelope %d of %d bytes follows; want %d", e.Req, size, 2+want)
		}
		if q.CloseIfEmpty() {
			t.Error("a queue is closed while a large envelope is being sent")
		}
		q.Release(size)
	}
	if _, _, ok := q.TakeLarge(); ok || !q.CloseIfEmpty() {
		t.Error("there are more than two large envelopes")
	}
}

func TestMessagesHaveOneHeader(t *testing.T) {
	q := newQueue(0)
	for _, change := range []func(*core.Envelope){
		func(*core.Envelope) {},
		func(e *core.Envelope) { e.From = "c" },
		func(e *core.Envelope) { e.To = "" },
		func(e *core.Envelope) { e.Cluster = 2 },
	} {
		for n := range uint64(2) {
			e := envelope(n, 1, time.Hour)
			change(e)
			q.Put(e)
		}
	}
	var b batch
	for range 4 {
		q.Take(0, &b)
		if len(b.Envelopes) != 2 {
			t.Errorf("a message of %d envelopes; want the two that share their header", len(b.Envelopes))
		}
	}
}

func TestBounds(t *testing.T) {
	q := newQueue(0)
	for n := range uint64(MaxEnvelopes) {
		put(t, q, n, 1)
	}
	if q.Put(envelope(0, 1, time.Hour)) {
		t.Errorf("%d envelopes wait, and one more is accepted", MaxEnvelopes)
	}
	var b batch
	q.Take(0, &b)
	put(t, q, 0, 1)

	q = newQueue(0)
	size := wire.MaxUnsplitBytes - 1<<10
	for n := range uint64(maxQueueBytes / wire.MaxUnsplitBytes) {
		put(t, q, n, size)
	}
	if q.Put(envelope(0, size, time.Hour)) {
		t.Errorf("more than %d bytes wait", maxQueueBytes)
	}
}

func TestLargeEnvelopesAreBounded(t *testing.T) {
	long.Only(t)
	q := newQueue(0)
	put(t, q, 1, maxLargeBytes/2)
	put(t, q, 2, maxLargeBytes/2-1<<20)
	if q.Put(envelope(3, 2<<20, time.Hour)) {
		t.Errorf("large envelopes of more than %d bytes wait", maxLargeBytes)
	}
	put(t, q, 4, 1) // small envelopes have their own limit
	q.Drain()
	put(t, q, 5, maxLargeBytes+1) // a single envelope may exceed the limit
	if q.Put(envelope(6, 1<<20, time.Hour)) {
		t.Error("a large envelope waits behind one above the bound")
	}
	q.Drain()
	if q.Put(envelope(7, wire.MaxEnvelopeBytes, time.Hour)) {
		t.Error("an envelope above the limit of a message is accepted")
	}
}

func TestSmallNodeHasShorterQueues(t *testing.T) {
	const limit = 4 << 20
	q := newQueue(limit)
	for _, size := range []int{100 << 10, 1<<20 - 1<<10} {
		accepted := 0
		for accepted <= limit/size && q.Put(envelope(1, size, time.Hour)) {
			accepted++
		}
		if accepted != limit/size {
			t.Errorf("%d envelopes of %d bytes wait; want %d", accepted, size, limit/size)
		}
	}
}

func TestClose(t *testing.T) {
	q := newQueue(0)
	put(t, q, 1, 1)
	if q.CloseIfEmpty() {
		t.Error("a queue with an envelope is closed")
	}
	if left := q.Close(); len(left) != 1 || left[0].Req != 1 {
		t.Errorf("Close returns %d envelopes, want the waiting one", len(left))
	}
	if q.Put(envelope(2, 1, time.Hour)) {
		t.Error("a closed queue accepts an envelope")
	}
	q = newQueue(0)
	if !q.CloseIfEmpty() || q.Put(envelope(2, 1, time.Hour)) {
		t.Error("an empty queue is not closed")
	}
}

// The queue behaves like a simple slice.
func TestQueueIsAFIFO(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		q, model := newQueue(0), []core.Envelope(nil)
		var b batch
		now, next := time.Duration(0), uint64(0)
		t.Repeat(map[string]func(*rapid.T){
			"put": func(t *rapid.T) {
				for range rapid.IntRange(1, 600).Draw(t, "envelopes") {
					e := envelope(next, 1, now+time.Duration(rapid.IntRange(0, 5).Draw(t, "time")))
					if ok := q.Put(e); ok != (len(model) < MaxEnvelopes) {
						t.Fatalf("put with %d waiting: %v", len(model), ok)
					} else if ok {
						model = append(model, *e)
					}
					next++
				}
			},
			"take": func(t *rapid.T) {
				now += time.Duration(rapid.IntRange(0, 3).Draw(t, "passes"))
				more := q.Take(now, &b)
				taken := len(b.Envelopes) + len(b.Expired)
				live, expired := split(model[:taken], now)
				requireSame(t, live, b.Envelopes)
				requireSame(t, expired, b.Expired)
				model = model[taken:]
				if more != (len(model) > 0) || more && len(live) < wire.MaxBatchEnvelopes {
					t.Fatalf("%d envelopes were taken, more: %v, and %d are left", len(live), more, len(model))
				}
			},
			"drain": func(t *rapid.T) {
				requireSame(t, model, q.Drain())
				model = nil
			},
		})
	})
}

func split(all []core.Envelope, now time.Duration) (live, expired []core.Envelope) {
	for _, e := range all {
		if e.Deadline <= now {
			expired = append(expired, e)
		} else {
			live = append(live, e)
		}
	}
	return live, expired
}

func requireSame(t *rapid.T, want, got []core.Envelope) {
	t.Helper()
	if len(want) != len(got) {
		t.Fatalf("%d envelopes, want %d", len(got), len(want))
	}
	for i := range want {
		if want[i].Req != got[i].Req {
			t.Fatalf("got envelope %d, want %d", got[i].Req, want[i].Req)
		}
	}
}

func TestConcurrentPuts(t *testing.T) {
	const putters, each = 8, 500
	q := newQueue(0)
	var wg sync.WaitGroup
	for p := range uint64(putters) {
		wg.Go(func() {
			for n := range uint64(each) {
				if !q.Put(envelope(p<<32|n, 1, time.Hour)) {
					t.Errorf("envelope %d of putter %d is refused", n, p)
				}
				q.Wake()
			}
		})
	}
	var b batch
	var next [putters]uint64
	for total := 0; total < putters*each; {
		<-q.Ready()
		for more := true; more; {
			more = q.Take(0, &b)
			for _, e := range b.Envelopes {
				p, n := e.Req>>32, uint64(e.Req)&(1<<32-1)
				if n != next[p] {
					t.Fatalf("envelope %d of putter %d; want %d", n, p, next[p])
				}
				next[p]++
				total++
			}
		}
	}
	wg.Wait()
}

func TestPublishedMessagesLeaveSpace(t *testing.T) {
	for _, size := range []int{1, 200 << 10} {
		q, accepted := newQueue(0), 0
		for e := (&core.Envelope{Msg: &core.Published{Messages: []core.Publication{{Data: make([]byte, size)}}}}); q.Put(e); {
			accepted++
		}
		if accepted == 0 || !q.Put(envelope(0, size, time.Hour)) {
			t.Errorf("after %d published messages of %d bytes, the queue takes no write", accepted, size)
		}
	}
}

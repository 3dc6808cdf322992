package client_test

import (
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// writeOf returns the dot of a write through a node.
func writeOf(n uint64) version.Dot {
	return version.Dot{Actor: version.Actor{Node: "n1", Epoch: version.Epoch{Start: 7, Seq: 1}}, Counter: n}
}

// contextOf returns the context that covers these writes.
func contextOf(writes ...uint64) version.Context {
	var c version.Clock
	for _, n := range writes {
		c = c.Join(version.DotClock(writeOf(n)))
	}
	return version.NewContext([]byte(key), c)
}

// covers answers a read or a write with a context.
func covers(r *dynamov1.Request, c version.Context) *dynamov1.Reply {
	reply := succeeds(r)
	if got := reply.GetGot(); got != nil {
		got.Context = c.AppendBinary(nil)
	} else {
		reply.GetWritten().Context = c.AppendBinary(nil)
	}
	return reply
}

// seenBy returns what the answer to a read must cover.
func seenBy(t *testing.T, r *dynamov1.Request) version.Clock {
	t.Helper()
	if len(r.GetGet().GetSeen()) == 0 {
		return version.Clock{}
	}
	c, err := version.DecodeContext(r.GetGet().GetSeen())
	if err != nil {
		t.Error(err)
	}
	return c.Clock
}

// TestSession checks which writes a session asks the nodes for.
func TestSession(t *testing.T) {
	var answer atomic.Pointer[version.Context]
	fakes, c := startFakes(t, patient(), func(r *dynamov1.Request) *dynamov1.Reply { return covers(r, *answer.Load()) })
	s := c.NewSession()
	get := func(options ...client.Option) func() error {
		return func() error {
			_, err := s.Get(t.Context(), key, options...)
			return err
		}
	}
	put := func() error {
		_, err := s.Put(t.Context(), key, nil, nil)
		return err
	}
	remove := func() error {
		_, err := s.Delete(t.Context(), key, nil, client.Overwrite())
		return err
	}
	update := func() error {
		_, err := s.Update(t.Context(), key, client.Modify(client.LastWriteWins, func(v []byte) ([]byte, error) { return v, nil }))
		return err
	}
	other := contextOf(20)
	for _, step := range []struct {
		name   string
		do     func() error
		seen   version.Context // of its read
		answer version.Context
	}{
		{"the first read", get(), contextOf(), contextOf(2, 4)},
		{"a read", get(), contextOf(2, 4), contextOf(4, 6)},
		{"a read after the cluster has forgotten a write", get(), contextOf(4, 6), contextOf(4, 6)},
		{"a write", put, contextOf(), contextOf(8)},
		{"a read after a write", get(), contextOf(4, 6, 8), contextOf(4, 6, 8)},
		{"a delete", remove, contextOf(), contextOf(10)},
		{"an update after a delete", update, contextOf(4, 6, 8, 10), contextOf(12)},
		{"a read after an update", get(), contextOf(12), contextOf(12)},
		{"a read with the context of another program", get(client.WithSeen(calls.WrapContext(other))), contextOf(12, 20), contextOf(12, 20)},
		{"a read after that", get(), contextOf(12, 20), contextOf(12, 20)},
	} {
		answer.Store(&step.answer)
		before := len(fakes[0].requests())
		if err := step.do(); err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		if got := seenBy(t, fakes[0].requests()[before]); !got.Equal(step.seen.Clock) {
			t.Errorf("%s asks for %v; want %v", step.name, got, step.seen.Clock)
		}
	}
	s.Forget(key)
	s.Forget("never used")
	if err := get()(); err != nil {
		t.Fatal(err)
	}
	asked := fakes[0].requests()
	if got := seenBy(t, asked[len(asked)-1]); !got.IsEmpty() {
		t.Errorf("after Forget, a read asks for %v", got)
	}
}

// TestConcurrentSession checks that each read asks for everything that requests of other goroutines have
// returned before it began.
func TestConcurrentSession(t *testing.T) {
	var writes atomic.Uint64
	_, c := startFakes(t, patient(), func(r *dynamov1.Request) *dynamov1.Reply {
		before, err := strconv.ParseUint(r.RequestId, 10, 64)
		if seen := seenBy(t, r); err != nil || r.GetGet() != nil && before > 0 && !seen.Covers(writeOf(before)) {
			t.Errorf("a read asks for %v after write %d, %v", seen, before, err)
		}
		all, err := version.NewClock([]version.Dot{writeOf(writes.Add(1))}, nil)
		if err != nil {
			t.Error(err)
		}
		return covers(r, version.NewContext([]byte(key), all))
	})
	s := c.NewSession()
	var returned atomic.Uint64
	var running sync.WaitGroup
	for i := range 8 {
		running.Go(func() {
			for j := range 50 {
				name := client.WithRequestID(strconv.FormatUint(returned.Load(), 10))
				var seen *client.Context
				var err error
				if (i+j)%2 == 0 {
					seen, err = s.Put(t.Context(), key, nil, nil, name)
				} else if r, failed := s.Get(t.Context(), key, name); failed == nil {
					seen = r.Context
				} else {
					err = failed
				}
				if err != nil {
					t.Error(err)
					return
				}
				returned.Store(calls.UnwrapContext(seen).Clock.Max(writeOf(1).Actor))
			}
		})
	}
	running.Wait()
}

// TestStaleReads checks which nodes are asked for a read that the first ones call stale.
func TestStaleReads(t *testing.T) {
	stale := fails(dynamov1.Reason_REASON_STALE, noOutcome)
	seen := client.WithSeen(calls.WrapContext(contextOf(1)))
	fakes, c := startFakes(t, patient(), stale, succeeds)
	if r, err := c.Get(t.Context(), key, seen); err != nil || string(r.Values[0].Data) != "v" {
		t.Errorf("if the second node has the write: %v, %v", r, err)
	}
	if p := client.Slow(c, fakes[0].addr); p != 0 {
		t.Errorf("the latency of a node is %v after a stale read only", p)
	}

	fakes, c = startFakes(t, patient(), stale, stale, succeeds)
	_, err := c.Get(t.Context(), key, seen)
	if e, ok := errors.AsType[*client.Error](err); !ok || !errors.Is(err, client.ErrStale) || e.Outcome != "" {
		t.Errorf("if two nodes miss the write: %v", err)
	}
	if n := len(fakes[2].requests()); n > 0 {
		t.Errorf("the third node was asked %d times", n)
	}

	_, c = startFakes(t, patient(), stale, silent)
	for timeout := 20 * time.Millisecond; ; timeout *= 2 { // until one is long enough for the first answer
		_, err := c.Get(t.Context(), key, seen, client.WithTimeout(timeout))
		if errors.Is(err, client.ErrStale) {
			break
		}
		if !errors.Is(err, client.ErrTimeout) {
			t.Fatalf("if the second node is silent: %v", err)
		}
	}
}

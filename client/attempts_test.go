package client_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/propagation"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

const (
	noOutcome  = dynamov1.WriteOutcome_WRITE_OUTCOME_UNSPECIFIED
	notWritten = dynamov1.WriteOutcome_WRITE_OUTCOME_NOT_WRITTEN
	unknown    = dynamov1.WriteOutcome_WRITE_OUTCOME_UNKNOWN
)

// patient returns a configuration with long timeouts, so that a slow machine causes no
// retries.
func patient() *client.Config {
	cfg := client.DefaultConfig()
	cfg.Timeout, cfg.AttemptTimeout = time.Minute, time.Minute
	return cfg
}

// soonQuiet is patient for tests in which a retry waits until an unanswered write can no longer begin.
func soonQuiet() *client.Config {
	cfg := patient()
	cfg.AttemptTimeout = time.Second
	return cfg
}

// TestAttempts checks how often each owner is asked for one put, by the answers of the
// first two. The third one always succeeds.
func TestAttempts(t *testing.T) {
	type node = func(*dynamov1.Request) *dynamov1.Reply
	for name, c := range map[string]struct {
		first, second node
		asked         [3]int
	}{
		"the first succeeds":                {succeeds, succeeds, [3]int{1, 0, 0}},
		"a connection breaks":               {breaks, succeeds, [3]int{1, 1, 0}},
		"two connections break":             {breaks, breaks, [3]int{1, 1, 1}},
		"one is stopping, one is not ready": {fails(dynamov1.Reason_REASON_STOPPED, unknown), fails(dynamov1.Reason_REASON_NOT_READY, notWritten), [3]int{1, 1, 1}},
		"one has a wrong clock":             {fails(dynamov1.Reason_REASON_WRONG_CLOCK, notWritten), succeeds, [3]int{1, 1, 0}},
		"one cannot reach the others":       {fails(dynamov1.Reason_REASON_QUORUM, unknown), succeeds, [3]int{1, 1, 0}},
		"one is overloaded for two tries":   {first(2, fails(dynamov1.Reason_REASON_OVERLOADED, notWritten), succeeds), silent, [3]int{3, 0, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fakes, cl := startFakes(t, soonQuiet(), c.first, c.second, succeeds)
			if _, err := cl.Put(t.Context(), key, []byte("v"), nil, client.Overwrite()); err != nil {
				t.Fatal(err)
			}
			var id []byte
			for i, f := range fakes {
				asked := f.puts()
				if len(asked) != c.asked[i] {
					t.Errorf("node %d was asked %d times, want %d", i+1, len(asked), c.asked[i])
				}
				for _, r := range asked {
					put := r.GetPut()
					if string(put.GetKey()) != key || string(put.GetValue()) != "v" || !put.GetOverwrite() || r.Timeout == 0 {
						t.Errorf("node %d was asked %v", i+1, r)
					}
					if id == nil {
						id = put.WriteId
					}
					if len(id) != 16 || !bytes.Equal(id, put.WriteId) {
						t.Errorf("the write IDs are %x and %x", id, put.WriteId)
					}
				}
			}
		})
	}
}

// A quorum that cannot be met: the client asks one more owner, but not all of them.
func TestUnreachableQuorum(t *testing.T) {
	answer := fails(dynamov1.Reason_REASON_QUORUM, notWritten)
	fakes, c := startFakes(t, patient(), answer, answer, answer, answer)
	if _, err := c.Put(t.Context(), key, nil, nil, client.Overwrite()); !errors.Is(err, client.ErrQuorum) {
		t.Error(err)
	}
	asked := 0
	for _, f := range fakes {
		asked += len(f.puts())
	}
	if asked != 2 {
		t.Errorf("%d nodes were asked; want two", asked)
	}
}

// TestAttemptTimeout checks that the client sends the same write to the next owner if the
// first does not answer.
func TestAttemptTimeout(t *testing.T) {
	cfg := patient()
	cfg.AttemptTimeout = time.Millisecond
	asked := make(chan struct{})
	fakes, c := startFakes(t, cfg, func(*dynamov1.Request) *dynamov1.Reply {
		close(asked)
		return nil
	}, func(r *dynamov1.Request) *dynamov1.Reply {
		<-asked // otherwise the client might end before it has sent the request to the first owner
		return succeeds(r)
	})
	if _, err := c.Put(t.Context(), key, []byte("v"), nil, client.Overwrite()); err != nil {
		t.Fatal(err)
	}
	one, other := fakes[0].puts(), fakes[1].puts()
	if len(one) != 1 || len(other) != 1 || !bytes.Equal(one[0].GetPut().GetWriteId(), other[0].GetPut().GetWriteId()) {
		t.Errorf("the owners were asked %v and %v; want one put each with the same write ID", one, other)
	}
}

// TestTimeoutsAreSent checks that a node gets the remaining time of a request. It comes
// from the option, the configuration or the context, minus a margin for the answer.
func TestTimeoutsAreSent(t *testing.T) {
	fakes, c := startFakes(t, patient(), succeeds)
	const short, margin = 10 * time.Second, 5 * time.Millisecond
	ctx, cancel := context.WithTimeout(t.Context(), short)
	defer cancel()
	for i, test := range []struct {
		ctx     context.Context
		options []client.Option
		most    time.Duration
	}{
		{t.Context(), nil, patient().Timeout},
		{t.Context(), []client.Option{client.WithTimeout(short)}, short},
		{ctx, nil, short},
		{ctx, []client.Option{client.WithTimeout(time.Minute)}, short},
	} {
		if _, err := c.Get(test.ctx, key, test.options...); err != nil {
			t.Fatal(err)
		}
		if sent := time.Duration(fakes[0].requests()[i].Timeout); sent <= 0 || sent > test.most-margin {
			t.Errorf("request %d has a timeout of %v; want slightly less than %v", i, sent, test.most)
		}
	}
}

// TestOutcomeAfterBrokenConnection checks that a write stays Unknown if a connection broke
// after it was sent, even if the next attempt was not written.
func TestOutcomeAfterBrokenConnection(t *testing.T) {
	fakes, c := startFakes(t, soonQuiet(), first(1, breaks, fails(dynamov1.Reason_REASON_INVALID_REQUEST, notWritten)))
	_, err := c.Put(t.Context(), key, nil, nil)
	if e, ok := errors.AsType[*client.Error](err); !ok || !errors.Is(err, client.ErrInvalidRequest) || e.Outcome != client.Unknown {
		t.Errorf("after a broken connection: %#v", err)
	}
	if asked := len(fakes[0].requests()); asked != 2 {
		t.Errorf("the node was asked %d times", asked)
	}
	_, err = c.Put(t.Context(), key, nil, nil) // which is sent once
	if e, ok := errors.AsType[*client.Error](err); !ok || e.Outcome != client.NotWritten {
		t.Errorf("sent once, and refused: %#v", err)
	}
}

// TestOpenAttemptsAreLimited checks that a request without answers goes to at most four
// nodes.
func TestOpenAttemptsAreLimited(t *testing.T) {
	t.Parallel()
	cfg := patient()
	cfg.AttemptTimeout = time.Millisecond
	fakes, c := startFakes(t, cfg, silent, silent, silent, silent, silent, silent)
	_, err := c.Put(t.Context(), key, nil, nil, client.WithTimeout(time.Second))
	if e, ok := errors.AsType[*client.Error](err); !ok || !errors.Is(err, client.ErrTimeout) || e.Outcome != client.Unknown {
		t.Errorf("%v", err)
	}
	asked := 0
	for _, f := range fakes {
		asked += len(f.requests())
	}
	if asked > 4 {
		t.Errorf("the request went to %d nodes; want at most 4", asked)
	}
}

// TestFailures checks the errors of failures that end a request at once.
func TestFailures(t *testing.T) {
	for _, c := range []struct {
		reason  dynamov1.Reason
		outcome dynamov1.WriteOutcome
		kind    error
		want    client.Outcome
	}{
		{dynamov1.Reason_REASON_INVALID_REQUEST, notWritten, client.ErrInvalidRequest, client.NotWritten},
		{dynamov1.Reason_REASON_INVALID_CONTEXT, notWritten, client.ErrInvalidContext, client.NotWritten},
		{dynamov1.Reason_REASON_TOO_LARGE, notWritten, client.ErrTooLarge, client.NotWritten},
		{dynamov1.Reason_REASON_TOO_MANY_SIBLINGS, notWritten, client.ErrTooManySiblings, client.NotWritten},
		{dynamov1.Reason_REASON_SET_TOO_LARGE, notWritten, client.ErrTooManySiblings, client.NotWritten},
		{dynamov1.Reason_REASON_CLOCK_TOO_LONG, notWritten, client.ErrClockTooLong, client.NotWritten},
		{dynamov1.Reason_REASON_STORAGE_FULL, notWritten, client.ErrStorageFull, client.NotWritten},
		{dynamov1.Reason_REASON_STORAGE_FULL, unknown, client.ErrStorageFull, client.Unknown},
		{dynamov1.Reason_REASON_QUORUM, notWritten, client.ErrQuorum, client.NotWritten},
		{dynamov1.Reason_REASON_QUORUM, unknown, client.ErrQuorum, client.Unknown},
	} {
		t.Run(c.reason.String()+" "+c.outcome.String(), func(t *testing.T) {
			answer := fails(c.reason, c.outcome)
			_, cl := startFakes(t, patient(), answer, answer)
			var met client.QuorumMet
			_, err := cl.Put(t.Context(), key, nil, nil, client.ReportQuorum(&met))
			e, ok := errors.AsType[*client.Error](err)
			if !ok || !errors.Is(err, c.kind) || e.Outcome != c.want || e.Op != "put" {
				t.Fatalf("%v, outcome %q", err, e.Outcome)
			}
			if want := (client.QuorumMet{Replicas: 1, Hinted: 1, Required: 2}); met != want {
				t.Errorf("the quorum is %v, want %v", met, want)
			}
			q, ok := errors.AsType[*client.QuorumError](err)
			if counts := errors.Is(err, client.ErrQuorum); ok != counts {
				t.Errorf("a quorum error: %v", q)
			} else if counts && (q.Acknowledged != 1 || q.Required != 2 || q.Outcome != c.want) {
				t.Errorf("a quorum error: %v", q)
			}
		})
	}
}

// An increment shows a node's timeout at once. The client would send a put again until its own time is over.
func TestTimeoutOfANodeHasItsQuorum(t *testing.T) {
	_, c := startFakes(t, patient(), fails(dynamov1.Reason_REASON_TIMEOUT, unknown))
	_, err := c.Counter(key).Add(t.Context(), 1)
	q, ok := errors.AsType[*client.QuorumError](err)
	if !ok || !errors.Is(err, client.ErrTimeout) || q.Acknowledged != 1 || q.Required != 2 || q.Outcome != client.Unknown {
		t.Errorf("%v, with the quorum error %v", err, q)
	}
}

// TestTraces checks that a request carries the trace of the span in its context, sampled or
// not.
func TestTraces(t *testing.T) {
	fakes, c := startFakes(t, patient(), succeeds)
	sampled, not := "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00"
	want := []string{"", sampled, not, ""} // the last request reuses the memory of an earlier one
	for _, parent := range want {
		ctx := propagation.TraceContext{}.Extract(t.Context(), propagation.MapCarrier{"traceparent": parent})
		if _, err := c.Get(ctx, key); err != nil {
			t.Fatal(err)
		}
	}
	for i, r := range fakes[0].requests() {
		if r.Traceparent != want[i] || r.RequestId != "" {
			t.Errorf("request %d belongs to the trace %q and is called %q; want %q", i, r.Traceparent, r.RequestId, want[i])
		}
	}
}

// TestRequestIDs checks that the name of a request reaches the node and the error. Without
// a name, the error has the one that the node chose.
func TestRequestIDs(t *testing.T) {
	refuses := func(r *dynamov1.Request) *dynamov1.Reply {
		f := &dynamov1.Failure{Reason: dynamov1.Reason_REASON_TOO_LARGE, Outcome: notWritten, RequestId: r.RequestId}
		if f.RequestId == "" {
			f.RequestId = "the-nodes"
		}
		return &dynamov1.Reply{Result: &dynamov1.Reply_Failure{Failure: f}}
	}
	brief := patient()
	brief.Timeout = 50 * time.Millisecond
	for name, c := range map[string]struct {
		cfg     *client.Config
		answer  func(*dynamov1.Request) *dynamov1.Reply
		options []client.Option
		want    string
	}{
		"refused":                    {patient(), refuses, []client.Option{client.WithRequestID("order-17")}, "order-17"},
		"refused, named by the node": {patient(), refuses, nil, "the-nodes"},
		"no answer":                  {brief, silent, []client.Option{client.WithRequestID("order-17")}, "order-17"},
		"no answer, no name":         {brief, silent, nil, ""},
		"an unknown reason":          {patient(), fails(1000, noOutcome), []client.Option{client.WithRequestID("order-17")}, "order-17"},
		"refused by the client":      {patient(), refuses, []client.Option{client.WithRequestID("order-17"), client.BlockingRepair()}, "order-17"},
		"an invalid name":            {patient(), refuses, []client.Option{client.WithRequestID("order 17")}, ""},
		"an empty name":              {patient(), refuses, []client.Option{client.WithRequestID("")}, ""},
		"a name that is too long":    {patient(), refuses, []client.Option{client.WithRequestID(strings.Repeat("x", 65))}, ""},
		"the longest name":           {patient(), refuses, []client.Option{client.WithRequestID(strings.Repeat("x", 64))}, strings.Repeat("x", 64)},
	} {
		t.Run(name, func(t *testing.T) {
			_, cl := startFakes(t, c.cfg, c.answer)
			_, err := cl.Put(t.Context(), key, nil, nil, c.options...)
			e, ok := errors.AsType[*client.Error](err)
			if !ok || e.RequestID != c.want || c.want != "" && !strings.HasSuffix(err.Error(), "(request "+c.want+")") {
				t.Errorf("%v; want the request ID %q", err, c.want)
			}
		})
	}
}

// TestRequestIDBetweenAttempts checks that a request which ends while it waits for its next
// attempt has the request ID of the latest failure.
func TestRequestIDBetweenAttempts(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	overloaded := func(r *dynamov1.Request) *dynamov1.Reply {
		reply := fails(dynamov1.Reason_REASON_OVERLOADED, notWritten)(r)
		reply.GetFailure().RequestId = "the-nodes"
		return reply
	}
	again := func(*dynamov1.Request) *dynamov1.Reply {
		cancel()
		return nil
	}
	_, cl := startFakes(t, patient(), first(1, overloaded, again))
	_, err := cl.Put(ctx, key, nil, nil)
	if e, ok := errors.AsType[*client.Error](err); !ok || !errors.Is(err, context.Canceled) || e.RequestID != "the-nodes" {
		t.Errorf("%v; want the node's request ID", err)
	}
}

func TestRequestIDOfMissingKey(t *testing.T) {
	_, cl := startFakes(t, patient(), func(*dynamov1.Request) *dynamov1.Reply {
		return &dynamov1.Reply{Result: &dynamov1.Reply_Got{Got: &dynamov1.GetReply{}}}
	})
	_, err := cl.Get(t.Context(), key, client.WithRequestID("order-17"))
	if e, ok := errors.AsType[*client.Error](err); !ok || !errors.Is(err, client.ErrKeyNotFound) || e.RequestID != "order-17" {
		t.Errorf("%v; want the request ID order-17", err)
	}
}

// TestMalformedReplies checks that a malformed reply fails its own request and no other.
func TestMalformedReplies(t *testing.T) {
	got := &dynamov1.Reply_Got{Got: &dynamov1.GetReply{Context: []byte("nonsense")}}
	written := &dynamov1.Reply_Written{Written: &dynamov1.WriteReply{Context: []byte("nonsense")}}
	for name, answer := range map[string]func(*dynamov1.Request) *dynamov1.Reply{
		"contexts": func(r *dynamov1.Request) *dynamov1.Reply {
			if r.GetGet() != nil {
				return &dynamov1.Reply{Result: got}
			}
			return &dynamov1.Reply{Result: written}
		},
		"answers of another kind": func(r *dynamov1.Request) *dynamov1.Reply {
			if r.GetGet() == nil {
				return &dynamov1.Reply{Result: got}
			}
			return &dynamov1.Reply{Result: written}
		},
		"an unknown reason": fails(1000, noOutcome),
	} {
		t.Run(name, func(t *testing.T) {
			_, c := startFakes(t, patient(), answer)
			if _, err := c.Get(t.Context(), key); err == nil {
				t.Error("a get succeeded")
			}
			_, err := c.Put(t.Context(), key, nil, nil)
			if e, ok := errors.AsType[*client.Error](err); !ok || e.Outcome != client.Unknown {
				t.Errorf("a put: %v", err)
			}
		})
	}
}

// TestTimeout checks that a request without an answer ends with its timeout or its context,
// and that the error has the right outcome.
func TestTimeout(t *testing.T) {
	_, c := startFakes(t, nil, silent)
	for timeout := 20 * time.Millisecond; ; timeout *= 2 { // until one is long enough for the put to be sent
		_, err := c.Put(t.Context(), key, nil, nil, client.WithTimeout(timeout))
		e, ok := errors.AsType[*client.Error](err)
		if !ok || !errors.Is(err, client.ErrTimeout) {
			t.Fatalf("a timeout of %v: %v", timeout, err)
		}
		if e.Outcome == client.Unknown {
			break
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := c.Get(ctx, key); !errors.Is(err, client.ErrTimeout) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a context's deadline: %v", err)
	}
	ctx, cancel = context.WithCancel(t.Context())
	time.AfterFunc(10*time.Millisecond, cancel)
	if _, err := c.Get(ctx, key); !errors.Is(err, context.Canceled) || errors.Is(err, client.ErrTimeout) {
		t.Errorf("a context that is cancelled: %v", err)
	}
	if _, err := c.Put(ctx, key, nil, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("a context that was cancelled before: %v", err)
	} else if e, ok := errors.AsType[*client.Error](err); !ok || e.Outcome != client.NotWritten {
		t.Errorf("a context that was cancelled before: outcome %q", e.Outcome)
	}
}

// TestOverloadEnds checks that the client stops asking overloaded nodes.
func TestOverloadEnds(t *testing.T) {
	fakes, c := startFakes(t, patient(), fails(dynamov1.Reason_REASON_OVERLOADED, notWritten))
	many := make(chan error)
	const callers = 200 // more than the retry budget
	for range callers {
		go func() {
			_, err := c.Put(t.Context(), key, nil, nil)
			many <- err
		}()
	}
	for range callers {
		err := <-many
		if e, ok := errors.AsType[*client.Error](err); !ok || !errors.Is(err, client.ErrOverloaded) || e.Outcome != client.NotWritten {
			t.Errorf("%v", err)
		}
	}
	if asked := len(fakes[0].requests()); asked == 0 || asked > 2*callers {
		t.Errorf("%d requests asked the node %d times", callers, asked)
	}
}

// TestThrottledRequests checks that requests to a node that refuses everything are not
// sent, and end as overloaded.
func TestThrottledRequests(t *testing.T) {
	fakes, c := startFakes(t, patient(), succeeds)
	c.Overload()
	_, err := c.Put(t.Context(), key, nil, nil)
	if e, ok := errors.AsType[*client.Error](err); !ok || !errors.Is(err, client.ErrOverloaded) || e.Outcome != client.NotWritten {
		t.Errorf("a put: %v", err)
	}
	if _, err = c.Get(t.Context(), key); !errors.Is(err, client.ErrOverloaded) {
		t.Errorf("a get: %v", err)
	}
	for i := range fakes {
		if asked := len(fakes[i].requests()); asked > 0 {
			t.Errorf("node %d was asked %d times", i, asked)
		}
	}
}

func TestClose(t *testing.T) {
	fakes, c := startFakes(t, patient(), silent)
	answered := make(chan error)
	go func() {
		_, err := c.Put(t.Context(), key, nil, nil)
		answered <- err
	}()
	fakes[0].await(1, func(*dynamov1.Request) bool { return true })
	c.Close()
	if err := <-answered; !errors.Is(err, client.ErrClosed) {
		t.Errorf("a running request: %v", err)
	}
	if _, err := c.Get(t.Context(), key); !errors.Is(err, client.ErrClosed) {
		t.Errorf("a request after Close: %v", err)
	}
	c.Close()
}

// TestSlowOwnersAreSkipped checks that reads go to the first owner until it is clearly
// slower than another one. Then it gets only probes.
func TestSlowOwnersAreSkipped(t *testing.T) {
	slow := func(r *dynamov1.Request) *dynamov1.Reply {
		time.Sleep(30 * time.Millisecond) // real time: the latency of the slow node
		return succeeds(r)
	}
	fakes, c := startFakes(t, patient(), slow, succeeds)
	const reads = 20
	eventually.Reaches(t, "reads to go to the other node", func() int {
		before := len(fakes[1].requests())
		for range reads {
			if _, err := c.Get(t.Context(), key); err != nil {
				t.Fatal(err)
			}
		}
		return len(fakes[1].requests()) - before
	}, func(there int) bool { return there >= reads })
	before := len(fakes[0].requests())
	if _, err := c.Put(t.Context(), key, nil, nil, client.Overwrite()); err != nil {
		t.Fatal(err)
	}
	asked := fakes[0].requests()
	if len(asked) == before || asked[len(asked)-1].GetPut() == nil {
		t.Error("an overwrite did not go to the first owner")
	}
}

// TestStalledNodesAreProbed checks that a node which let a request time out is asked again
// without a request for it.
func TestStalledNodesAreProbed(t *testing.T) {
	cfg := patient()
	cfg.AttemptTimeout = 50 * time.Millisecond
	fakes, c := startFakes(t, cfg, first(1, silent, succeeds), succeeds)
	eventually.Reaches(t, "the node to be asked again", func() int {
		if _, err := c.Get(t.Context(), key); err != nil {
			t.Fatal(err)
		}
		return len(fakes[0].requests())
	}, func(requests int) bool { return requests > 5 })
	if len(fakes[1].requests()) == 0 {
		t.Error("the other node was not asked")
	}
}

// TestRetryWaitsForBudget checks that an unanswered request, which may not be repeated
// because the retry budget is empty, is repeated when other requests have filled it.
func TestRetryWaitsForBudget(t *testing.T) {
	cfg := patient()
	cfg.AttemptTimeout = 50 * time.Millisecond
	hangsOnPuts := func(r *dynamov1.Request) *dynamov1.Reply {
		if r.GetPut() != nil {
			return nil
		}
		return succeeds(r)
	}
	fakes, c := startFakes(t, cfg, hangsOnPuts, succeeds)
	c.Spend()
	ended := make(chan error, 1)
	go func() {
		_, err := c.Put(t.Context(), key, nil, nil, client.Overwrite())
		ended <- err
	}()
	fakes[0].await(1, isPut)
	eventually.Reaches(t, "the node to be skipped", func() int {
		c.Spend()
		if _, err := c.Get(t.Context(), key); err != nil {
			t.Fatal(err)
		}
		return len(fakes[1].requests())
	}, func(requests int) bool { return requests > 0 })
	for range 10 { // a retry costs ten requests
		if _, err := c.Get(t.Context(), key); err != nil {
			t.Fatal(err)
		}
	}
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// TestUnexpectedReplies checks that the client ignores duplicate replies and replies to
// unknown IDs.
func TestUnexpectedReplies(t *testing.T) {
	fakes, c := startFakes(t, patient(), succeeds)
	fakes[0].mu.Lock() // the goroutine of the connection is already running
	fakes[0].noise = []uint64{0, 1, 2, 3, 1 << 63}
	fakes[0].mu.Unlock()
	for range 20 {
		if r, err := c.Get(t.Context(), key); err != nil || string(r.Values[0].Data) != "v" {
			t.Fatalf("%v, %v", r, err)
		}
	}
}

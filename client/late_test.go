package client_test

import (
	"testing"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/model/retry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

func TestNextNodeIsAskedWhenTheFirstMayNoLongerBegin(t *testing.T) {
	cfg := patient()
	cfg.AttemptTimeout = 50 * time.Millisecond
	began := time.Now() // before any node has sent its clock
	asked := make(chan time.Duration, 1)
	fakes, c := startFakes(t, cfg, silent, func(r *dynamov1.Request) *dynamov1.Reply {
		if isPut(r) {
			asked <- time.Since(began)
		}
		return succeeds(r)
	})
	if _, err := c.Put(t.Context(), key, []byte("v"), nil, client.Overwrite()); err != nil {
		t.Fatal(err)
	}
	first, second := fakes[0].await(1, isPut)[0], fakes[1].puts()[0]
	if limit, after := time.Duration(first.BeginBy)-fakeClock, <-asked; first.BeginBy == 0 || limit > after {
		t.Errorf("the first node may begin for %v, and the second is asked after %v", limit, after)
	}
	if first.Repeat != dynamov1.RepeatKind_REPEAT_KIND_UNSPECIFIED || second.Repeat != dynamov1.RepeatKind_REPEAT_KIND_UNANSWERED {
		t.Errorf("the tries are marked as %v and %v", first.Repeat, second.Repeat)
	}
}

func TestLateWriteIsSentAgainWithMoreTime(t *testing.T) {
	cfg := patient()
	cfg.AttemptTimeout = 10 * time.Second
	fakes, c := startFakes(t, cfg, first(1, fails(dynamov1.Reason_REASON_TIMEOUT, notWritten), succeeds))
	if _, err := c.Put(t.Context(), key, []byte("v"), nil, client.WithIdempotencyKey("k")); err != nil {
		t.Fatal(err)
	}
	puts := fakes[0].puts()
	if len(puts) != 2 || time.Duration(puts[1].BeginBy-puts[0].BeginBy) < 2*cfg.AttemptTimeout {
		t.Fatalf("the node was asked %v", puts)
	}
	if puts[0].Repeat != dynamov1.RepeatKind_REPEAT_KIND_NAMED {
		t.Errorf("a write with an idempotency key is marked as %v", puts[0].Repeat)
	}
}

// The time to begin can end while the node looks for what the session has seen. The write still gets its whole timeout.
func TestStaleWriteIsSentAgainWithMoreTime(t *testing.T) {
	cfg := patient()
	cfg.AttemptTimeout = 10 * time.Second
	_, c := startFakes(t, cfg, first(3, fails(dynamov1.Reason_REASON_STALE, notWritten), succeeds))
	if _, err := c.Put(t.Context(), key, []byte("v"), nil); err != nil {
		t.Fatal(err)
	}
}

// When all nodes are slow, many writes are late at once and the retry budget is soon empty. Each of them would have
// succeeded if it had been allowed to wait.
func TestLateWriteNeedsNoRetryBudget(t *testing.T) {
	_, c := startFakes(t, patient(), first(1, fails(dynamov1.Reason_REASON_TIMEOUT, notWritten), succeeds))
	c.Spend()
	if _, err := c.Put(t.Context(), key, []byte("v"), nil); err != nil {
		t.Fatal(err)
	}
}

// A node may still begin a write after its connection has broken. The retry has the next number, and the client's delete cancels both.
func TestRetryWaitsAfterBrokenConnection(t *testing.T) {
	cfg := soonQuiet()
	fakes, c := startFakes(t, cfg, first(1, breaks, succeeds))
	began := time.Now()
	if _, err := c.Put(t.Context(), key, []byte("v"), nil); err != nil || time.Since(began) < cfg.AttemptTimeout {
		t.Fatalf("the put ends with %v after %v", err, time.Since(began))
	}
	if _, err := c.Delete(t.Context(), key, nil, client.Overwrite()); err != nil {
		t.Fatal(err)
	}
	puts, all := fakes[0].puts(), fakes[0].requests()
	earlier, err := retry.DecodeEarlier(all[len(all)-1].Earlier)
	if puts[0].Attempt != 1 || puts[1].Attempt != 2 || err != nil || !earlier.Cancels(version.WriteID(puts[0].GetPut().WriteId), 1) {
		t.Errorf("the node was asked %v; the delete has %v, %v", all, earlier, err)
	}
}

// The first node answers after the second one was asked. The caller gets an answer only when the second one may no longer
// begin the write.
func TestAnswerWaitsWhileAnotherNodeMayBegin(t *testing.T) {
	cfg := patient()
	cfg.AttemptTimeout = 50 * time.Millisecond
	asked := make(chan struct{})
	_, c := startFakes(t, cfg, func(r *dynamov1.Request) *dynamov1.Reply {
		if isPut(r) {
			<-asked
		}
		return succeeds(r)
	}, func(r *dynamov1.Request) *dynamov1.Reply {
		if isPut(r) {
			close(asked)
		}
		return nil
	})
	began := time.Now()
	if _, err := c.Put(t.Context(), key, []byte("v"), nil, client.Overwrite()); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(began); took < 2*cfg.AttemptTimeout {
		t.Errorf("the put has returned after %v", took)
	}
}

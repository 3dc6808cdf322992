package client_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
)

type answerFunc = func(*dynamov1.Request) *dynamov1.Reply

func isGuarded(r *dynamov1.Request) bool {
	return r.GetGuardedGet() != nil || r.GetGuardedPut() != nil
}

// guardedAsked returns how many reads and puts of guarded keys each node has got.
func guardedAsked(fakes []*fakeNode) (asked []int) {
	for _, f := range fakes {
		asked = append(asked, len(f.await(0, isGuarded)))
	}
	return asked
}

// decides answers a request for a guarded key with the version 7.
func decides(r *dynamov1.Request) *dynamov1.Reply {
	if r.GetGuardedGet() != nil {
		return &dynamov1.Reply{Result: &dynamov1.Reply_GuardedGot{GuardedGot: &dynamov1.GuardedValue{Version: 7}}}
	}
	return &dynamov1.Reply{Result: &dynamov1.Reply_GuardedWritten{GuardedWritten: &dynamov1.GuardedWriteReply{Version: 7}}}
}

// The client asks the next owner after a refusal, but repeats no write that a node may have executed.
func TestAttemptsOfGuardedWrites(t *testing.T) {
	cutOff := fails(dynamov1.Reason_REASON_NO_MAJORITY, notWritten)
	for name, c := range map[string]struct {
		answers []answerFunc
		asked   []int
		kind    error
		outcome client.Outcome
	}{
		"success":               {[]answerFunc{decides, decides}, []int{1, 0}, nil, ""},
		"two owners cut off":    {[]answerFunc{cutOff, cutOff, decides}, []int{1, 1, 1}, nil, ""},
		"a node that stops":     {[]answerFunc{fails(dynamov1.Reason_REASON_STOPPED, notWritten), decides}, []int{1, 1}, nil, ""},
		"no majority anywhere":  {[]answerFunc{cutOff, cutOff}, []int{1, 1}, client.ErrNoMajority, client.NotWritten},
		"a cut during a write":  {[]answerFunc{fails(dynamov1.Reason_REASON_NO_MAJORITY, unknown), decides}, []int{1, 0}, client.ErrNoMajority, client.Unknown},
		"a stop during a write": {[]answerFunc{fails(dynamov1.Reason_REASON_STOPPED, unknown), decides}, []int{1, 0}, nil, client.Unknown},
		"a broken connection":   {[]answerFunc{breaks, decides}, []int{1, 0}, client.ErrTimeout, client.Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			fakes, cl := startFakes(t, patient(), c.answers...)
			version, err := cl.Guarded(key).Put(t.Context(), []byte("v"), client.IfMissing())
			outcome := client.Outcome("")
			if e, ok := errors.AsType[*client.Error](err); ok {
				outcome = e.Outcome
			}
			if outcome != c.outcome || c.kind != nil && !errors.Is(err, c.kind) || (version == 7) != (c.outcome == "") {
				t.Errorf("version %d, %v with the outcome %q", version, err, outcome)
			}
			if asked := guardedAsked(fakes); !slices.Equal(asked, c.asked) {
				t.Errorf("the nodes were asked %v times; want %v", asked, c.asked)
			}
		})
	}
}

func TestGuardedReadsAreRepeated(t *testing.T) {
	fakes, c := startFakes(t, patient(), breaks, fails(dynamov1.Reason_REASON_NO_MAJORITY, 0), decides)
	if v, err := c.Guarded(key).Get(t.Context()); v.Version != 7 || v.Data == nil || err != nil {
		t.Errorf("%+v, %v", v, err)
	}
	if asked := guardedAsked(fakes); !slices.Equal(asked, []int{1, 1, 1}) {
		t.Errorf("the nodes were asked %v times", asked)
	}
}

// A write waits for a silent node, and the next one goes to another owner.
func TestGuardedWritesAvoidSilentNodes(t *testing.T) {
	cfg := patient()
	cfg.AttemptTimeout = 300 * time.Millisecond // the second node must not look silent on a busy machine
	fakes, c := startFakes(t, cfg, silent, decides)
	go func() { _, _ = c.Guarded(key).Put(t.Context(), []byte("first")) }() // ends with the test
	fakes[0].await(1, isGuarded)
	if _, err := c.Guarded(key).Get(t.Context()); err != nil { // is repeated at the second node
		t.Fatal(err)
	}
	if _, err := c.Guarded(key).Put(t.Context(), []byte("second")); err != nil {
		t.Fatal(err)
	}
	puts := fakes[1].await(1, func(r *dynamov1.Request) bool { return r.GetGuardedPut() != nil })
	if len(puts) != 1 || string(puts[0].GetGuardedPut().Value) != "second" {
		t.Errorf("the second node got %v", puts)
	}
}

// Change goes on with the value in a failure, without another read.
func TestChangeUsesTheFailure(t *testing.T) {
	loses := func(*dynamov1.Request) *dynamov1.Reply {
		return &dynamov1.Reply{Result: &dynamov1.Reply_Failure{Failure: &dynamov1.Failure{
			Reason: dynamov1.Reason_REASON_CONDITION_FAILED, Outcome: notWritten, Version: 8,
			Present: &dynamov1.GuardedValue{Version: 8, Data: []byte("a")},
		}}}
	}
	fakes, c := startFakes(t, patient(), first(1, decides, first(1, loses, decides)))
	_, err := c.Guarded(key, client.WithDatabase(2)).Change(t.Context(), func(old client.GuardedValue) ([]byte, error) {
		return append(old.Data, 'b'), nil
	})
	asked := fakes[0].await(0, isGuarded)
	if err != nil || len(asked) != 3 {
		t.Fatalf("%v after %v", err, asked)
	}
	put := asked[2].GetGuardedPut()
	if cond := put.GetCondition(); string(put.GetValue()) != "ab" || put.GetDatabase() != 2 || cond.GetVersion() != 8 || cond.GetLosses() != 1 {
		t.Errorf("the second write is %v", put)
	}
}

// After a node has failed a guarded request, the next ones go to another node first.
func TestGuardedRequestsAvoidFailedNodes(t *testing.T) {
	for name, answer := range map[string]answerFunc{
		"no majority":           fails(dynamov1.Reason_REASON_NO_MAJORITY, notWritten),
		"no majority, too late": fails(dynamov1.Reason_REASON_NO_MAJORITY, unknown),
		"a timeout":             fails(dynamov1.Reason_REASON_TIMEOUT, unknown),
		"not ready":             fails(dynamov1.Reason_REASON_NOT_READY, notWritten),
	} {
		t.Run(name, func(t *testing.T) {
			fakes, c := startFakes(t, patient(), answer, decides)
			_, _ = c.Guarded(key).Put(t.Context(), nil) // TestAttemptsOfGuardedWrites checks the result
			if _, err := c.Guarded(key).Put(t.Context(), nil); err != nil {
				t.Error(err)
			}
			if _, err := c.Guarded(key).Get(t.Context()); err != nil {
				t.Error(err)
			}
			if asked := guardedAsked(fakes); asked[0] != 1 {
				t.Errorf("the nodes were asked %v times", asked)
			}
		})
	}
}

// A node that is avoided still gets the requests that no other node can decide.
func TestAvoidedNodesComeLast(t *testing.T) {
	cutOff := fails(dynamov1.Reason_REASON_NO_MAJORITY, notWritten)
	_, c := startFakes(t, patient(), first(1, cutOff, decides), first(1, decides, cutOff))
	for range 2 {
		if _, err := c.Guarded(key).Put(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
	}
}

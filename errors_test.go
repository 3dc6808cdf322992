package dynamo

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

func TestResultsAsErrors(t *testing.T) {
	tests := []struct {
		code    contract.Code
		outcome clientop.Outcome
		kind    error
		want    Outcome
		quorum  bool
	}{
		{contract.CodeNotFound, 0, ErrKeyNotFound, NotWritten, false},
		{contract.CodeQuorum, clientop.NotWritten, ErrQuorum, NotWritten, true},
		{contract.CodeQuorum, clientop.Unknown, ErrQuorum, Unknown, true},
		{contract.CodeTimeout, clientop.Unknown, ErrTimeout, Unknown, true},
		{contract.CodeTimeout, clientop.NotWritten, ErrTimeout, NotWritten, true},
		{contract.CodeOverloaded, clientop.NotWritten, ErrOverloaded, NotWritten, false},
		{contract.CodeTooManySiblings, clientop.NotWritten, ErrTooManySiblings, NotWritten, false},
		{contract.CodeSetTooLarge, clientop.NotWritten, ErrTooManySiblings, NotWritten, false},
		{contract.CodeClockTooLong, clientop.NotWritten, ErrClockTooLong, NotWritten, false},
		{contract.CodeStorageFull, clientop.NotWritten, ErrStorageFull, NotWritten, false},
		{contract.CodeStorageFull, clientop.Unknown, ErrStorageFull, Unknown, false},
		{contract.CodeNotReady, clientop.NotWritten, ErrNotReady, NotWritten, false},
		{contract.CodeStopped, clientop.Unknown, ErrStopped, Unknown, false},
		{contract.CodeWrongClock, clientop.NotWritten, ErrNotReady, NotWritten, false},
		{contract.CodeUnsupported, clientop.NotWritten, ErrUnsupported, NotWritten, false},
		{contract.CodeStale, clientop.NotWritten, ErrStale, NotWritten, false},
		{contract.CodeWrongType, clientop.NotWritten, ErrWrongType, NotWritten, false},
		{contract.CodeNotNumber, clientop.NotWritten, ErrNotNumber, NotWritten, false},
	}
	for _, test := range tests {
		err := failed(t.Context(), clientop.OpPut, clientop.Result{Code: test.code, Outcome: test.outcome, Acknowledged: 1, Required: 2})
		if !errors.Is(err, test.kind) || !errors.Is(err.Kind, test.kind) || err.Outcome != test.want || err.Op != "put" {
			t.Errorf("%v: %+v", test.code, err)
		}
		var q *QuorumError
		if errors.As(err, &q) != test.quorum {
			t.Errorf("%v: a QuorumError is in its chain: %v", test.code, !test.quorum)
		}
		if q != nil && *q != (QuorumError{Acknowledged: 1, Required: 2, Outcome: test.want}) {
			t.Errorf("%v: %+v", test.code, q)
		}
		if !strings.HasPrefix(err.Error(), "dynamo: put: "+test.kind.Error()) {
			t.Errorf("%v: %q", test.code, err)
		}
	}
	if err := failed(t.Context(), clientop.OpPut, clientop.Result{Code: contract.CodeOK}); err != nil {
		t.Errorf("a success is the error %v", err)
	}
}

func TestReadsHaveNoOutcome(t *testing.T) {
	err := failed(t.Context(), clientop.OpGet, clientop.Result{Code: contract.CodeQuorum, Outcome: clientop.NotWritten, Required: 2})
	var q *QuorumError
	if err.Outcome != "" || !errors.As(err, &q) || q.Outcome != "" {
		t.Errorf("a read has an outcome: %+v, %+v", err, q)
	}
}

// What ended a request is found: the caller's deadline, or the caller who
// gave up.
func TestEndOfTheContext(t *testing.T) {
	result := clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown, Required: 2}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	err := failed(canceled, clientop.OpPut, result)
	if !errors.Is(err, context.Canceled) || errors.Is(err, ErrTimeout) || err.Outcome != Unknown {
		t.Errorf("canceled: %v", err)
	}
	late, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	err = failed(late, clientop.OpPut, result)
	var q *QuorumError
	if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, ErrTimeout) || !errors.As(err, &q) {
		t.Errorf("deadline: %v", err)
	}
}

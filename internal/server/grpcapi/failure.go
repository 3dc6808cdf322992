package grpcapi

import (
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// failure is a reply for a request that failed.
type failure struct {
	dynamov1.Failure
	code contract.Code
}

func newFailure(c contract.Code, message string) *failure {
	f := &failure{code: c}
	// A code and its reason have the same name.
	f.Reason = dynamov1.Reason(dynamov1.Reason_value["REASON_"+strings.ToUpper(c.String())])
	f.Message = message
	return f
}

// refusal returns the reply to a request that was not executed.
func refusal(op clientop.Op, err error) *failure {
	code := contract.CodeInvalidRequest
	if r, ok := errors.AsType[*rules.Refused](err); ok {
		code = r.Code
	}
	f := newFailure(code, err.Error())
	if op.IsWrite() {
		f.Outcome = dynamov1.WriteOutcome_WRITE_OUTCOME_NOT_WRITTEN
	}
	return f
}

// failed returns the reply to a request that the backend did not complete.
func failed(op clientop.Op, r clientop.Result) *failure {
	f := newFailure(r.Code, rules.Explain(op, r))
	f.Replicas, f.Fallbacks, f.Required = uint32(r.Acknowledged), uint32(r.Fallbacks), uint32(r.Required)
	if r.Code == contract.CodeConditionFailed {
		f.Version = r.Guarded.Version
	}
	if op.IsWrite() {
		f.Outcome = dynamov1.WriteOutcome_WRITE_OUTCOME_NOT_WRITTEN
		if r.Outcome == clientop.Unknown {
			f.Outcome = dynamov1.WriteOutcome_WRITE_OUTCOME_UNKNOWN
		}
	}
	return f
}

// failedAtKey is failed for a request for a single key that the backend has executed. It names the open breakers.
func (s *Service) failedAtKey(q *clientop.Request, r clientop.Result) *failure {
	f := failed(q.Op, r)
	f.OpenBreakers = rules.OpenBreakers(s.Backend, q.Key, r.Code)
	f.Message += rules.ExplainBreakers(f.OpenBreakers)
	return f
}

// tooLarge returns the reply to a read whose siblings exceed the client's limit for a
// message, in bytes.
func tooLarge(op clientop.Op, most int64) *failure {
	if op == clientop.OpGuardedGet {
		return newFailure(contract.CodeTooLarge, fmt.Sprintf("the value has more than %d bytes, the limit of this client in %s", most, frame.MaxMessageKey))
	}
	return newFailure(contract.CodeSetTooLarge, fmt.Sprintf("the siblings of the key have more than %d bytes together, the limit of this client; "+
		"read them with %s in the call's metadata, or over HTTP, and write the merged value with the context of the read", most, frame.MaxMessageKey))
}

// status returns f as the error of a unary call.
func (f *failure) status() error {
	s := status.New(codes.Code(f.code.Info().GRPCStatus), f.Message)
	if detailed, err := s.WithDetails(&f.Failure); err == nil {
		s = detailed
	}
	return s.Err()
}

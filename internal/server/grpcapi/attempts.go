package grpcapi

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/retry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// The metadata for the deadline of a unary write. The values are those of the HTTP headers with these names.
const (
	metaBeginBy = "dynamo-begin-by"
	metaClock   = "dynamo-clock"
)

// parseAttempt adds the number of an attempt and the client's earlier writes to q (package retry).
func parseAttempt(q *clientop.Request, r *dynamov1.Request) (err error) {
	switch {
	case r.Attempt > version.MaxAttempts:
		return rules.Invalidf("attempt is %d; it must be between 0 and %d", r.Attempt, version.MaxAttempts)
	case r.Attempt != 0 && q.Options.WriteID.IsZero():
		return rules.Invalidf("attempt is only allowed for a write with a write_id")
	case len(r.Earlier) > 0 && !q.Overwrites() && q.Op != clientop.OpDelete:
		return rules.Invalidf("earlier is only allowed for a delete or an overwrite")
	}
	q.Options.Attempt = uint8(r.Attempt)
	if len(r.Earlier) == 0 {
		return nil
	}
	if q.Earlier, err = retry.DecodeEarlier(r.Earlier); err != nil {
		return rules.Invalidf("earlier is malformed: %v", err)
	}
	return nil
}

// withBeginBy returns the context of a unary call with the time by which its write must begin, if the metadata has one.
func withBeginBy(ctx context.Context) (context.Context, error) {
	values := metadata.ValueFromIncomingContext(ctx, metaBeginBy)
	if len(values) == 0 {
		return ctx, nil
	}
	_ = grpc.SetHeader(ctx, metadata.Pairs(metaClock, rules.ClockText())) // fails only if the call has ended
	return rules.WithBeginBy(ctx, metaBeginBy, values[0])
}

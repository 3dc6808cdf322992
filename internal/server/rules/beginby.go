package rules

import (
	"context"
	"strconv"
	"time"
)

// Clients of HTTP and of unary calls name the time by which a write must begin on the node's wall clock. Unlike its monotonic clock,
// they can guess that clock for their first request, and it is nearly the same at all nodes behind a load balancer.

type beginByKey struct{}

// ClockText returns this node's wall clock as clients get it: in Unix milliseconds.
func ClockText() string { return strconv.FormatInt(time.Now().UnixMilli(), 10) }

// WithBeginBy returns a context whose writes must begin by a time, which has the form of ClockText. name is for the error, which is
// a *Refused.
func WithBeginBy(ctx context.Context, name, value string) (context.Context, error) {
	millis, err := strconv.ParseInt(value, 10, 64)
	if err != nil || millis <= 0 {
		return ctx, Invalidf("%s is %.30q; it must be a time in milliseconds since 1970", name, value)
	}
	now := time.Now()
	left := min(millis-now.UnixMilli()-1, (2 * MaxTimeout).Milliseconds()) // no write can wait that long
	return context.WithValue(ctx, beginByKey{}, now.Add(time.Duration(left)*time.Millisecond)), nil
}

// BeginByOf returns the time of WithBeginBy, if the context has one.
func BeginByOf(ctx context.Context) (at time.Time, ok bool) {
	at, ok = ctx.Value(beginByKey{}).(time.Time)
	return at, ok
}

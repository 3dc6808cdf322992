package client

import (
	"math"
	"sync"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

const (
	// throttleMemory is the time constant of the counts: after this time a refusal counts a
	// third. It is a few times longer than a node needs to adapt its own limits.
	throttleMemory = time.Second

	// throttleSlack is the number of refusals that are ignored. A node therefore always
	// gets about this many requests a second, which show when it accepts more again.
	throttleSlack = 10
)

// throttle limits the requests to a node that refuses most of them: it gets about twice as
// many as it accepts. Refusing a request costs the node little, but a request that is not
// sent costs it nothing. The zero value limits nothing.
type throttle struct {
	mu       sync.Mutex    // guards the fields below
	at       time.Duration // when the counts were last aged, since the client was created
	accepted float64
	refused  float64 // refused by the node or by the throttle
}

// allows reports whether a request may be sent. draw is a random number from 0 to 1. A
// request that may not be sent counts as refused.
func (t *throttle) allows(now time.Duration, draw float64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.refused <= t.accepted+throttleSlack {
		return true
	}
	t.age(now)
	if draw*(t.refused+t.accepted) >= t.refused-t.accepted-throttleSlack {
		return true
	}
	t.refused++
	return false
}

// answered records whether the node has refused a request.
func (t *throttle) answered(now time.Duration, refused bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.age(now)
	if refused {
		t.refused++
	} else {
		t.accepted++
	}
}

// age reduces the counts by the time that has passed.
func (t *throttle) age(now time.Duration) {
	if since := now - t.at; since > throttleMemory/100 { // limits the calls of math.Exp
		fade := math.Exp(-since.Seconds() / throttleMemory.Seconds())
		t.accepted, t.refused, t.at = t.accepted*fade, t.refused*fade, now
	}
}

// throttledReply returns the reply to a request that the throttle refused.
func throttledReply(o clientop.Op) *dynamov1.Reply {
	f := &dynamov1.Failure{
		Reason: dynamov1.Reason_REASON_OVERLOADED,
		Message: "the node has refused most recent requests, so the client sends it only about twice as many as it accepts; " +
			"retry with exponential backoff",
	}
	if o.IsWrite() {
		f.Outcome = dynamov1.WriteOutcome_WRITE_OUTCOME_NOT_WRITTEN
	}
	return &dynamov1.Reply{Result: &dynamov1.Reply_Failure{Failure: f}}
}

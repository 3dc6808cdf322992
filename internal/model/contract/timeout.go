package contract

import (
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// The limits of a request's timeout. No peer can answer within less than a millisecond.
// Above MaxTimeout a request would outlive its own messages.
const (
	MinTimeout = time.Millisecond
	MaxTimeout = id.MaxMessageAge
)

// CheckTimeout returns an error if d is not allowed as the timeout of a request.
func CheckTimeout(d time.Duration) error {
	if d < MinTimeout || d > MaxTimeout {
		return fmt.Errorf("the timeout is %v; it must be between %v and %v", d, MinTimeout, MaxTimeout)
	}
	return nil
}

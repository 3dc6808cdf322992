package multi

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/public/wrap"
	"github.com/dynamo-kv/dynamo/store"
)

// Target is the node or client that gets the requests.
type Target struct {
	Store   store.RowStore
	Timeout time.Duration // of a request without WithTimeout
	Attempt time.Duration // after which Store sends a request or a message again
}

// timeout returns the time limit of a request with these options.
func (t Target) timeout(o *wrap.Options) time.Duration { return cmp.Or(o.Timeout, t.Timeout) }

// pause waits after a number of tries that have failed. It returns false if ctx has ended.
func pause(ctx context.Context, tries int) bool {
	policy := backoff.Policy{Retries: math.MaxInt, Base: 20 * time.Millisecond, Factor: 2, Max: time.Second, Jitter: 0.2}
	d, _ := policy.Delay(tries, rand.New(rand.NewPCG(rand.Uint64(), 0)))
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

package bubble_test

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/bubble"
)

// With synctest.Test and the race detector, this test crashes the process.
func TestTimersThatAreDue(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	bubble.Test(t, func(*testing.T) {
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for range 10_000 {
					due := time.After(0) // time.Sleep would return without running a timer
					<-due
				}
			})
		}
		all.Wait()
	})
	if after := runtime.GOMAXPROCS(0); after != before {
		t.Errorf("GOMAXPROCS is %d after the bubble, and was %d before it", after, before)
	}
}

package redis_test

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func TestIdleConnectionsHaveNoGoroutine(t *testing.T) {
	testnode.UseSockets(t, "the poller reads only sockets")
	const connections = 200
	n := testnode.StartAlone(t)
	before := runtime.NumGoroutine() + runtime.GOMAXPROCS(0)
	for range connections {
		connect(t, n.Addr()).want("nil", "GET", "k")
	}
	eventually.Succeeds(t, "the goroutines end", func() error {
		if more := runtime.NumGoroutine() - before; more > connections/4 {
			return fmt.Errorf("%d idle connections have %d goroutines", connections, more)
		}
		return nil
	})
}

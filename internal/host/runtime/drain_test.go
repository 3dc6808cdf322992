package runtime_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
)

// TestDrain checks that Drain waits for the running requests and refuses new ones.
func TestDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := &slowEngine{}
		wrap := func(e runtime.Engine) runtime.Engine {
			slow.Engine = e.(*memory.Engine)
			return slow
		}
		c := tunedCluster(t, 1, wrap, func(o *node.Options) { o.N, o.Coordinator.R, o.Coordinator.W = 1, 1, 1 })
		n := c.nodes[0]
		put := &clientop.Request{Op: clientop.OpPut, Key: kvstore.NewKey("k"), Value: []byte("v"), Options: clientop.Options{Overwrite: true}}
		slow.hold()
		result := make(resultChannel, 1)
		n.Enqueue(put, time.Minute, result)
		go n.Process()
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		n.Drain(ctx)
		if took := time.Since(began); took != time.Second {
			t.Errorf("Drain returns after %v while a request is running; want 1s", took)
		}
		if r := c.get(0, "other"); r.Code != contract.CodeStopped || r.Outcome != clientop.NotWritten {
			t.Errorf("a request after Drain ends with %v, %v", r.Code, r.Outcome)
		}
		drained := make(chan struct{})
		go func() {
			defer close(drained)
			n.Drain(t.Context())
		}()
		synctest.Wait()
		select {
		case <-drained:
			t.Error("Drain does not wait for the running request")
		default:
		}
		slow.release()
		<-drained
		if r := <-result; r.Outcome != clientop.Written {
			t.Errorf("the running request ends with %v", r.Code)
		}
	})
}

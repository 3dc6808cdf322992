package runtime_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// A node stops while its peers may still get its guarded write. The error waits for the limit of that write, but the stop does not.
func TestStopDelaysTheErrorOfAGuardedWrite(t *testing.T) {
	// In about one of five clusters the node first asks for promises, so the write itself has not left it at the stop.
	const clusters = 20
	for range clusters {
		r, waited := stopDuringGuardedWrite(t)
		if r.Code == contract.CodeStopped && r.Outcome == clientop.NotWritten && waited == 0 {
			continue
		}
		if r.Code != contract.CodeStopped || r.Outcome != clientop.Unknown || waited == 0 || waited > 2*time.Second {
			t.Errorf("the write ends with %v and the outcome %v after %v", r.Code, r.Outcome, waited)
		}
		return
	}
	t.Errorf("none of %d writes has ended with the outcome unknown", clusters)
}

// stopDuringGuardedWrite stops an isolated node of a new cluster. It returns the result of a write that was running, and how long after
// the stop it has come.
func stopDuringGuardedWrite(t *testing.T) (r clientop.Result, waited time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		write := func() clientop.Result {
			w := clientop.GuardedWrite{Value: clientop.GuardedValue{Type: types.Value, Data: []byte("x")}}
			q := &clientop.Request{Op: clientop.OpGuardedWrite, Key: kvstore.NewKey("k"), Guarded: &clientop.Guarded{Database: 1, Write: w}}
			return c.nodes[0].Do(t.Context(), q, 10*time.Second)
		}
		for range 3 { // the first writes create the guard, and read the clocks
			if r := write(); r.Code != contract.CodeOK {
				t.Fatalf("a write ends with %v", r.Code)
			}
		}
		c.network.Isolate(string(name(0)))
		result := make(chan clientop.Result)
		go func() { result <- write() }()
		synctest.Wait()
		began := time.Now()
		if err := c.nodes[0].Stop(); err != nil || time.Since(began) != 0 {
			t.Errorf("the stop ends with %v after %v", err, time.Since(began))
		}
		r = <-result
		waited = time.Since(began)
	})
	return r, waited
}

package runtime_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// gatedCommits lets commits wait from when isShut is set until opened is closed.
type gatedCommits struct {
	runtime.Engine
	isShut  atomic.Bool
	opened  chan struct{}
	arrived atomic.Int32
}

func (g *gatedCommits) Commit(batch []kvstore.Write, d kvstore.Durability, done func(error)) {
	if g.isShut.Load() {
		g.arrived.Add(1)
		<-g.opened
	}
	g.Engine.Commit(batch, d, done)
}

// Each of the four shards has few inputs. They run in parallel if the round as a whole has many.
func TestLargeRoundRunsShardsInParallel(t *testing.T) {
	for puts, want := range map[int]int32{40: 1, 100: 4} {
		synctest.Test(t, func(t *testing.T) {
			gate := &gatedCommits{opened: make(chan struct{})}
			n := newCluster(t, 3, func(e runtime.Engine) runtime.Engine {
				if gate.Engine != nil {
					return e
				}
				gate.Engine = e
				return gate
			}).nodes[0]
			synctest.Wait()
			gate.isShut.Store(true)
			results := make(resultChannel, puts)
			for i := range puts {
				n.Enqueue(&clientop.Request{Op: clientop.OpPut, Key: kvstore.NewKey(fmt.Append(nil, i)), Value: []byte("v")}, time.Second, results)
			}
			go n.EndRound()
			synctest.Wait()
			if got := gate.arrived.Load(); got != want {
				t.Errorf("with %d puts, %d shards commit at once; want %d", puts, got, want)
			}
			close(gate.opened)
			for range puts {
				if r := <-results; r.Outcome != clientop.Written {
					t.Errorf("a put gets %v", r.Code)
				}
			}
		})
	}
}

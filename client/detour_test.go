package client_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/memconn"
)

// watchAnswer returns the answers of a node whose collection changes once a second.
func watchAnswer(t *testing.T, cutOff bool) func(*dynamov1.Request) *dynamov1.Reply {
	return func(r *dynamov1.Request) *dynamov1.Reply {
		if r.GetWatch().GetWait() {
			select {
			case <-time.After(time.Second):
			case <-t.Context().Done():
			}
		}
		return &dynamov1.Reply{Result: &dynamov1.Reply_Watch{Watch: &dynamov1.WatchReply{Current: true, CutOff: cutOff, Cursor: []byte("c")}}}
	}
}

// TestWatchLeavesANodeThatIsCutOff begins a watch at n1, which is cut off. No search for a better node may delay its events.
func TestWatchLeavesANodeThatIsCutOff(t *testing.T) {
	for name, c := range map[string]struct {
		seed          string
		before, after map[string]string // where new connections lead, until the first event and from then on
		stays         bool
	}{
		"directly":         {"n1:1", map[string]string{"n1:1": "n1:1"}, map[string]string{"n1:1": "n1:1", "n2:1": "n2:1"}, false},
		"through a proxy":  {"proxy:1", map[string]string{"proxy:1": "n1:1"}, map[string]string{"proxy:1": "n2:1"}, false},
		"the smaller side": {"n1:1", map[string]string{"n1:1": "n1:1"}, map[string]string{"n1:1": "n1:1"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := memconn.New()
				topology := &dynamov1.TopologyReply{Layout: 1, Partitions: 1, Replicas: 2, Width: 2, Owners: []uint32{0, 1}}
				for _, n := range []string{"n1", "n2"} {
					topology.Nodes = append(topology.Nodes, &dynamov1.TopologyNode{Id: n, Address: n + ":1"})
					fake := &fakeNode{addr: n + ":1", topology: topology, answer: watchAnswer(t, n == "n1"), more: make(chan struct{})}
					(&watchedNode{fakeNode: fake}).serve(t, network)
				}
				var routes atomic.Pointer[map[string]string]
				routes.Store(&c.before)
				cfg, dial := client.DefaultConfig(), network.Dialer("here")
				cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
					if to := (*routes.Load())[addr]; to != "" {
						return dial(ctx, to)
					}
					<-ctx.Done()
					return nil, ctx.Err()
				}
				db, err := client.New(t.Context(), []string{c.seed}, cfg)
				if err != nil {
					t.Fatal(err)
				}
				defer db.Close()
				began, latest := time.Now(), time.Now()
				for e, err := range db.Collection("c").Watch(t.Context(), "") {
					routes.Store(&c.after)
					wrongNode := time.Since(began) > 20*time.Second && e.CutOff != c.stays
					if err != nil || e.Kind != client.EventCurrent || time.Since(latest) > 2*time.Second || wrongNode {
						t.Fatalf("after %v, and a pause of %v, the watch yields %+v, %v", time.Since(began), time.Since(latest), e, err)
					}
					if latest = time.Now(); latest.Sub(began) > 3*time.Minute {
						break
					}
				}
			})
		})
	}
}

package node_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// newFallback returns a node that owns no partition.
func newFallback(t *testing.T, hintBytes uint64) *testShard {
	t.Helper()
	return newTestShard(node.Options{
		Self: "f", Start: 1, N: 3, MaxHintBytes: hintBytes,
		Coordinator: coordinator.Config{R: 2, W: 2, PeerTimeout: time.Second},
	}, newLayout(t, "a", "b", "c"))
}

// ask delivers a peer's request. It returns the answers that are sent at once, and those that wait for
// the batch.
func (b *testShard) ask(key string, m core.Message) (sent, held []core.Envelope) {
	b.out.Reset()
	b.deliver("a", []byte(key), m)
	return b.out.Sends, b.out.SendsHeld
}

func someSet(data string) version.Siblings { return versionOf("a", []byte(data)) }

func TestHintIsAcknowledgedWhenDurable(t *testing.T) {
	s := newFallback(t, 1<<20)
	hint := &core.Hint{Key: newKey("k"), Set: someSet("v"), Owner: "b"}
	sent, held := s.ask("k", hint)
	if len(sent) != 0 || len(held) != 1 {
		t.Fatalf("%d answers are sent at once, %d wait for the batch; want 0 and 1", len(sent), len(held))
	}
	if _, ok := held[0].Msg.(*core.Hinted); !ok || held[0].Req != 7 || !held[0].Reply {
		t.Errorf("answered %+v; want Hinted", held[0])
	}
	if _, held := s.ask("k", &core.Read{Key: newKey("k"), Hints: true}); len(held) != 1 {
		t.Error("a read of a hint does not wait until the hint is durable")
	}
	sent, _ = s.ask("k", &core.Read{Key: newKey("k")})
	if len(sent) != 1 || !sent[0].Msg.(*core.ReadReply).Set.IsEmpty() {
		t.Errorf("a read of the node's own replica is answered with %+v; want an empty set", sent)
	}
}

// A hint can name an owner of a layout that the fallback does not have yet. The owners of the older layout get it only if the newer
// one never arrives.
func TestHintWaitsForTheLayoutOfItsSender(t *testing.T) {
	for arrives, want := range map[bool]string{true: "d", false: "abc"} {
		s := newFallback(t, 1<<20)
		receiversAfter := func(d time.Duration) string {
			s.now.Mono += d
			s.Tick(s.now, &s.out)
			var to []string
			for _, e := range slices.Concat(s.out.Sends, s.out.SendsHeld) {
				if _, ok := e.Msg.(*core.Apply); ok {
					to = append(to, string(e.To))
				}
			}
			slices.Sort(to)
			return strings.Join(to, "")
		}
		e := s.request("a", []byte("k"), &core.Hint{Key: newKey("k"), Set: someSet("v"), Owner: "d"})
		e.Stamp.Layout.Number++
		s.Deliver(s.now, e, &s.out)
		s.commit()
		if got := receiversAfter(5 * time.Second); got != "" {
			t.Fatalf("the hint for d goes to %q", got)
		}
		if arrives {
			s.SetView(s.now, stableView("f", newLayout(t, "a", "b", "d")), &s.out)
		}
		if got := receiversAfter(time.Minute); got != want {
			t.Errorf("the layout arrives: %v; the hint goes to %q, want %q", arrives, got, want)
		}
	}
}

func TestHintAboveLimitIsRefused(t *testing.T) {
	s := newFallback(t, 10)
	sent, held := s.ask("k", &core.Hint{Key: newKey("k"), Set: someSet("v"), Owner: "b"})
	if len(sent) != 1 || len(held) != 0 || len(s.out.Writes) != 0 {
		t.Fatalf("%d answers are sent at once, %d wait for the batch, %d writes; want 1, 0 and 0", len(sent), len(held), len(s.out.Writes))
	}
	if r, ok := sent[0].Msg.(*core.Refused); !ok || r.Why != core.RefusedHintsFull {
		t.Errorf("answered %+v; want RefusedHintsFull", sent[0].Msg)
	}
}

func TestHintOfAnotherPartitionIsRefused(t *testing.T) {
	s := newFallback(t, 1<<20)
	other := "k"
	for i := byte(0); s.layout.Partition([]byte(other)) == s.layout.Partition([]byte("k")); i++ {
		other = string([]byte{'o', i})
	}
	sent, _ := s.ask(other, &core.Hint{Key: newKey("k"), Set: someSet("v"), Owner: "b"})
	if r, ok := sent[0].Msg.(*core.Refused); !ok || r.Why != core.RefusedInvalid {
		t.Errorf("answered %+v; want RefusedInvalid", sent[0].Msg)
	}
}

func TestInspectHint(t *testing.T) {
	s := newFallback(t, 1<<20)
	inspect := func(key string) (now, held []clientop.Reply) {
		s.out.Reset()
		s.Submit(s.now, &clientop.Request{Req: 1, Op: clientop.OpInspectHint, Key: newKey(key)}, &s.out)
		return s.out.Replies, s.out.RepliesHeld
	}
	if now, _ := inspect("k"); len(now) != 1 || now[0].Result.Code != contract.CodeNotFound || now[0].Result.Hint != nil {
		t.Errorf("without a hint: answered %+v", now)
	}
	s.ask("k", &core.Hint{Key: newKey("k"), Set: someSet("w"), Owner: "b"})
	now, held := inspect("k")
	if len(now) != 0 || len(held) != 1 || held[0].Request.Req != 1 {
		t.Fatalf("%d answers are sent at once, %d wait for the batch; want 0 and 1", len(now), len(held))
	}
	if h := held[0].Result.Hint; h == nil || len(h.Owners) != 1 || h.Owners[0].Node != "b" || !h.Owners[0].Data || !h.Set.Equal(someSet("w")) {
		t.Errorf("answered with hint %+v", h)
	}
}

func TestInspectHintWithoutLayout(t *testing.T) {
	s := node.NewShard(node.Options{Self: "f", Start: 1, Shards: 1, N: 3, Coordinator: coordinator.Config{R: 2, W: 2}}, 0, coretest.NewStore())
	var out core.Out
	s.Submit(core.Now{}, &clientop.Request{Req: 1, Op: clientop.OpInspectHint, Key: newKey("k")}, &out)
	if len(out.Replies) != 1 || out.Replies[0].Result.Code != contract.CodeNotReady {
		t.Errorf("answered %+v; want CodeNotReady", out.Replies)
	}
}

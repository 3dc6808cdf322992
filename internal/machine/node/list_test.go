package node_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// A node answers a list when its keys are durable, and only for the envelope's partition and layout.
func TestListIsAnsweredWhenDurable(t *testing.T) {
	s := newTestShard(node.Options{
		Self: "b", Start: 1, N: 3, AntiEntropyInterval: time.Minute,
		TombstoneTTL: time.Hour, TombstoneInterval: time.Minute,
		Coordinator: coordinator.Config{R: 2, W: 2, PeerTimeout: time.Second},
	}, newLayout(t, "a", "b", "c"))
	list := &core.List{ListOptions: clientop.ListOptions{}.Bounded()}
	s.deliver("a", []byte("k"), &core.Apply{Key: newKey("k"), Set: someSet("v")})
	s.deliver("a", []byte("k"), list)
	held := s.out.SendsHeld
	if len(s.out.Sends) != 0 || len(held) != 2 {
		t.Fatalf("%d answers are sent at once, %d wait for the batch; want 0 and 2", len(s.out.Sends), len(held))
	}
	if m := held[1].Msg.(*core.Listed); len(m.Items) != 1 || m.Items[0].Key.String() != "k" || !m.Done {
		t.Errorf("answered %+v", m)
	}
	s.commit()
	if sent, _ := s.ask("k", list); len(sent) != 1 || len(sent[0].Msg.(*core.Listed).Items) != 1 {
		t.Errorf("answered %+v after the batch", sent)
	}

	root, ok := s.Root(s.layout.Partition([]byte("k")))
	for i := 0; i < 100 && !ok; i++ { // until the hash tree is built
		s.now.Mono += time.Second
		s.Tick(s.now, &s.out)
		s.commit()
		root, ok = s.Root(s.layout.Partition([]byte("k")))
	}
	same := &core.List{Root: root, ListOptions: list.ListOptions}
	if _, held := s.ask("k", same); !ok || len(held) != 1 || !held[0].Msg.(*core.Listed).Same {
		t.Errorf("answered %+v to a node with the same hash tree", held)
	}
	same.Root[0]++
	if sent, _ := s.ask("k", same); len(sent) != 1 || sent[0].Msg.(*core.Listed).Same {
		t.Errorf("answered %+v to a node with another hash tree", sent)
	}

	other := "k"
	for i := byte(0); s.layout.Partition([]byte(other)) == s.layout.Partition([]byte("k")); i++ {
		other = string([]byte{'o', i})
	}
	s.out.Reset()
	s.deliver("a", []byte("k"), &core.List{After: newKey(other), ListOptions: list.ListOptions})
	unknown := s.request("a", []byte("k"), list)
	unknown.Partition = 8
	s.Deliver(s.now, unknown, &s.out)
	stale := s.request("a", []byte("k"), list)
	stale.Stamp = core.Stamp{Layout: s.layout.Name(), Phase: core.PhaseCopy}
	s.Deliver(s.now, stale, &s.out)
	for i, want := range []core.Refusal{core.RefusedInvalid, core.RefusedInvalid, core.RefusedStale} {
		if r, ok := s.out.Sends[i].Msg.(*core.Refused); !ok || r.Why != want {
			t.Errorf("answered %+v; want %v", s.out.Sends[i].Msg, want)
		}
	}
}

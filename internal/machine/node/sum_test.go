package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// applyKeys delivers some keys from a peer.
func (b *testShard) applyKeys(keys int) {
	for i := range keys {
		key := fmt.Append(nil, "key-", i)
		b.deliver("n2", key, &core.Apply{Key: newKey(key), Set: versionOf("n2", key)})
	}
	b.commit()
}

// sum requests the sum of a range until it is complete, and returns how many requests this took.
func (b *testShard) sum(t *testing.T, r clientop.Range) (total clientop.RangeSum, steps int) {
	t.Helper()
	for {
		ask := r
		b.out.Reset()
		b.Submit(b.now, &clientop.Request{Req: 1, Op: clientop.OpSum, Range: &ask}, &b.out)
		if len(b.out.Replies) > 0 || len(b.out.RepliesHeld) != 1 || len(b.out.Sends) > 0 || b.out.RepliesHeld[0].Sum == nil {
			t.Fatalf("a sum is answered with %+v, held %+v; want one held answer", b.out.Replies, b.out.RepliesHeld)
		}
		got := b.out.RepliesHeld[0].Sum
		total.Sum = total.Sum.Plus(got.Sum)
		total.Keys = append(total.Keys, got.Keys...)
		steps++
		if !got.More {
			return total, steps
		}
		r.After = got.After
	}
}

// The sum of a partition is the root of its hash tree. This is true if it is computed from the tree, from
// the keys, or as the sum of two parts.
func TestSumIsTheRootOfTheTree(t *testing.T) {
	s := newTestShard(controlOptions("a:1"), newLayout(t, "n1", "n2", "n3"))
	s.applyKeys(5000)
	s.start() // there are no saved trees
	first, last := s.layout.Range(3)
	whole := clientop.Range{First: first, Last: last}
	before, steps := s.sum(t, whole)
	if steps < 2 {
		t.Errorf("%d requests for hundreds of keys without a tree; want several", steps)
	}
	for {
		if _, ready := s.Root(3); ready {
			break
		}
		s.now.Mono += time.Second
		s.Tick(s.now, &s.out)
		s.commit()
	}
	sent, _ := s.Root(3)
	root := merkle.Hash(sent)
	after, steps := s.sum(t, whole)
	if before.Sum != root || after.Sum != root || steps != 1 {
		t.Errorf("the root is %x; the sum is %x without the tree, and %x in %d requests with it", root, before.Sum, after.Sum, steps)
	}
	listed, _ := s.sum(t, clientop.Range{First: first, Last: last, Keys: true})
	if listed.Sum != root || len(listed.Keys) < 300 || len(after.Keys) > 0 {
		t.Errorf("the sum with a list of %d keys is %x; want %x. Without a list there are %d keys", len(listed.Keys), listed.Sum, root, len(after.Keys))
	}
	for i, key := range listed.Keys {
		if at := ring.Hash(key.Name()); at < first || at > last || i > 0 && ring.Hash(listed.Keys[i-1].Bytes()) > at {
			t.Fatalf("key %d, %q, is outside the range or not in order", i, key)
		}
	}
	middle := first + (last-first)/3
	left, _ := s.sum(t, clientop.Range{First: first, Last: middle})
	right, _ := s.sum(t, clientop.Range{First: middle + 1, Last: last})
	if got := left.Sum.Plus(right.Sum); got != root {
		t.Errorf("the sum of both parts is %x; want %x", got, root)
	}
	if empty, _ := s.sum(t, clientop.Range{First: first, Last: first}); empty.Sum != (merkle.Hash{}) {
		t.Errorf("the sum of one position without a key is %x; want 0", empty.Sum)
	}
}

func TestSumWithoutALayout(t *testing.T) {
	s := node.NewShard(controlOptions("a:1"), 0, coretest.NewStore())
	var out core.Out
	s.Submit(core.Now{}, &clientop.Request{Req: 1, Op: clientop.OpSum, Range: &clientop.Range{}, Deadline: time.Second}, &out)
	if len(out.RepliesHeld) != 1 || out.RepliesHeld[0].Result.Code != contract.CodeNotReady {
		t.Errorf("answered with %+v; want CodeNotReady", out.RepliesHeld)
	}
}

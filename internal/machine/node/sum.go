package node

import (
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// sumKeys and sumBytes limit what one request reads. Client requests of the same shard wait until it is
// answered.
const (
	sumKeys  = 256
	sumBytes = 1 << 20
)

// sum computes a hash over the keys of a range, which is a partition or a part of one. It returns the
// root of the partition's hash tree if that is possible, and otherwise reads the keys. The answer waits
// for the next batch, because the data may not be durable yet.
func (s *Shard) sum(r *clientop.Request, out *core.Out) {
	answer := new(clientop.RangeSum)
	reply := clientop.Reply{Request: r, Result: clientop.Result{Code: contract.CodeOK}, Sum: answer}
	l := s.view.ReadLayout()
	switch {
	case l == nil:
		reply.Result.Code, reply.Sum = contract.CodeNotReady, nil
	case s.sumOfTree(l, r.Range, answer):
	default:
		s.sumOfKeys(r.Range, answer, out)
	}
	if out.Failed == nil {
		out.RepliesHeld = append(out.RepliesHeld, reply)
	}
}

// sumOfTree uses the hash tree, and returns false if the range is not a whole partition, the keys are
// requested too, or the tree is not ready.
func (s *Shard) sumOfTree(l *ring.Layout, of *clientop.Range, answer *clientop.RangeSum) bool {
	p := l.At(of.First)
	first, last := l.Range(p)
	tree := s.replica.Tree(p)
	if of.Keys || !of.After.IsZero() || of.First != first || of.Last != last || tree == nil {
		return false
	}
	answer.Sum = tree.Root()
	return true
}

// sumOfKeys reads the next keys of the range.
func (s *Shard) sumOfKeys(of *clientop.Range, answer *clientop.RangeSum, out *core.Out) {
	items, done, _ := s.replica.Chunk(of.First, of.Last, of.After, kvstore.Limit{Keys: sumKeys, Bytes: sumBytes}, out)
	answer.After, answer.More = of.After, !done
	var sum merkle.Hash
	for i := range items {
		it := &items[i]
		answer.After = it.Key
		if it.Set.IsEmpty() {
			continue // hash trees do not include it
		}
		sum = sum.Plus(merkle.HashOf(replica.HashInput(nil, it.Key.Bytes(), it.Set)))
		if of.Keys {
			answer.Keys = append(answer.Keys, it.Key)
		}
	}
	answer.Sum = sum
}

package node

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// inspect answers with this node's sibling set of a key, when it is durable.
func (s *Shard) inspect(r *clientop.Request, out *core.Out) {
	set, batch := s.replica.Read(r.Key, out)
	result := clientop.Result{Code: contract.CodeOK, Set: set, Context: set.Clock}
	if set.IsEmpty() {
		result.Code = contract.CodeNotFound
	}
	inspected(r, result, batch, out)
}

// inspectHint answers with this node's hint or marker for a key, when it is durable.
func (s *Shard) inspectHint(r *clientop.Request, out *core.Out) {
	if s.view.ReadLayout() == nil {
		inspected(r, clientop.Result{Code: contract.CodeNotReady}, 0, out)
		return
	}
	hint, batch := s.replica.InspectHint(r.Key, out)
	result := clientop.Result{Code: contract.CodeOK, Hint: hint}
	if hint == nil {
		result.Code = contract.CodeNotFound
	}
	inspected(r, result, batch, out)
}

// inspected sends the answer, or holds it until the batch is durable.
func inspected(r *clientop.Request, result clientop.Result, batch uint64, out *core.Out) {
	if out.Failed != nil {
		return
	}
	reply := clientop.Reply{Request: r, Result: result}
	if batch != 0 {
		out.RepliesHeld = append(out.RepliesHeld, reply)
	} else {
		out.Replies = append(out.Replies, reply)
	}
}

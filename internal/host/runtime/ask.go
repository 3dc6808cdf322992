package runtime

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// maxAsks is the maximum number of calls of Ask, or of one kind of mail, that wait for an answer. People, scripts and
// tests use Ask; nodes do not use it among themselves.
const maxAsks = 1024

// asks has the calls of Ask, or those of one kind of mail, that wait for an answer.
type asks struct {
	machine core.Machine // in their IDs

	mu    sync.Mutex
	next  uint64
	waits map[core.ReqID]chan core.Message // capacity 1
}

// newAsks starts with a random number, so that a restart does not reuse the IDs of earlier
// calls.
func newAsks(machine core.Machine) *asks {
	return &asks{machine: machine, next: rand.Uint64(), waits: map[core.ReqID]chan core.Message{}}
}

// begin returns the ID of a new call and the channel for its answer. It returns false if too
// many calls wait.
func (a *asks) begin() (core.ReqID, <-chan core.Message, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.waits) >= maxAsks {
		return 0, nil, false
	}
	a.next++
	req := core.NewReqID(core.MaxShards-1, a.machine, uint32(a.next>>32)%core.MaxSlots, uint32(a.next))
	c := make(chan core.Message, 1)
	a.waits[req] = c
	return req, c, true
}

func (a *asks) end(req core.ReqID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.waits, req)
}

// answer passes an answer to the call that waits for it. It drops further answers.
func (a *asks) answer(e *core.Envelope) {
	a.mu.Lock()
	c := a.waits[e.Req]
	delete(a.waits, e.Req)
	a.mu.Unlock()
	if c != nil {
		c <- e.Msg
	}
}

// isOutside reports whether a message has the ID of a call of Ask.
func isOutside(e *core.Envelope) bool { return e.Req.Machine() == core.MachineOutside }

// Ask makes this node execute a message that peers send to each other, in the same way as if a
// peer had sent it, and returns the reply. from is the sender. key is the key that m is about,
// and empty for Gossip. Ask returns by the timeout, or when ctx ends.
//
// If there is no reply, the code says why. The message may still have been executed, unless the
// code is CodeNotReady or CodeOverloaded.
func (r *Runtime) Ask(ctx context.Context, from id.Node, key kvstore.Key, m core.Message, timeout time.Duration) (core.Message, contract.Code) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	deadline := r.clock.mono() + timeout
	for {
		reply, code := r.askOnce(ctx, from, key, m, deadline)
		refused, ok := reply.(*core.Refused)
		if !ok || refused.Why != core.RefusedStale || ctx.Err() != nil {
			return reply, code
		}
		// The shard had a newer view than this call used. By now the runtime has it
		// too, so try again.
	}
}

func (r *Runtime) askOnce(ctx context.Context, from id.Node, key kvstore.Key, m core.Message, deadline time.Duration) (core.Message, contract.Code) {
	v := r.view.Load()
	l := v.ReadLayout()
	if l == nil {
		return nil, contract.CodeNotReady
	}
	req, answer, ok := r.asks.begin()
	if !ok {
		return nil, contract.CodeOverloaded
	}
	defer r.asks.end(req)
	e := &core.Envelope{From: from, To: r.self, Cluster: v.Cluster, Req: req, Stamp: v.Stamp(), Deadline: deadline, Msg: m}
	if !key.IsZero() {
		e.Partition = l.At(key.Position())
	}
	if !r.loop(e).deliver(e) {
		return nil, r.whyRefused()
	}
	select {
	case reply := <-answer:
		return reply, contract.CodeOK
	case <-r.stop:
		return nil, contract.CodeStopped
	case <-ctx.Done():
		return nil, contract.CodeTimeout
	}
}

// Sum returns the checksum of this node's data at the positions first to last. If most is above
// 0, it also lists about that many keys, ordered by position, and stops there. RangeSum.More
// then reports that there are more keys.
func (r *Runtime) Sum(ctx context.Context, first, last ring.Position, most int, timeout time.Duration) (clientop.RangeSum, contract.Code) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	l := r.view.Load().ReadLayout()
	if l == nil {
		return clientop.RangeSum{}, contract.CodeNotReady
	}
	var sum clientop.RangeSum
	for p := l.At(first); ; p++ {
		from, to := l.Range(p)
		part := clientop.Range{First: max(first, from), Last: min(last, to), Keys: most > 0}
		if code := r.sumPartition(ctx, part, most, &sum); code != contract.CodeOK {
			return clientop.RangeSum{}, code
		}
		if !sum.More && part.Last == last {
			return sum, contract.CodeOK
		}
		if most > 0 && len(sum.Keys) >= most {
			sum.More = true
		}
		if sum.More {
			return sum, contract.CodeOK
		}
	}
}

// sumPartition adds the data of a range within one partition to sum.
func (r *Runtime) sumPartition(ctx context.Context, part clientop.Range, most int, sum *clientop.RangeSum) contract.Code {
	for {
		ask := part // each request needs its own copy
		reply := r.do(ctx, &clientop.Request{Op: clientop.OpSum, Range: &ask}, id.MaxMessageAge)
		if reply.Result.Code != contract.CodeOK {
			return reply.Result.Code
		}
		sum.Sum = sum.Sum.Plus(reply.Sum.Sum)
		sum.Keys = append(sum.Keys, reply.Sum.Keys...)
		if part.After = reply.Sum.After; !reply.Sum.More {
			return contract.CodeOK
		}
		if most > 0 && len(sum.Keys) >= most {
			sum.More = true
			return contract.CodeOK
		}
	}
}

package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// sliceSlack is how long a slice may wait at an owner, behind other slices.
const sliceSlack = 2 * peercall.AnswerTime

// restoring mints the keys of an OpRestoreSlice, and sends them to all owners in one message. This node need not be an owner.
// If it is, it sends the message to itself.
//
// It has no fallbacks, markers or retries. If it fails, its client writes the same versions key by key.
type restoring struct {
	defaults
	r     *request
	slot  *bulkSlot
	slice core.Slice
	bytes int // of its keys and sets
}

// begin mints the versions and sends them, unless they cannot reach all owners.
func (t *restoring) begin(now core.Now, out *core.Out) outcome {
	r, c := t.r, t.r.c
	owners := c.view.ReadLayout().Owners(r.partition)
	code := c.mayBegin(now, r.Request)
	switch {
	case code != contract.CodeOK:
	case len(c.view.Layouts.Live) > 1 || len(c.view.OtherDatacentres) > 0:
		code = contract.CodeUnsupported
	case slices.ContainsFunc(owners, func(n id.Node) bool { return c.status(n) != core.Alive }):
		code = contract.CodeQuorum
	case !c.view.MayRelyOnMembers(), r.ownsRead() && r.lacksConfirmedOwners():
		// These may not be the present owners. The client writes key by key, with its own quorum.
		code = contract.CodeQuorum
	default:
		code = t.mint(now)
	}
	if code != contract.CodeOK {
		return r.endBulk(now, t.slot, clientop.NotExecuted(code), admission.MessageCost, out)
	}
	for _, n := range owners {
		r.calls.peers = append(r.calls.peers, peer{Node: n, slack: sliceSlack})
		r.ask(now, r.calls.owner(n), out)
	}
	return then(wait)
}

// mint fills the slice.
func (t *restoring) mint(now core.Now) contract.Code {
	c := t.r.c
	t.slice.Items = make([]clientop.Item, len(t.r.Slice))
	for i, k := range t.r.Slice {
		set, code := c.local.MintNew(core.LocalWrite{
			Key: k.Key, Write: k.Writes[0], More: k.Writes[1:], Wall: int64(now.Wall),
		})
		if code != contract.CodeOK {
			return code
		}
		t.slice.Items[i] = clientop.Item{Key: k.Key, Set: set}
		t.bytes += k.Key.Len() + set.Size()
	}
	return contract.CodeOK
}

func (t *restoring) message(core.Now, *peer) (core.Message, int) { return &t.slice, t.bytes }

func (t *restoring) answered(now core.Now, p *peer, m core.Message, out *core.Out) outcome {
	if _, ok := m.(*core.Applied); !ok {
		return then(wait)
	}
	p.State = quorum.Done
	t.r.c.caller.Answered(now.Mono, &p.call, 0, out) // its duration says nothing about the latency of puts
	return then(settle)
}

// settle answers when each owner has answered or failed.
func (t *restoring) settle(now core.Now, out *core.Out) outcome {
	if t.r.awaitsAnswer() {
		return then(wait)
	}
	return t.end(now, contract.CodeQuorum, out)
}

func (t *restoring) expire(now core.Now, out *core.Out) outcome {
	return t.end(now, contract.CodeTimeout, out)
}

// end answers the client. If an owner has not acknowledged the slice, the result has the given code.
func (t *restoring) end(now core.Now, failure contract.Code, out *core.Out) outcome {
	peers := t.r.calls.peers
	result := clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Required: len(peers)}
	for i := range peers {
		if peers[i].State == quorum.Done {
			result.Acknowledged++
		} else {
			result.Code, result.Outcome, result.Page = failure, clientop.Unknown, &clientop.Page{Items: t.slice.Items}
		}
	}
	return t.r.endBulk(now, t.slot, result, admission.MessageCost+t.bytes, out)
}

package runtime

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Redis scripts belong to no partition and are never stored, so the messages that fetch them bypass the loops.

const (
	// scriptLifetime limits how long such a message waits for the connection to a peer.
	scriptLifetime = time.Second

	// maxWaitingScriptAsks limits the requests of peers that wait for AnswerScriptAsks. Further ones are dropped.
	maxWaitingScriptAsks = 4096
)

// scriptMail has the requests for scripts that are not answered yet.
type scriptMail struct {
	sent    *asks
	arrived chan *core.Envelope // each with a core.ScriptAsk
}

func newScriptMail() scriptMail {
	// The type of the message routes it. Any machine will do except MachineOutside, whose IDs never leave the node.
	return scriptMail{sent: newAsks(core.MachineCoordinator), arrived: make(chan *core.Envelope, maxWaitingScriptAsks)}
}

// ScriptPeers returns the members that can be asked for a script: those of this datacentre first, and otherwise in random order.
func (r *Runtime) ScriptPeers() []id.Node {
	v := r.view.Load()
	var near, far []id.Node
	members := r.status.Load().Members
	for _, i := range rand.Perm(len(members)) {
		switch m := &members[i]; {
		case m.ID == r.self:
		case m.Status != core.Alive || m.Unresponsive || m.Older: // it would delay each search
		case m.HomeID == v.HomeID:
			near = append(near, m.ID)
		default:
			far = append(far, m.ID)
		}
	}
	return slices.Concat(near, far)
}

// AskForScript sends a request to one of the ScriptPeers, and waits for its reply. It returns nil if the request could not be
// sent, or when ctx ends.
func (r *Runtime) AskForScript(ctx context.Context, peer id.Node, m *core.ScriptAsk) *core.ScriptReply {
	req, answer, ok := r.scripts.sent.begin()
	if !ok {
		return nil
	}
	defer r.scripts.sent.end(req)
	e := core.Envelope{From: r.self, To: peer, Cluster: r.view.Load().Cluster, Req: req, Start: r.start, Deadline: r.clock.mono() + scriptLifetime, Msg: m}
	to, ok := r.send(&e)
	if !ok {
		return nil
	}
	r.transport.Flush(to)
	select {
	case message := <-answer:
		reply, _ := message.(*core.ScriptReply) // SendFailed returns the request instead
		return reply
	case <-ctx.Done():
		return nil
	}
}

// AnswerScriptAsks answers the requests of peers with the results of answer, until ctx ends.
func (r *Runtime) AnswerScriptAsks(ctx context.Context, answer func(*core.ScriptAsk) *core.ScriptReply) {
	for {
		select {
		case e := <-r.scripts.arrived:
			reply := r.view.Load().Answer(e, r.clock.mono()+scriptLifetime, answer(e.Msg.(*core.ScriptAsk)))
			if to, _ := r.send(&reply); to != "" {
				r.transport.Flush(to)
			}
		case <-ctx.Done():
			return
		}
	}
}

// deliverScript takes an envelope with a core.ScriptAsk or a core.ScriptReply.
func (r *Runtime) deliverScript(e *core.Envelope) {
	if !r.isFromMember(e) {
		return
	}
	if e.Reply {
		r.scripts.sent.answer(e)
		return
	}
	select {
	case r.scripts.arrived <- e:
	default: // the peer's search ends by its timeout
	}
}

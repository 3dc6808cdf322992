package runtime

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// The scripts and the connections of Redis clients belong to no partition and are never stored, so messages about them bypass the loops.

const (
	// mailLifetime limits how long such a message waits for the connection to a peer.
	mailLifetime = time.Second

	// maxWaitingMail limits the envelopes of one kind that wait for their reader. Further ones are dropped.
	maxWaitingMail = 4096
)

// mail has the requests of one kind that are not answered yet.
type mail struct {
	sent    *asks
	arrived chan *core.Envelope
}

func newMail() mail {
	// The type of the message routes it. Any machine will do except MachineOutside, whose IDs never leave the node.
	return mail{sent: newAsks(core.MachineCoordinator), arrived: make(chan *core.Envelope, maxWaitingMail)}
}

// sendMail sends a request to a peer without waiting. It returns false if the transport has not accepted it.
func (r *Runtime) sendMail(peer id.Node, req core.ReqID, m core.Message) bool {
	e := core.Envelope{From: r.self, To: peer, Cluster: r.view.Load().Cluster, Req: req, Start: r.start, Deadline: r.clock.mono() + mailLifetime, Msg: m}
	to, ok := r.send(&e)
	if to != "" {
		r.transport.Flush(to)
	}
	return ok
}

// replyToMail answers a request of a peer without waiting.
func (r *Runtime) replyToMail(request *core.Envelope, m core.Message) {
	reply := r.view.Load().Answer(request, r.clock.mono()+mailLifetime, m)
	if to, _ := r.send(&reply); to != "" {
		r.transport.Flush(to)
	}
}

// askPeer sends a request, and waits for its reply. It returns nil if the request could not be sent, or when ctx ends.
func askPeer[Reply any](ctx context.Context, r *Runtime, box mail, peer id.Node, m core.Message) *Reply {
	req, answer, ok := box.sent.begin()
	if !ok {
		return nil
	}
	defer box.sent.end(req)
	if !r.sendMail(peer, req, m) {
		return nil
	}
	select {
	case message := <-answer:
		reply, _ := any(message).(*Reply) // SendFailed returns the request instead
		return reply
	case <-ctx.Done():
		return nil
	}
}

// answerPeers answers the requests in box with the results of answer, until ctx ends.
func answerPeers[Ask, Reply core.Message](ctx context.Context, r *Runtime, box mail, answer func(Ask) Reply) {
	for {
		select {
		case e := <-box.arrived:
			r.replyToMail(e, answer(e.Msg.(Ask)))
		case <-ctx.Done():
			return
		}
	}
}

// deliverMail takes an envelope with a request or a reply of the kind of box.
func (r *Runtime) deliverMail(box mail, e *core.Envelope) {
	if !r.isFromMember(e) {
		return
	}
	if e.Reply {
		box.sent.answer(e)
		return
	}
	select {
	case box.arrived <- e:
	default: // the peer's request ends by its timeout
	}
}

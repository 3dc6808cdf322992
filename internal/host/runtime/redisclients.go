package runtime

import (
	"context"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// maxWaitingSubscribers limits the envelopes in SubscriberMail. Each peer sends one update, and answers one, at a time.
const maxWaitingSubscribers = 2 * id.MaxMembers

// RedisPeers returns the other members whose processes may run, in all datacentres. It returns none until the cluster has agreed on
// core.FormatRedisClients.
func (r *Runtime) RedisPeers() (peers []core.RedisPeer) {
	v := r.view.Load()
	if v.Agreed < core.FormatRedisClients {
		return nil
	}
	members := r.status.Load().Members
	for i := range members {
		m := &members[i]
		if p, isPeer := v.Peer(m.ID); isPeer && !m.Stopped && !m.Older {
			peers = append(peers, core.RedisPeer{ID: m.ID, Near: !p.Remote, Responsive: m.Status == core.Alive && !m.Unresponsive})
		}
	}
	return peers
}

// SendSubscribers sends an update to one of the RedisPeers. It does not wait, and reports no failure.
func (r *Runtime) SendSubscribers(peer id.Node, m *core.Subscribers) { r.sendMail(peer, 0, m) }

// AnswerSubscribers answers an update from SubscriberMail. It does not wait, and reports no failure.
func (r *Runtime) AnswerSubscribers(update *core.Envelope, m *core.SubscribersReply) {
	r.replyToMail(update, m)
}

// SubscriberMail returns the envelopes with a core.Subscribers or a core.SubscribersReply that arrive.
func (r *Runtime) SubscriberMail() <-chan *core.Envelope { return r.subscribers }

// deliverSubscribers puts an envelope of a member into SubscriberMail.
func (r *Runtime) deliverSubscribers(e *core.Envelope) {
	isForEarlierProcess := e.Reply && e.Start != r.start
	if isForEarlierProcess || !r.isFromMember(e) {
		return
	}
	select {
	case r.subscribers <- e:
	default: // the update is repeated
	}
}

// AskForClients sends a request to one of the RedisPeers, and waits for its reply. It returns nil if the request could not be sent,
// or when ctx ends.
func (r *Runtime) AskForClients(ctx context.Context, peer id.Node, m *core.ClientsAsk) *core.ClientsReply {
	return askPeer[core.ClientsReply](ctx, r, r.clients, peer, m)
}

// AnswerClientsAsks answers the requests of peers with the results of answer, until ctx ends.
func (r *Runtime) AnswerClientsAsks(ctx context.Context, answer func(*core.ClientsAsk) *core.ClientsReply) {
	answerPeers(ctx, r, r.clients, answer)
}

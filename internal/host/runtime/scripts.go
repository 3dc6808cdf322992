package runtime

import (
	"context"
	"math/rand/v2"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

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
	return askPeer[core.ScriptReply](ctx, r, r.scripts, peer, m)
}

// AnswerScriptAsks answers the requests of peers with the results of answer, until ctx ends.
func (r *Runtime) AnswerScriptAsks(ctx context.Context, answer func(*core.ScriptAsk) *core.ScriptReply) {
	answerPeers(ctx, r, r.scripts, answer)
}

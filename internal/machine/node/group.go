package node

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// SpansShards reports whether an envelope must be split before Route, because it is a group of a node with other shards.
func SpansShards(e *core.Envelope, shards int) bool {
	g, isGroup := e.Msg.(*core.Group)
	return isGroup && slices.ContainsFunc(g.Members, func(m core.GroupMember) bool { return int(m.Partition)%shards != int(e.Partition)%shards })
}

// serveGroup answers the members of a group.
func (s *Shard) serveGroup(now core.Now, e *core.Envelope, g *core.Group, out *core.Out) {
	usual, latest := &core.GroupReply{Answers: make([]core.UsualAnswer, 0, len(g.Members))}, uint64(0)
	one := *e
	for i := range g.Members {
		m := &g.Members[i]
		one.Req, one.Partition = m.Req, m.Partition
		answer, batch := s.serveMember(now, &one, m, g.Writes, out)
		switch {
		case answer != nil:
			s.reply(now, &one, answer, batch, out)
		case g.Writes:
			usual.Answers, latest = append(usual.Answers, core.UsualAnswer{Req: m.Req}), max(latest, batch)
		default:
			usual.Answers = append(usual.Answers, core.UsualAnswer{Req: m.Req, Same: m.Digest})
		}
	}
	if bug.On(bug.GroupAckedEarly) {
		latest = 0
	}
	s.reply(now, e, usual, latest, out)
}

// serveMember returns the answer to a member, or nil for the usual one. A read that must wait for the disk gets its own answer, so
// that it does not delay the others.
func (s *Shard) serveMember(now core.Now, e *core.Envelope, m *core.GroupMember, writes bool, out *core.Out) (answer core.Message, batch uint64) {
	if s.view.ReadLayout().At(m.Key.Position()) != m.Partition {
		return &core.Refused{Why: core.RefusedInvalid}, 0
	}
	if writes {
		answer, batch = s.apply(now, e, new(m.Apply()), out)
		if applied, ok := answer.(*core.Applied); ok && *applied == (core.Applied{}) {
			return nil, batch
		}
		return answer, batch
	}
	read, batch := s.read(now, e, new(m.Read()), out)
	hasRemark := read.Unfilled || read.Comparing || read.Kept
	if read.Same != 0 && !hasRemark && batch == 0 || bug.On(bug.GroupHidesAnswers) {
		return nil, 0
	}
	return new(read), batch
}

package core

import (
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// MaxGroupMembers limits the requests of a Group. More would hardly reduce the cost of each one.
const MaxGroupMembers = 64

// Group is a short form of several Read or several Apply messages to one owner. It needs FormatTransactions.
//
// Each member gets the answer that its own message would get. The usual answers share a GroupReply, and any other one has an
// envelope of its own. So whoever cannot handle a group as a whole may Split it.
type Group struct {
	Writes  bool
	Members []GroupMember
}

// GroupMember is the message of one request.
type GroupMember struct {
	Req       ReqID
	Partition ring.Partition
	Key       Key
	Digest    uint64           // Read.Known, which is not 0, or Apply.Whole
	Set       version.Siblings // of an Apply
	Compare   bool             // of an Apply
}

// Read returns the message of a member that reads.
func (m *GroupMember) Read() Read { return Read{Key: m.Key, Known: m.Digest} }

// Apply returns the message of a member that writes.
func (m *GroupMember) Apply() Apply {
	return Apply{Key: m.Key, Set: m.Set, Whole: m.Digest, Compare: m.Compare}
}

// GroupReply has the members of a Group that get the usual answer: the owner has the same set, or has stored the write.
type GroupReply struct{ Answers []UsualAnswer }

// UsualAnswer stands for a ReadReply that has only Same. If Same is 0, it stands for an empty Applied.
type UsualAnswer struct {
	Req  ReqID
	Same uint64
}

// Message returns the answer in its long form.
func (a UsualAnswer) Message() Message {
	if a.Same != 0 {
		return &ReadReply{Same: a.Same}
	}
	return AppliedWith(false, 0)
}

func (*Group) message()      {}
func (*GroupReply) message() {}

// Split yields an envelope for each member of a Group. For any other message it yields e.
func (e *Envelope) Split(yield func(*Envelope) bool) {
	g, isGroup := e.Msg.(*Group)
	if !isGroup {
		yield(e)
		return
	}
	for i := range g.Members {
		m, one := &g.Members[i], *e
		one.Req, one.Partition = m.Req, m.Partition
		if g.Writes {
			one.Msg = new(m.Apply())
		} else {
			one.Msg = new(m.Read())
		}
		if !yield(&one) {
			return
		}
	}
}

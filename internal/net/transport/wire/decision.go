package wire

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// maxRefusalBytes limits the reason why a node cannot join a cluster.
const maxRefusalBytes = 512

// encodeDecisions returns the encoding of a state, or nothing for the zero one.
func encodeDecisions(s *decision.State) []byte {
	if s.Number == 0 {
		return nil
	}
	return s.AppendBinary(nil)
}

func decisions(b []byte) (decision.State, error) {
	if len(b) == 0 {
		return decision.State{}, nil
	}
	s, err := decision.DecodeState(b)
	if err == nil && s.Number == 0 {
		err = errors.New("the number of the decisions is 0")
	}
	return s, err
}

func encodeBallot(b decision.Ballot) *peerpb.Ballot {
	return &peerpb.Ballot{Round: b.Round, Start: b.Start}
}

func ballot(in *peerpb.Ballot) decision.Ballot {
	return decision.Ballot{Round: in.GetRound(), Start: in.GetStart()}
}

func encodeVote(q *decision.Question) *peerpb.Vote {
	return &peerpb.Vote{Ballot: encodeBallot(q.Ballot), Base: encodeDecisions(&q.Base), Value: encodeDecisions(&q.Value)}
}

func vote(in *peerpb.Vote) (core.Message, error) {
	base, baseErr := decisions(in.Base)
	value, valueErr := decisions(in.Value)
	err := cmp.Or(baseErr, valueErr)
	if err == nil && value.Number != 0 && value.Number != base.Number+1 {
		err = fmt.Errorf("a vote is about decision %d, which does not follow on %d", value.Number, base.Number)
	}
	return &core.Vote{Question: decision.Question{Ballot: ballot(in.Ballot), Base: base, Value: value}}, err
}

func encodeVoted(a *decision.Answer) *peerpb.Voted {
	return &peerpb.Voted{
		Ballot: encodeBallot(a.Ballot), Second: a.Second, Yes: a.Yes, Promised: encodeBallot(a.Promised), Accepted: encodeBallot(a.Accepted),
		Value: encodeDecisions(&a.Value), Decided: encodeDecisions(&a.Decided),
	}
}

func voted(in *peerpb.Voted) (core.Message, error) {
	value, valueErr := decisions(in.Value)
	decided, decidedErr := decisions(in.Decided)
	return &core.Voted{Answer: decision.Answer{
		Ballot: ballot(in.Ballot), Second: in.Second, Yes: in.Yes, Promised: ballot(in.Promised), Accepted: ballot(in.Accepted),
		Value: value, Decided: decided,
	}}, cmp.Or(valueErr, decidedErr)
}

// decisionsOf decodes what a gossip message says about decisions and about forming a cluster.
func decisionsOf(in *peerpb.GossipState, out *core.GossipState) (err error) {
	out.Decided, out.Refusal = in.GetDecided(), in.GetRefusal()
	if out.Decisions, err = decisions(in.GetDecisions()); err != nil {
		return err
	}
	if err := checkText("refusal", out.Refusal, 0, maxRefusalBytes); err != nil {
		return err
	}
	if in.GetExpect() > id.MaxMembers {
		return fmt.Errorf("%d nodes are expected; the limit is %d", in.GetExpect(), id.MaxMembers)
	}
	out.Expect = int(in.GetExpect())
	return nil
}

// decisionsSize returns a bound for the encoded length of decisions.
func decisionsSize(s *decision.State) int {
	const diskBytes = 2 + id.MaxNodeBytes + 10
	if s.Number == 0 {
		return 0
	}
	size := fieldBytes + 2*id.MaxNodeBytes + 16*10 + (len(s.Voters)+2*len(s.Leaving)+len(s.Removed))*diskBytes + 11*len(s.Removed)
	size += len(s.Home) + 3*10 + 11 // with the drain
	size += lineSize(s.Line)
	if s.Database0.IsDecided() {
		size += 3 + varintBytes
	}
	if s.Guard != nil {
		size += 1 + len(s.Guard.Encoded())
	}
	for i := range s.Datacentres {
		size += len(s.Datacentres[i].Name) + 7*10 + len(s.Datacentres[i].Founders)*diskBytes
	}
	for _, r := range s.RemovedDatacentres {
		size += 2 + len(r.ID) + len(r.Name)
	}
	return size
}

// lineSize returns an upper bound of the bytes of an encoded line.
func lineSize(l decision.Line) int {
	if len(l) == 0 {
		return 0
	}
	return fieldBytes + 1 + len(l)*2*varintBytes
}

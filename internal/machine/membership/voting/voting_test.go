package voting_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/gossip"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/voting"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/membertest"
)

func start(t *testing.T, names ...id.Node) (*voting.Voting, membertest.Node) {
	t.Helper()
	n := membertest.Start(t, names...)
	g := gossip.New(time.Second, n.Topology, n.Health, n.Roster, nil, n.Rand, n.Counters) // votes have no disk stamps
	return voting.New(decision.Votes{}, n.Topology, n.Roster, g, n.Rand, n.Counters), n
}

// propose begins a proposal of five replicas, with a deadline of ten seconds.
func propose(v *voting.Voting, out *core.Out) {
	v.Add(core.Now{}, voting.Change{
		Request: &clientop.Request{Deadline: 10 * time.Second},
		Apply: func(s decision.State) (decision.State, []string, string) {
			s.Replicas = 5
			return s, nil, ""
		},
	}, out)
	v.Advance(core.Now{}, new(voting.Wanted), out)
}

func TestOwnVotesCountWhenDurable(t *testing.T) {
	v, n := start(t, "a")
	var out core.Out
	propose(v, &out)
	for round := uint64(1); round <= 2; round++ {
		if v.OwnVotes != round || v.Revision != round || n.Topology.Decisions.Number != 1 {
			t.Fatalf("round %d: %d own votes, revision %d, decision %d", round, v.OwnVotes, v.Revision, n.Topology.Decisions.Number)
		}
		v.OwnVoteDurable(core.Now{}, &out)
	}
	if d := n.Topology.Decisions; d.Number != 2 || d.Replicas != 5 || len(out.Replies) != 1 || out.Replies[0].Result.Code != contract.CodeOK {
		t.Errorf("decided %+v, with the replies %+v", d, out.Replies)
	}
}

func TestSilentVotersAreAskedUntilTheDeadline(t *testing.T) {
	v, _ := start(t, "a", "b", "c")
	var out core.Out
	propose(v, &out)
	v.OwnVoteDurable(core.Now{}, &out)
	for none := new(voting.Wanted); v.Next(none) != core.Never; {
		v.Advance(core.Now{Mono: v.Next(none)}, none, &out)
	}
	if len(out.Sends) != 20 || len(out.Replies) != 1 || !strings.Contains(out.Replies[0].Detail, "these have not: b, c") {
		t.Errorf("%d questions, and the replies %+v", len(out.Sends), out.Replies)
	}
}

func TestAnswerIsHeldUntilTheVoteIsDurable(t *testing.T) {
	v, n := start(t, "a", "b")
	var out core.Out
	q := decision.Question{Ballot: decision.Ballot{Round: 1}, Base: n.Topology.Decisions}
	v.HandleVote(core.Now{}, &core.Envelope{From: "b", Instance: 2}, &q, &out) // another disk
	v.HandleVote(core.Now{}, &core.Envelope{From: "b", Instance: 1}, &q, &out)
	if len(out.Sends) != 0 || len(out.SendsHeld) != 1 || v.Revision != 1 || v.Votes.Promised != q.Ballot {
		t.Errorf("%d answers are sent and %d held, with the votes %+v", len(out.Sends), len(out.SendsHeld), v.Votes)
	}
}

package coordinator

import (
	"fmt"
	"strings"

	"github.com/cockroachdb/datadriven"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// stored returns what a place has of the key.
func (s *scenario) stored(place string) version.Siblings {
	if place == "a" {
		set, _ := s.replica.Read(newKey(s.key), &s.out)
		return set
	}
	return s.places[place]
}

// store merges a set into a place.
func (s *scenario) store(place string, set version.Siblings) {
	if place == "a" {
		s.replica.Apply(newKey(s.key), set, &s.out)
		return
	}
	s.places[place] = merged(s.t, s.places[place], set)
}

// write has another node mint a version, which the client then has seen.
func (s *scenario) write(d *datadriven.TestData) string {
	place, n := word(d, 0), 100+len(s.dots)
	node, set := id.Node(strings.TrimSuffix(place, ".hints")), s.places[place]
	if d.MaybeScanArgs(s.t, "add", &n) {
		set = countAt(s.t, set, node, int64(n))
	} else {
		d.MaybeScanArgs(s.t, "id", &n)
		w := version.Write{ID: version.WriteID{byte(n)}, Tombstone: word(d, 1) == "tombstone"}
		if !w.Tombstone {
			w.Data = []byte(word(d, 1))
		}
		if d.HasArg("ttl") {
			w.Expires = int64(s.othersWall() + s.option(d, "ttl"))
		}
		set, s.dots[w.ID] = set.Put(set.Clock, version.Actor{Node: node, Epoch: version.Epoch{Start: 9, Seq: 1}}, w)
	}
	s.places[place], s.context = set, set.Clock
	return s.show(place)
}

// transfer copies or moves the key from one place to another.
func (s *scenario) transfer(from, to string, move bool) string {
	s.store(to, s.stored(from))
	if move {
		delete(s.places, from)
	}
	return s.show(to)
}

// respond calls a function for each open question of the nodes. It returns a line for each node that has none.
func (s *scenario) respond(nodes []id.Node, respond func(core.Envelope)) string {
	var text strings.Builder
	for _, n := range nodes {
		if len(s.questions[n]) == 0 {
			fmt.Fprintf(&text, "%s was not asked\n", n)
		}
		for _, e := range s.questions[n] {
			respond(e)
		}
		delete(s.questions, n)
	}
	return text.String()
}

// deliver delivers a message of a node, and keeps it for the command duplicate.
func (s *scenario) deliver(from id.Node, delivery func()) {
	s.deliveries[from] = delivery
	delivery()
}

func (s *scenario) reply(question core.Envelope, m core.Message) {
	s.deliver(question.To, func() { s.answer(question, m) })
}

// answerTo has a node do what it is asked, and returns its answer.
func (s *scenario) answerTo(question core.Envelope) core.Message {
	place := string(question.To)
	switch m := question.Msg.(type) {
	case *core.Apply:
		s.store(place, m.Set)
		return &core.Applied{}
	case *core.Hint:
		s.store(place+".hints", m.Set)
		return &core.Hinted{}
	case *core.Read:
		if m.Hints {
			place += ".hints"
		}
		reply := &core.ReadReply{Set: s.stored(place)}
		dot, minted := s.dots[m.Write]
		if _, stands := reply.Set.Find(m.Write); minted && !stands && reply.Set.Clock.Covers(dot) {
			reply.Replaced = new(version.DotClock(dot))
		}
		return reply
	}
	return &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Acknowledged: 2, Required: 2}, Clock: s.peerClock()}
}

package node

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// leaseTime is the least time for which a lease lasts. It ends within twice this time.
	leaseTime = 2 * clientop.WatchInterval
	// maxTopics limits the topics that get leases in that time. Further watchers see changes after clientop.WatchInterval.
	maxTopics = 1 << 16
)

// leases has the nodes that want to know when this shard next writes a key or a collection. A topic is the position of
// either, so a notice can be for something else.
type leases struct {
	newer, older map[ring.Position][]id.Node // never iterated
	since        time.Duration               // Mono at which newer has begun
	checked      int                         // writes of the current batch
}

// expire removes old leases.
func (l *leases) expire(now core.Now) {
	if age := now.Mono - l.since; age >= 2*leaseTime {
		l.newer, l.older, l.since = nil, nil, now.Mono
	} else if age >= leaseTime {
		l.newer, l.older, l.since = nil, l.newer, now.Mono
	}
}

func (l *leases) add(now core.Now, topic ring.Position, n id.Node) {
	if l.expire(now); l.newer == nil {
		l.newer = make(map[ring.Position][]id.Node)
	}
	if nodes := l.newer[topic]; len(l.newer) < maxTopics && !slices.Contains(nodes, n) {
		l.newer[topic] = append(nodes, n)
	}
}

// take ends the leases of a topic, and returns their nodes.
func (l *leases) take(topic ring.Position) []id.Node {
	nodes := slices.Concat(l.newer[topic], l.older[topic])
	delete(l.newer, topic)
	delete(l.older, topic)
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// notify ends the leases on what the latest step has written. The notice does not wait for the disk, because the read that
// follows it does.
func (s *Shard) notify(now core.Now, out *core.Out) {
	l := &s.leases
	writes := out.Writes[min(l.checked, len(out.Writes)):]
	if l.checked = len(out.Writes); len(l.newer)+len(l.older) == 0 {
		return
	}
	l.expire(now)
	for i := range writes {
		key := writes[i].Key
		if !kvstore.IsDataKey(key) && !kvstore.IsGuardedKey(key) {
			continue
		}
		s.notifyOf(now, kvstore.DataPosition(key), out)
		if kvstore.IsDataKey(key) && kvstore.IsRowRecord(key) {
			s.notifyOfRow(now, kvstore.KeyAt(key), out)
		}
	}
}

// notifyOfRow ends the leases on the collection of a row, and on the prefixes of its sort key.
func (s *Shard) notifyOfRow(now core.Now, row kvstore.Key, out *core.Out) {
	c := row.Collection()
	s.notifyOf(now, c.Position(), out)
	for _, prefix := range s.replica.WatchedPrefixes(row) {
		s.notifyOf(now, c.PrefixTopic(prefix), out)
	}
}

func (s *Shard) notifyOf(now core.Now, topic ring.Position, out *core.Out) {
	for _, n := range s.leases.take(topic) {
		s.tell(now, n, topic, &core.Changed{Topic: topic}, out)
	}
}

// lease asks the owners of a key for notices. The answer does not wait for them, because a read follows on the same connections.
func (s *Shard) lease(now core.Now, r *clientop.Request, out *core.Out) {
	code := contract.CodeNotReady
	if l := s.view.ReadLayout(); l != nil {
		code = contract.CodeOK
		topic := r.Key.Position()
		for _, n := range l.Owners(l.At(topic)) {
			s.tell(now, n, topic, &core.Lease{Topic: topic}, out)
		}
	}
	out.Replies = append(out.Replies, clientop.Reply{Request: r, Result: clientop.Result{Code: code}})
}

// tell sends a Lease or a Changed to a node, which may be this one, unless it is dead.
func (s *Shard) tell(now core.Now, n id.Node, topic ring.Position, m core.Message, out *core.Out) {
	v := s.view
	e := core.Envelope{
		From: v.Self, To: n, Cluster: v.Cluster, Req: core.NewReqID(s.load.shard, core.MachineLease, 0, 0), Start: s.start,
		Partition: v.ReadLayout().At(topic), Stamp: v.Stamp(), Deadline: now.Mono + clientop.WatchInterval, Msg: m,
	}
	if p, known := v.Peer(n); n == v.Self {
		s.hear(now, &e, out)
	} else if known && p.Status != core.Dead && p.Circuit.State == core.CircuitClosed {
		out.Sends = append(out.Sends, e)
	}
}

// hear handles what tell has sent.
func (s *Shard) hear(now core.Now, e *core.Envelope, out *core.Out) {
	switch m := e.Msg.(type) {
	case *core.Lease:
		if s.view.ReadLayout() != nil {
			s.leases.add(now, m.Topic, e.From)
		}
	case *core.Changed:
		out.Changed = append(out.Changed, m.Topic)
	}
}

// follow answers the watcher of another node, when the answer is durable.
func (s *Shard) follow(now core.Now, e *core.Envelope, m *core.Follow, out *core.Out) {
	if !s.hasCollection(e.Partition, m.Collection) {
		s.reply(now, e, &core.Refused{Why: core.RefusedInvalid}, 0, out)
	} else if answer, batch := s.answerWatcher(now, e.From, m, out); answer != nil {
		s.reply(now, e, answer, batch, out)
	} else {
		s.reply(now, e, &core.Refused{Why: core.RefusedNoRows}, 0, out)
	}
}

// hasCollection reports whether a collection belongs to a partition of this cluster.
func (s *Shard) hasCollection(p ring.Partition, c kvstore.Collection) bool {
	l := s.view.ReadLayout()
	return c.Partitions() == l.Partitions() && l.At(c.Position()) == p
}

// answerWatcher returns the answer for the watcher of a node, and gives that node a lease. It returns nil if this node cannot
// be the source.
func (s *Shard) answerWatcher(now core.Now, n id.Node, m *core.Follow, out *core.Out) (answer *core.Followed, batch uint64) {
	v, topic := s.view, m.Collection.Position()
	owners := v.ReadLayout().Owners(v.ReadLayout().At(topic))
	if !slices.Contains(owners, v.Self) {
		return nil, 0
	}
	if answer, batch = s.replica.Follow(now, m, out); answer == nil || m.Compares() {
		return answer, batch
	}
	for _, owner := range owners {
		if p, _ := v.Peer(owner); owner == v.Self || p.Status != core.Dead && p.Circuit.State == core.CircuitClosed {
			answer.Owners++
		}
	}
	if m.ByPrefix && s.replica.KnowsPrefix(m) {
		topic = m.Collection.PrefixTopic(m.Prefix)
	}
	s.leases.add(now, topic, n)
	return answer, batch
}

package sim

import (
	"reflect"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Client stands for a client where a Message names a node.
const Client = -1

// Message is a message between two nodes, or between a client and a node.
type Message struct {
	From, To int
	Name     string         // of its type, or of a client's operation
	Envelope *core.Envelope // nil if a client sends or gets it; valid only during the call of watch
	Takes    time.Duration
	Cut      bool // it is sent into a link that is cut
}

// showEnvelope passes a message between nodes to the watcher, if there is one.
func (w *world) showEnvelope(e *core.Envelope, to int, takes time.Duration, cut bool) {
	if w.watch != nil {
		w.watch(Message{From: peerIndex(e.From), To: to, Name: reflect.TypeOf(e.Msg).Elem().Name(), Envelope: e, Takes: takes, Cut: cut})
	}
}

// showRequest passes the request of a client, or the answer to it, to the watcher, if there is one.
func (w *world) showRequest(a *attempt, takes time.Duration, answer bool) {
	switch {
	case w.watch == nil:
	case answer:
		w.watch(Message{From: a.node.index, To: Client, Name: "answer", Takes: takes})
	default:
		w.watch(Message{From: Client, To: a.node.index, Name: a.operation.op.String(), Takes: takes})
	}
}

// NodeState describes a node of a Cluster.
type NodeState struct {
	ID          id.Node
	Up, Paused  bool
	View        *core.View // nil: the node does not serve
	Skew        time.Duration
	SlowDisk    time.Duration
	HasSnapshot bool
	Keys, Hints int   // records on its disk; markers count as hints
	Cut         []int // the nodes to which its links are cut
}

// Nodes describes all nodes.
func (c *Cluster) Nodes() (all []NodeState) {
	w := c.w
	for _, p := range w.nodes {
		s := NodeState{
			ID: p.id, Up: p.up, Paused: p.up && w.now < p.stalledUntil, View: p.view, Skew: p.skew, SlowDisk: p.slowDisk,
			HasSnapshot: c.snapshots[p.index] != nil, Keys: len(w.dataRows(p)), Hints: len(w.hintRows(p)),
		}
		for other, cut := range w.net.cut[p.index] {
			if cut {
				s.Cut = append(s.Cut, other)
			}
		}
		all = append(all, s)
	}
	return all
}

// Phi returns the phi that each other node computes for a node. It leaves out those that do not serve or are paused.
func (c *Cluster) Phi(node int) (all []float64) {
	w := c.w
	for _, p := range w.nodes {
		if !p.up || p.view == nil || w.now < p.stalledUntil {
			continue
		}
		if phi, known := p.ctl.control.Phi(w.mono(p), w.nodes[node].id); known {
			all = append(all, phi)
		}
	}
	return all
}

// Duplicates returns the delay that SetDuplicates has set.
func (c *Cluster) Duplicates() time.Duration { return c.w.net.duplicateDelay }

// Layout returns the newest layout.
func (c *Cluster) Layout() *ring.Layout {
	live := c.w.datacentres[0].layouts
	return live[len(live)-1]
}

// Keys returns the keys that clients have used, the oldest first.
func (c *Cluster) Keys() (names []string) {
	for _, k := range c.w.history.keys {
		names = append(names, string(k.key))
	}
	return names
}

// KeyState describes a key of a Cluster.
type KeyState struct {
	Copies []Copy          // by node
	Actors []version.Actor // in the order of their first versions
	// Promised has the values that were acknowledged or read, and that no write has replaced.
	Promised []Promise
}

// Copy is what a node stores of a key.
type Copy struct {
	Replica           version.Siblings
	Durable           version.Siblings // the replica that a power cut would leave
	Hint, DurableHint version.Siblings
	HintFor           []clientop.HintOwner
}

// Promise is a value that must not get lost.
type Promise struct {
	Value string
	Disks int // that durably have it, in a replica or a hint
}

// Key describes a key. Its copies are empty if no client has used it.
func (c *Cluster) Key(name string) KeyState {
	s := KeyState{Copies: make([]Copy, len(c.w.nodes))}
	k := c.w.history.byKey[name]
	if k == nil {
		return s
	}
	for i, p := range c.w.nodes {
		hint := p.hints.current[k.index]
		s.Copies[i] = Copy{
			Replica: p.latest[k.index], Durable: p.durable[k.index],
			Hint: hint.set, DurableHint: p.hints.durable[k.index], HintFor: hint.owners,
		}
	}
	for i := range k.mints {
		if a := k.mints[i].dot.Actor; !slices.Contains(s.Actors, a) {
			s.Actors = append(s.Actors, a)
		}
	}
	s.Promised = c.w.promised(k)
	return s
}

// promised returns the values of a key that must not get lost.
func (w *world) promised(k *keyHistory) (all []Promise) {
	must := k.observed.Clone()
	for n := range k.acked {
		must.AddAll(k.acked[n])
	}
	stored := must.Clone()
	for _, p := range w.nodes {
		for _, v := range slices.Concat(p.durable[k.index].Versions, p.hints.durable[k.index].Versions) {
			if i, ok := k.At(v.Dot); ok {
				stored.Add(i)
			}
		}
	}
	must.Minus(k.ReplacedBy(stored)).Minus(k.removed).Each(func(i int) {
		m := &k.mints[i]
		if m.tombstone {
			return
		}
		promise := Promise{Value: string(m.write.value)}
		for _, p := range w.nodes {
			if hasDot(p.durable[k.index], m.dot) || hasDot(p.hints.durable[k.index], m.dot) {
				promise.Disks++
			}
		}
		all = append(all, promise)
	})
	return all
}

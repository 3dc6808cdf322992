package lab

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// View is what the page shows at one moment. web/lab/protocol.ts has the same types.
type View struct {
	Seconds     float64 `json:"seconds"`
	Fingerprint string  `json:"fingerprint"` // equal in equal runs
	AtStart     bool    `json:"atStart"`
	AtEnd       bool    `json:"atEnd"` // of the script
	Over        bool    `json:"over"`  // the time is used up

	Nodes      []Node    `json:"nodes,omitempty"`
	Partitions []id.Node `json:"partitions,omitempty"` // the first owner of each
	Messages   []Message `json:"messages,omitempty"`
	Arrived    *Message  `json:"arrived,omitempty"` // at this very moment
	Duplicates bool      `json:"duplicates"`
	Load       Load      `json:"load"`
	Keys       []string  `json:"keys,omitempty"`
	Key        Key       `json:"key"`

	Actions []Action `json:"actions,omitempty"`
	Done    int      `json:"done"` // number of actions that were executed
	// LastWait is what is left of the wait after the last action; empty if the script ends without one, or it has passed.
	LastWait string `json:"lastWait,omitempty"`

	Off           []bug.Bug `json:"off,omitempty"`
	EverOff       []bug.Bug `json:"everOff,omitempty"`
	Findings      []Finding `json:"findings,omitempty"`
	Checked       bool      `json:"checked"`       // the latest action was a check
	LostWithDisks bool      `json:"lostWithDisks"` // a write with W=1 was lost with its only disk, which breaks no promise
}

// Node is the state of a node.
type Node struct {
	ID          id.Node   `json:"id"`
	State       string    `json:"state"` // "off", "paused", "starting" or "serving"
	Clock       string    `json:"clock,omitempty"`
	SlowDisk    string    `json:"slowDisk,omitempty"`
	HasSnapshot bool      `json:"hasSnapshot"`
	Keys        int       `json:"keys"`
	Hints       int       `json:"hints"`
	Cut         []string  `json:"cut,omitempty"`
	SuspectedBy []id.Node `json:"suspectedBy,omitempty"`
	DeadFor     []id.Node `json:"deadFor,omitempty"`
	Phi         []float64 `json:"phi,omitempty"` // what each running peer computes for it; only with Session.Routine
}

// Message is a message under way.
type Message struct {
	From     string  `json:"from"`
	To       string  `json:"to"`
	Name     string  `json:"name"`
	Kind     string  `json:"kind"`
	Progress float64 `json:"progress"` // from 0 to 1
	Lost     bool    `json:"lost"`     // its link is cut, or its receiver is off
}

// Key is a key with all its copies.
type Key struct {
	Name      string         `json:"name"`
	Partition ring.Partition `json:"partition"`
	Copies    []Copy         `json:"copies"` // in the order of the preference list
	Promised  []Promise      `json:"promised,omitempty"`
}

// Copy is what a node stores of a key.
type Copy struct {
	Node      id.Node   `json:"node"`
	Owner     bool      `json:"owner"`
	Clock     string    `json:"clock,omitempty"`
	Versions  []Version `json:"versions,omitempty"`
	Hinted    []Version `json:"hinted,omitempty"`
	HintFor   []id.Node `json:"hintFor,omitempty"`
	MarkerFor []id.Node `json:"markerFor,omitempty"`
}

// Version is a value or a tombstone.
type Version struct {
	Dot       string `json:"dot"`
	Value     string `json:"value"`
	Tombstone bool   `json:"tombstone"`
	Unsynced  bool   `json:"unsynced"`
}

// Promise is a value that was acknowledged or read, and that nobody has replaced.
type Promise struct {
	Value string `json:"value"`
	Disks int    `json:"disks"`
}

// Action is an action of the script.
type Action struct {
	Wait     string `json:"wait,omitempty"` // before it, if that is long
	Sentence string `json:"sentence"`
	Result   Result `json:"result"`
}

// Result is what has come of an action so far.
type Result struct {
	Text    string `json:"text"`
	Level   Level  `json:"level"`
	refused bool
}

// Level says how good a result is.
type Level string

// The levels.
const (
	Good Level = "good"
	Warn Level = "warn"
	Bad  Level = "bad"
)

// View describes the present moment with a key, or with that of the latest request if key is empty.
func (s *Session) View(key string) *View {
	w, c := s.world, s.world.cluster
	nodes := c.Nodes()
	v := &View{
		Seconds: c.Now().Seconds(), Fingerprint: fmt.Sprintf("%016x", w.fingerprint),
		AtStart: w.at == position{}, AtEnd: w.at == s.script.end(), Over: w.isOver(),
		Duplicates: c.Duplicates() > 0, Load: w.load.Load, Keys: c.Keys(), Key: w.describeKey(cmp.Or(key, w.key, "cart")),
		Actions: w.describeActions(), Done: w.at.done, LastWait: s.describeLastWait(), Off: w.off, EverOff: w.everOff,
		Findings: w.findings(), Checked: w.checkedAt > 0 && w.checkedAt == w.at.done, LostWithDisks: c.LostWithDisks(),
	}
	for i := range nodes {
		node := describeNode(&nodes[i], nodes)
		if s.Routine {
			node.Phi = c.Phi(i)
		}
		v.Nodes = append(v.Nodes, node)
	}
	for p := range ring.Partition(c.Layout().Partitions()) {
		v.Partitions = append(v.Partitions, c.Layout().Owners(p)[0])
	}
	for _, f := range w.flights {
		if s.Routine || !f.routine {
			v.Messages = append(v.Messages, w.describeMessage(f, nodes))
		}
	}
	if f := w.latest; f != nil && f.sent+f.takes == c.Now() {
		v.Arrived = new(w.describeMessage(f, nodes))
	}
	return v
}

func (s *Session) describeLastWait() string {
	left := s.script.tail
	if at := s.world.at; at.done == len(s.script.actions) {
		left -= at.since
	}
	if left <= 0 {
		return ""
	}
	return formatDuration(max(time.Millisecond, left.Round(time.Millisecond)))
}

func describeNode(n *sim.NodeState, all []sim.NodeState) Node {
	out := Node{ID: n.ID, State: "serving", HasSnapshot: n.HasSnapshot, Keys: n.Keys, Hints: n.Hints}
	switch {
	case !n.Up:
		out.State = "off"
	case n.Paused:
		out.State = "paused"
	case n.View == nil:
		out.State = "starting"
	}
	if n.Skew != 0 {
		out.Clock = formatDuration(n.Skew)
	}
	if n.SlowDisk != 0 {
		out.SlowDisk = formatDuration(n.SlowDisk)
	}
	for _, other := range n.Cut {
		out.Cut = append(out.Cut, nodeName(other))
	}
	for _, other := range all {
		if other.View == nil {
			continue
		}
		switch peer, _ := other.View.Peer(n.ID); peer.Status {
		case core.Suspected:
			out.SuspectedBy = append(out.SuspectedBy, other.ID)
		case core.Dead:
			out.DeadFor = append(out.DeadFor, other.ID)
		default:
		}
	}
	return out
}

func (w *world) describeMessage(f *flight, nodes []sim.NodeState) Message {
	return Message{
		From: nodeName(f.from), To: nodeName(f.to), Name: f.name, Kind: f.kind,
		Progress: float64(w.cluster.Now()-f.sent) / float64(max(1, f.takes)),
		Lost:     f.cut || f.to != sim.Client && (!nodes[f.to].Up || slices.Contains(nodes[f.to].Cut, f.from)),
	}
}

func (w *world) describeActions() (all []Action) {
	for i := range w.script.actions {
		a := &w.script.actions[i]
		out := Action{Sentence: a.sentence}
		if a.after > longestWait {
			out.Wait = formatDuration(a.after.Round(time.Second))
		}
		if i < len(w.results) {
			out.Result = w.results[i]
		}
		all = append(all, out)
	}
	return all
}

func (w *world) describeKey(name string) Key {
	layout, state := w.cluster.Layout(), w.cluster.Key(name)
	k := Key{Name: name, Partition: layout.Partition([]byte(name))}
	for _, node := range layout.AppendPreference(nil, k.Partition, sim.MaxNodes) {
		stored := &state.Copies[node[1]-'1']
		c := Copy{
			Node: node, Owner: layout.Owns(node, k.Partition), Clock: describeClock(stored.Replica.Clock, state.Actors),
			Versions: describeVersions(stored.Replica, stored.Durable, state.Actors),
			Hinted:   describeVersions(stored.Hint, stored.DurableHint, state.Actors),
		}
		for _, owner := range stored.HintFor {
			if owner.Data {
				c.HintFor = append(c.HintFor, owner.Node)
			} else {
				c.MarkerFor = append(c.MarkerFor, owner.Node)
			}
		}
		k.Copies = append(k.Copies, c)
	}
	for _, p := range state.Promised {
		k.Promised = append(k.Promised, Promise(p))
	}
	return k
}

func describeVersions(set, durable version.Siblings, actors []version.Actor) (all []Version) {
	for _, v := range set.Versions {
		all = append(all, Version{
			Dot: describeDot(v.Dot, actors), Value: string(v.Data), Tombstone: v.Tombstone, Unsynced: !durable.Clock.Covers(v.Dot),
		})
	}
	return all
}

// describeClock lists the highest counter of each actor, and after a plus sign each single dot above it.
func describeClock(c version.Clock, actors []version.Actor) string {
	var entries []string
	for _, d := range c.Vector() {
		entries = append(entries, describeDot(d, actors))
	}
	for _, d := range c.Dots() {
		entries = append(entries, "+"+describeDot(d, actors))
	}
	return strings.Join(entries, " ")
}

// describeDot returns a short name such as "n1:3". Each later epoch of a node gets one more prime: "n1′:1".
func describeDot(d version.Dot, actors []version.Actor) string {
	earlier := 0
	for _, a := range actors {
		if a == d.Actor {
			break
		}
		if a.Node == d.Actor.Node {
			earlier++
		}
	}
	return fmt.Sprintf("%s%s:%d", d.Actor.Node, strings.Repeat("′", earlier), d.Counter)
}

package topology

import (
	"maps"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Diverges reports whether a decision of a datacentre is on another line than the decisions that this node knows.
func (t *Topology) Diverges(datacentreID string, number uint64, line decision.Line) bool {
	// An operator may have accepted the loss of all voters while the real cluster was only cut off. If a node of one line
	// took the higher numbers of the other, it would follow owners that have never copied its keys, and drop its guarded
	// keys.
	_, known := t.State(datacentreID)
	return known.Diverges(number, line)
}

// IsOfOtherLine reports whether the sender of a message follows another line in any datacentre. The other datacentres count,
// because the sender would pass on their members, layouts and guards.
func (t *Topology) IsOfOtherLine(sender *core.Member, state *core.GossipState) bool {
	if t.Diverges(sender.HomeID, state.Decided, state.Line) {
		return true
	}
	return slices.ContainsFunc(state.Datacentres, func(v core.DatacentreVersion) bool { return t.Diverges(v.ID, v.Decided, v.Line) })
}

// NoteOtherLine notes that a node follows another line, so that the shards refuse its disk and the status names it.
func (t *Topology) NoteOtherLine(d decision.Disk) {
	if t.otherLine[d.Node] != d.Instance && len(t.otherLine) < id.MaxMembers {
		t.otherLine[d.Node] = d.Instance
		t.Revision.OtherLine++
	}
}

// NoteSameLine notes that a node follows the line of this node.
func (t *Topology) NoteSameLine(d decision.Disk) {
	// A disk never returns from another line. A message that says so was sent before the fork.
	if instance, found := t.otherLine[d.Node]; found && instance != d.Instance {
		delete(t.otherLine, d.Node)
		t.Revision.OtherLine++
	}
}

// OtherLine returns the nodes that follow another line, sorted.
func (t *Topology) OtherLine() []id.Node {
	if len(t.otherLine) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(t.otherLine))
}

// NoteExpelled notes that a member of another line has removed this node.
func (t *Topology) NoteExpelled(by id.Node) { t.ExpelledBy = by }

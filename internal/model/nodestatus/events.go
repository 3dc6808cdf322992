package nodestatus

import (
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Event is a change in the cluster that a node has noticed.
type Event struct {
	Time    time.Time `json:"time"`             // when the node noticed it
	Kind    string    `json:"kind"`             // member, layout or refill
	Node    string    `json:"node,omitempty"`   // the member that it is about; absent for a layout
	Text    string    `json:"text"`             // follows the name of the member, if there is one
	Warning bool      `json:"warning,omitzero"` // something has failed
}

// The kinds of events.
const (
	memberEvent = "member"
	layoutEvent = "layout"
	refillEvent = "refill"
)

// EventsBetween returns what has happened between two statuses of a node, with the time now. before is empty at the start
// of the node.
func EventsBetween(before, after *telemetry.ClusterStatus, now time.Time) []Event {
	var events []Event
	if before.Self == "" {
		events = append(events, Event{Kind: memberEvent, Node: string(after.Self), Text: "has started"})
	}
	for i := range after.Members {
		m := &after.Members[i]
		events = append(append(events, memberEvents(before, after, m)...), refillEvents(before.Member(m.ID), m)...)
	}
	for i := range before.Members {
		if n := before.Members[i].ID; after.Member(n) == nil {
			events = append(events, Event{Kind: memberEvent, Node: string(n), Text: "is no longer a member"})
		}
	}
	if l := after.Layouts.Newest(); l != nil && (l.Name() != before.Layouts.Stamp().Layout || after.ShownPhase() != before.ShownPhase()) {
		events = append(events, Event{Kind: layoutEvent, Text: describeLayout(after)})
	}
	for i := range events {
		events[i].Time = now
	}
	return events
}

// memberEvents returns the changes of the process, the health and the state of m, which is a member in after.
func memberEvents(before, after *telemetry.ClusterStatus, m *telemetry.MemberStatus) (events []Event) {
	add := func(text string, warning bool) {
		events = append(events, Event{Kind: memberEvent, Node: string(m.ID), Text: text, Warning: warning})
	}
	old := before.Member(m.ID)
	if old == nil {
		if before.HasStarted() { // until then, the node learns of members that were there before it
			add("is a new member", false)
		}
		return events
	}
	switch {
	case m.Instance != old.Instance:
		add("has started with an empty disk", false)
	case m.Start != old.Start:
		add("has restarted", false)
	case m.DiskHangs && !old.DiskHangs:
		add("has a hung disk", true)
	case m.Status == old.Status:
	case m.Status == core.Dead && m.Stopped:
		add("has stopped", true)
	default:
		add("is "+m.Status.String(), m.Status != core.Alive)
	}
	switch state := stateOf(after, &m.Member); state {
	case stateOf(before, &old.Member):
	case core.Left.String():
		add("has left", false)
	default:
		add("is "+state, false)
	}
	return events
}

// refillEvents returns the beginning and the end of a member's refill. A short refill has both between two statuses. old is
// nil if the member was not known.
func refillEvents(old, m *telemetry.MemberStatus) (events []Event) {
	add := func(text string, warning bool) {
		events = append(events, Event{Kind: refillEvent, Node: string(m.ID), Text: text, Warning: warning})
	}
	var was core.Fill // its numbers count since the start of the process
	switch {
	case old == nil && !m.Fill.IsFilling():
		return nil // an earlier refill may have ended long ago
	case old != nil && old.Start == m.Start:
		was = old.Fill
	}
	begun := !was.IsFilling() && m.Fill.Partitions > was.Partitions
	if begun {
		add("is refilling its disk with "+plural(int(m.Fill.Partitions), "partition"), false)
	}
	if was.Incomplete == 0 && m.Fill.Incomplete > 0 {
		add("has copied partitions from too few filled owners; data may be lost", true)
	}
	if (begun || was.IsFilling()) && !m.Fill.IsFilling() {
		add("has refilled its disk", false)
	}
	return events
}

// describeLayout says in which phase the newest layout is.
func describeLayout(st *telemetry.ClusterStatus) string {
	l, phase := st.Layouts.Newest(), st.ShownPhase()
	detail := fmt.Sprintf("%s, %s of each key", plural(len(l.Members()), "node"), plural(l.OwnerCount(), "replica"))
	switch {
	case phase != st.Layouts.Phase:
		detail = "guarded keys are moving to new owners or disks"
	case phase == core.PhaseMoved:
		detail = "the new owners answer reads"
	}
	return fmt.Sprintf("layout %d, %s: %s", l.Name().Number, phase, detail)
}

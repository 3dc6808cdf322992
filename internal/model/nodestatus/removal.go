package nodestatus

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// PausedForLayout is the value of Forgetting.Paused during a layout change.
const PausedForLayout = "layout"

const (
	// longOverdue is the delay from which an operator must act, as in the alert DynamoRemovalOverdue.
	longOverdue = time.Hour

	removalSubject = "the removal of deleted and expired keys is "
	overduePrefix  = removalSubject + "overdue by "
	blockedPrefix  = "tombstones are not removed: "
)

// Overdue is the oldest deleted or expired key that a healthy cluster would already have removed.
type Overdue struct {
	Since time.Time `json:"since"` // when it should have been removed
	Node  string    `json:"node"`  // a node that stores it
	// WaitsFor is the member that delays the removal, because it is down, refuses or keeps restarting. It is absent if no
	// member is the cause.
	WaitsFor string `json:"waits_for,omitempty"`
}

// IsOlder reports whether o has waited for longer than other. The zero value has not waited.
func (o Overdue) IsOlder(other Overdue) bool {
	return !o.Since.IsZero() && (other.Since.IsZero() || o.Since.Before(other.Since))
}

func removalOf(st *telemetry.ClusterStatus, at *time.Location) Forgetting {
	f := &st.Removal
	out := Forgetting{Reaped: f.Keys, Pruned: f.ClockEntries, Waiting: f.Waiting, Cancelled: f.Cancelled}
	if f.Blocker != "" {
		out.BlockedBy = Blocker{ID: string(f.Blocker), Since: time.Unix(0, int64(f.BlockedSince)).In(at)}
	}
	if f.OverdueSince != 0 {
		out.Overdue = Overdue{Since: time.Unix(0, int64(f.OverdueSince)).In(at), Node: string(st.Self), WaitsFor: string(f.OverdueFor)}
	}
	if f.Pause == core.PausedForLayout {
		out.Paused = PausedForLayout
	}
	return out
}

// IsAboutRemoval reports whether the note says that the removal of keys is overdue or blocked.
func (n Note) IsAboutRemoval() bool {
	return strings.HasPrefix(n.Text, removalSubject) || strings.HasPrefix(n.Text, blockedPrefix)
}

// addRemoval adds at most one note about the removal of keys. Every layout change pauses it, so that alone gets no note.
func (n *noteList) addRemoval(st *Status, now time.Time) {
	switch f := &st.Forgetting; {
	case !f.Overdue.Since.IsZero():
		waited := max(now.Sub(f.Overdue.Since), time.Minute).Truncate(time.Minute) // now may come from another clock
		text := fmt.Sprintf("%s%s on %s: %s", overduePrefix, strings.TrimSuffix(waited.String(), "0s"), f.Overdue.Node, st.whyOverdue())
		*n = append(*n, Note{Text: text, Urgent: waited >= longOverdue})
	default:
		n.when(f.BlockedBy.ID != "", blockedPrefix+"since %s node %s has not confirmed them", f.BlockedBy.Since.Format(time.RFC3339), f.BlockedBy.ID)
	}
}

// whyOverdue says what the oldest overdue key waits for, and what to do. A dead member has a note of its own with advice.
func (st *Status) whyOverdue() string {
	paused, peer := st.Forgetting.Paused, st.Forgetting.Overdue.WaitsFor
	dead := slices.ContainsFunc(st.Members, func(m Member) bool { return m.ID == peer && m.Status == "dead" })
	switch {
	case paused == PausedForLayout:
		return "it is paused until the layout change ends; 'dynamo layout' says what the change waits for"
	case dead:
		return "it is waiting for " + peer + ", which is dead"
	case peer != "":
		return "it is waiting for " + peer + ", which must answer for 7 minutes without a restart; check its log and its network"
	}
	return "no member blocks it; if the delay grows, check for overloaded nodes and undelivered hints"
}

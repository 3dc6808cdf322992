package coordinator

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// maxDiffersBytes limits the sort keys that a cursor has for one standby, because cursors travel in URLs. The longest key fits.
	maxDiffersBytes = 640

	// compareSoon is the number of seconds between comparisons while a standby differs or is missing. compareAgain is the same for
	// exact standbys, whose floors would otherwise pass the cursor.
	compareSoon, compareAgain = 1, 60
	// compareDelay is for how many seconds a comparison waits for a step without events, which it would delay.
	compareDelay = int64(clientop.WatchInterval/time.Second) + 1
)

// nextCursor computes the cursor after one step of a watch.
type nextCursor struct {
	watch  *clientop.Watch
	before clientop.Cursor
	answer *core.Followed // of the source
	others int            // the number of owners beside the source

	source clientop.Source
	// standbys may have more differences than fit, until finish.
	standbys []clientop.Source
	interim  clientop.Cursor // as in clientop.Events

	compared   bool // this step has compared the standbys
	unfinished bool // a comparison has made progress, and has more to do
}

// sourceIn returns the entry of an owner, or nil.
func sourceIn(all []clientop.Source, n id.Node) *clientop.Source {
	if i := slices.IndexFunc(all, func(s clientop.Source) bool { return s.Node == n }); i >= 0 {
		return &all[i]
	}
	return nil
}

// readySource returns the entry of an owner at which a cursor can continue, or nil.
func readySource(c *clientop.Cursor, n id.Node) *clientop.Source {
	s := sourceIn(c.Sources, n)
	if s == nil {
		return nil
	}
	if !s.IsReady() {
		// The standby lags or is only partly compared, so the cursor does not name all rows that differ there. A watcher
		// that continued would keep rows that only its earlier source had.
		return nil
	}
	return s
}

func countSources(all []clientop.Source, is func(*clientop.Source) bool) (n int) {
	for i := range all {
		if is(&all[i]) {
			n++
		}
	}
	return n
}

// overflows reports whether a standby has more differences than a cursor can name.
func overflows(s *clientop.Source) bool {
	size := 0
	for _, key := range s.Differs {
		size += 1 + len(key)
	}
	return size > maxDiffersBytes
}

// union returns the sort keys of some lists, in order.
func union(lists ...[]string) []string {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}

// resumed returns the cursor for a watcher that may have got rows after c. Any source may have sent it an older state of a row that
// differs there, so each source must send these rows again.
func resumed(c clientop.Cursor) clientop.Cursor {
	var differs []string
	for i := range c.Sources {
		if s := &c.Sources[i]; s.IsReady() {
			differs = union(differs, s.Differs)
		}
	}
	c.Sources = slices.Clone(c.Sources)
	for i := range c.Sources {
		if s := &c.Sources[i]; s.IsReady() {
			s.Differs = differs
		}
	}
	return c
}

// newNextCursor applies the answer of a source to a cursor. A list has no standbys.
func newNextCursor(w *clientop.Watch, before clientop.Cursor, source id.Node, m *core.Followed, owners []id.Node) *nextCursor {
	c := &nextCursor{watch: w, before: before, answer: m, others: len(owners) - 1, source: clientop.Source{Node: source, Arrival: m.Through}}
	old := sourceIn(before.Sources, source)
	if m.Listing || old == nil {
		c.before = clientop.Cursor{}
		return c
	}
	var sent []string
	for _, it := range m.Items {
		sent = append(sent, string(it.Key.SortKey()))
	}
	c.source.Differs = old.Differs[min(len(sent), len(old.Differs)):]
	if old.Reached > m.Through.Number {
		c.source.Reached = old.Reached
	}
	moved := source != before.Sources[0].Node
	for _, s := range before.Sources {
		if !s.Lags {
			// The standby may never get these rows. If it takes over, it must send its own state of them, or the watcher
			// would keep rows that were lost with the source.
			s.Differs = union(s.Differs, sent)
		}
		// Since is a number of the earlier source. Rows that are sent because they differ have no new numbers.
		untraceable := s.Lags && moved || overflows(&s) && len(old.Differs) > 0
		isOtherOwner := s.Node != source && slices.Contains(owners, s.Node)
		if isOtherOwner && !untraceable {
			c.standbys = append(c.standbys, s)
		}
	}
	if len(sent) > 0 && c.changesStandby() {
		// A cursor must name the rows before the watcher gets them. If the connection broke between the rows and the next
		// cursor, the watcher could resume at another owner, which would never correct them. In the interim cursor the
		// source stays where it was, so it sends all rows again.
		c.interim = clientop.Cursor{Sources: c.sourcesAfter(*old), CompareAt: before.CompareAt}
	}
	return c
}

// changesStandby reports whether the rows of the answer make the cursor before the step wrong about a standby. If they do not, there
// is no interim cursor, so a watcher that leaves at each cursor makes progress too.
func (c *nextCursor) changesStandby() bool {
	return slices.ContainsFunc(c.before.Sources, func(before clientop.Source) bool {
		after := sourceIn(c.standbys, before.Node)
		return before.Node != c.source.Node && !before.Lags && (after == nil || len(after.Differs) > len(before.Differs))
	})
}

// sourcesAfter returns the sources of a cursor that follows one of them. A standby with too many differences lags.
func (c *nextCursor) sourcesAfter(followed clientop.Source) []clientop.Source {
	standbys := slices.SortedFunc(slices.Values(c.standbys), func(a, b clientop.Source) int { return cmp.Compare(a.Node, b.Node) })
	for i := range standbys {
		if s := &standbys[i]; beginsToLag(s) {
			s.Differs = sourceIn(c.before.Sources, s.Node).Differs
			s.Lags, s.Since = true, sourceIn(c.before.Sources, followed.Node).Arrival
		}
	}
	return append([]clientop.Source{followed}, standbys...)
}

func beginsToLag(s *clientop.Source) bool { return overflows(s) && !s.Lags }

// areAll reports whether each other owner is a standby with a property.
func (c *nextCursor) areAll(is func(*clientop.Source) bool) bool {
	return countSources(c.standbys, is) == c.others
}

// beginComparing reports whether this step compares the other owners with the source.
func (c *nextCursor) beginComparing(now core.Now) bool {
	m := c.answer
	late := int64(now.Wall/time.Second) - c.before.CompareAt
	switch {
	case len(m.Listed) > 0 || len(c.source.Differs) > 0: // the watcher does not have the rows of its source yet
	case c.watch.OnlyCurrent && !m.Current:
		// The watcher does not keep the cursor of this step. A standby could become ready and send it older states of
		// rows that its own cursor does not name, and nobody would correct them after it resumes.
	case countSources(c.standbys, overflows) > 0, c.watch.Idle && !c.areAll((*clientop.Source).IsExact):
		c.compared = true
	case len(m.Items) == 0 || !c.areAll((*clientop.Source).IsReady):
		c.compared = late >= 0
	default:
		c.compared = late >= compareDelay
	}
	return c.compared
}

// boundary returns the next Unix second at which an interval ends. It is the same for all watchers of a prefix, so that their
// cursors become equal and they can share their steps.
func (c *nextCursor) boundary(now core.Now, seconds int64) int64 {
	at, offset := int64(now.Wall/time.Second), int64(c.watch.Collection.PrefixTopic(c.watch.Prefix)%compareAgain)
	return at + seconds - (at+offset)%seconds
}

// drop removes a standby.
func (c *nextCursor) drop(n id.Node) {
	c.standbys = slices.DeleteFunc(c.standbys, func(s clientop.Source) bool { return s.Node == n })
}

// keep adds or replaces a standby.
func (c *nextCursor) keep(s clientop.Source) {
	c.drop(s.Node)
	c.standbys = append(c.standbys, s)
}

// finish adds the cursors to the events.
func (c *nextCursor) finish(now core.Now, e *clientop.Events) {
	if countSources(c.standbys, beginsToLag) > 0 {
		c.unfinished = true // the writes were probably on their way
	}
	e.Cursor = clientop.Cursor{Sources: c.sourcesAfter(c.source), Listed: c.answer.Listed, CompareAt: c.compareAt(now)}
	e.Interim, e.Comparing = c.interim, c.unfinished
	e.Improved = slices.ContainsFunc(e.Cursor.Sources, func(s clientop.Source) bool { return s.IsReady() && readySource(&c.before, s.Node) == nil })
}

// compareAt returns when the standbys are compared next.
func (c *nextCursor) compareAt(now core.Now) int64 {
	if c.others == 0 || c.unfinished {
		return 0
	}
	at := c.boundary(now, compareSoon)
	if c.areAll((*clientop.Source).IsExact) {
		at = c.boundary(now, compareAgain)
	}
	if c.compared {
		return at
	}
	return min(at, c.before.CompareAt)
}

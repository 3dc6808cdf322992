package coordinator

import (
	"bytes"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// standbyCheck brings the cursor's entry for one standby up to date, by one page. It asks both owners for the marks of the rows
// that may differ. The source stands in for the watcher, which has each row that the source has not changed since.
type standbyCheck struct {
	cursor  *nextCursor
	standby clientop.Source
	isNew   bool // the standby has no arrival yet
	more    bool // a further page follows

	stage  stage
	theirs *core.Followed // the standby's answer
}

// stage says which question of a comparison is next.
type stage uint8

const (
	askMissed  stage = iota // the source: what it has changed since the standby began to lag
	askStandby              // its marks
	askSource               // its marks for the same rows
)

func newStandbyCheck(cursor *nextCursor, n id.Node) *standbyCheck {
	s := sourceIn(cursor.standbys, n)
	switch {
	case s == nil:
		return &standbyCheck{cursor: cursor, standby: clientop.Source{Node: n, Partial: true}, isNew: true, stage: askStandby}
	case s.Lags:
		return &standbyCheck{cursor: cursor, standby: *s, stage: askMissed}
	}
	return &standbyCheck{cursor: cursor, standby: *s, stage: askStandby}
}

func sortKeysOf(marks []core.Mark) []string {
	keys := make([]string, len(marks))
	for i := range marks {
		keys[i] = marks[i].SortKey
	}
	return keys
}

// question returns the next question, and the owner that gets it.
func (c *standbyCheck) question() (id.Node, *core.Follow) {
	s, source := &c.standby, &c.cursor.source
	m := &core.Follow{Collection: c.cursor.watch.Collection, Prefix: c.cursor.watch.Prefix, Continues: true, Survey: core.SurveyChanges}
	if c.stage == askMissed {
		m.After = s.Since
		return source.Node, m
	}
	m.Keys = s.Differs
	if s.Partial {
		m.Survey, m.Listed = core.SurveyList, s.Compared
	}
	if c.stage == askSource {
		m.After, m.Reached = source.Arrival, source.Reached
		if !s.Partial {
			m.Survey, m.Keys = core.SurveyKeys, union(s.Differs, sortKeysOf(c.theirs.Marks))
		}
		return source.Node, m
	}
	m.Continues, m.After, m.Reached = !c.isNew, s.Arrival, s.Reached
	m.Root, m.NextExpiry = c.cursor.answer.Root, c.cursor.answer.NextExpiry
	return s.Node, m
}

// take takes the answer to the latest question, and reports whether another question follows.
func (c *standbyCheck) take(m *core.Followed) bool {
	s := &c.standby
	switch {
	case m.Reset && c.stage == askSource: // the watcher needs its standbys in the next step
	case m.Reset:
		c.cursor.drop(s.Node)
	case c.stage == askMissed:
		s.Differs = union(s.Differs, sortKeysOf(m.Marks))
		s.Lags, s.Since = m.Through.Number < m.Latest, m.Through
		c.stage = askStandby
		return true
	case c.stage == askSource:
		c.conclude(m)
	case m.Current: // the whole partition is the same
		c.cursor.keep(clientop.Source{Node: s.Node, Arrival: m.Through})
	default:
		if c.isNew {
			s.Arrival = m.Through
			c.cursor.keep(*s)
		}
		c.theirs, c.stage = m, askSource
		return true
	}
	return false
}

// marks has the marks of one owner by sort key. It is never iterated.
type marks map[string]core.Mark

func marksOf(m *core.Followed) marks {
	all := make(marks, len(m.Marks))
	for _, mark := range m.Marks {
		all[mark.SortKey] = mark
	}
	return all
}

// conclude updates the standby with the marks of both owners, unless too many rows differ.
func (c *standbyCheck) conclude(ofSource *core.Followed) {
	s := &c.standby
	ours := marksOf(ofSource)
	theirs := marksOf(c.theirs)
	sourceHas := func(their core.Mark) bool {
		our, known := ours[their.SortKey]
		return known && our.Digest == their.Digest
	}
	watcherHas := func(their core.Mark) bool {
		// A slow watcher may not have this state of the source yet. It would skip the row if it moved to the standby.
		delivered := ours[their.SortKey].Number <= c.cursor.source.Number
		return delivered && sourceHas(their)
	}
	if s.Partial {
		c.addPage(ofSource, ours, theirs)
	} else {
		c.passChanges(watcherHas)
	}
	var differs []string
	for _, key := range s.Differs {
		their, known := theirs[key]
		// The standby sends a changed row anyway. Unless the source has the same state, that may be older than the watcher's.
		// The cursor must then go on naming the row, or a watcher that resumes elsewhere would keep the older state.
		sendsNoOlder := their.Number > s.Number && sourceHas(their)
		if covered := known && (sendsNoOlder || watcherHas(their)); !covered {
			differs = append(differs, key)
		}
	}
	s.Differs = differs
	s.Run = c.theirs.Through.Run
	s.Reached = 0
	if c.theirs.Latest > s.Number {
		s.Reached = c.theirs.Latest
	}
	if !overflows(s) {
		c.cursor.keep(*s)
		c.cursor.unfinished = c.cursor.unfinished || c.more || !s.IsReady()
	}
}

// passChanges moves the standby's arrival up to the first change that the watcher does not have.
func (c *standbyCheck) passChanges(watcherHas func(core.Mark) bool) {
	through := c.theirs.Through.Number
	for _, their := range c.theirs.Marks {
		if their.Number > c.standby.Number && !watcherHas(their) {
			// The source may have missed this change. A standby that takes over sends only the changes after its number,
			// so the watcher would never get the row.
			through = min(through, their.Number-1)
		}
	}
	c.standby.Number = through
	c.more = through == c.theirs.Through.Number && through < c.theirs.Latest
}

// addPage adds the rows that the pages of both owners cover to those that may differ. An owner does not store a row that
// its page lacks.
func (c *standbyCheck) addPage(ofSource *core.Followed, ours, theirs marks) {
	s, last := &c.standby, ofSource.Listed
	if other := c.theirs.Listed; len(other) > 0 && (len(last) == 0 || bytes.Compare(other, last) < 0) {
		last = other
	}
	var covered []string
	for _, key := range union(sortKeysOf(ofSource.Marks), sortKeysOf(c.theirs.Marks)) {
		if key <= string(s.Compared) || len(last) > 0 && key > string(last) {
			continue
		}
		covered = append(covered, key)
		for _, all := range [...]marks{ours, theirs} {
			if _, stored := all[key]; !stored {
				all[key] = core.Mark{SortKey: key}
			}
		}
	}
	s.Differs = union(s.Differs, covered)
	s.Partial, s.Compared = len(last) > 0, last
}

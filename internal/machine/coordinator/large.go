package coordinator

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A request for some fields of a large set or map does not read the whole key (internal/machine/replica/README.md, "Large sets and maps").
// A get merges excerpts. An update merges the summaries of other owners into this node's replica, on which it then works.

// repairExcerptsEach is how often a shard reads a whole key because its excerpts differ, and so repairs it. They differ all the time
// while the key is being written.
const repairExcerptsEach = 5 * time.Second

// partial is what a read has found of a large key.
type partial struct {
	// off is set once the request must read the whole key.
	off bool
	// indexed is set if this node's latest answer came from an index. bytes is then the size of its whole set.
	indexed bool
	bytes   int

	// excerpts is set if an answer to a get is an excerpt. answers then has each set that was merged into findings.merged.
	excerpts bool
	answers  []version.Siblings

	// stored covers the answers to an update that are in this node's replica, and not in findings.merged.
	stored version.Clock
}

// needsOnlyFields reports whether the request can do without the whole key.
func (r *request) needsOnlyFields() bool {
	switch {
	case r.found.partial.off:
		return false
	case r.Op == clientop.OpGet:
		return r.Names != nil && r.Options.Repair != clientop.RepairBlocking && !r.Options.ForWrite
	}
	return r.Update.FitsExcerpt() && !r.Options.Previous && !r.standsIn
}

// readOwnFields is readLocal for such a request.
func (r *request) readOwnFields(out *core.Out) (set version.Siblings, batch uint64) {
	p := &r.found.partial
	index, set, batch := r.c.local.OpenIfRoom(r.Key, out)
	p.indexed = index != nil
	if index == nil {
		return set, batch
	}
	p.bytes = index.Size()
	if r.Op == clientop.OpGet {
		r.noteExcerpt()
		return index.Excerpt(r.Names), batch
	}
	p.stored = p.stored.Join(index.Set().Clock())
	return set, 0 // the write will wait for this node's disk
}

// askForFields lets a read ask for an excerpt or a summary, unless this node knows that the key is small.
func (r *request) askForFields(m *core.Read, p *peer) {
	switch indexed := r.found.partial.indexed; {
	case m.Hints, p.needsWhole, !r.needsOnlyFields():
	case r.Op == clientop.OpGet && (indexed || !r.ownsRead()):
		m.Names = r.Names
	case indexed:
		m.Since = new(r.found.partial.stored)
	}
}

// noteExcerpt must be called before an excerpt is merged.
func (r *request) noteExcerpt() {
	p := &r.found.partial
	if !p.excerpts && !r.found.merged.IsEmpty() {
		p.answers = append(p.answers, r.found.merged)
	}
	p.excerpts = true
}

// mergeSummary takes the summary of an owner. If that is not enough, it asks the owner for the whole set, and returns false.
func (r *request) mergeSummary(now core.Now, p *peer, s *version.Summary, out *core.Out) bool {
	if merged, _ := r.c.local.MergeSummary(r.Key, s, out); merged == nil {
		r.sendWhole(now, p, out)
		return false
	}
	r.found.partial.stored = r.found.partial.stored.Join(s.Clock)
	return true
}

// mustReadWhole reports whether a read that has its quorum must begin again, for the whole key.
func (r *request) mustReadWhole(out *core.Out) bool {
	p := &r.found.partial
	if !p.stored.IsEmpty() { // the replica may have changed since
		index, set, _ := r.c.local.Open(r.Key, out)
		if index != nil {
			set.Clock = index.Set().Clock()
		}
		return !set.Clock.Dominates(p.stored)
	}

	// An excerpt has only a sample of each life. If two owners have each removed the sample of the other, the merge has
	// none, and a key that still has members would seem to be missing.
	return r.found.hasDifferentExcerpts() && !types.IsExcerptOfAll(r.found.merged, p.answers)
}

func (f *findings) hasDifferentExcerpts() bool {
	return slices.ContainsFunc(f.partial.answers, func(answer version.Siblings) bool { return !answer.Equal(f.merged) })
}

// repairBeside reads the whole key in the background, if the excerpts of a get differ. They must not be sent as a repair.
func (r *request) repairBeside(now core.Now, out *core.Out) {
	c := r.c
	if now.Mono < c.repairs.excerptsAt || c.config.RepairBytes == 0 || !r.found.hasDifferentExcerpts() {
		return
	}
	c.repairs.excerptsAt = now.Mono + repairExcerptsEach
	if beside := c.newRequest(); beside != nil {
		options := clientop.Options{R: r.Options.R, Quorum: clientop.QuorumStrict, Typed: true}
		beside.Request = &clientop.Request{Op: clientop.OpGet, Key: r.Key, Options: options, Deadline: now.Mono + repairExcerptsEach}
		beside.runInBackground(now, newReading(beside, core.Never), r.partition, out)
	}
}

// readWhole drops what the request has found, and lets it read again.
func (r *request) readWhole() outcome {
	r.found = findings{partial: partial{off: true}, searches: r.found.searches}
	return r.readAgain()
}

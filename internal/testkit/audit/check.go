package audit

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Replica is one node's sibling set of a key, without hints.
type Replica struct {
	Node string
	Set  version.Siblings
}

// Converged reports whether exactly n nodes have the key and their sets are equal, or no node
// has it.
func Converged(replicas []Replica, n int) bool {
	c := checker{log: &Log{n: n}, replicas: replicas}
	c.mergeReplicas()
	return len(c.problems) == 0
}

// Problem is a broken promise.
type Problem struct {
	Promise string // name of the promise, as in the list at Log.Check
	Key     string
	Detail  string
}

// Check compares the log with the final replicas of each key and returns all problems. Call it
// when all faults have ended and the cluster has settled. It checks these promises:
//
//   - no lost write: a write that was acknowledged or read is among the final siblings, or a
//     write that had seen it has replaced it.
//   - no phantom: there is no version that nobody wrote, or whose client was told that it is not
//     written.
//   - no false siblings: no final sibling was seen by another write. If that write is a delete,
//     the problem is called "no resurrection".
//   - contexts: a context covers exactly what its client has seen.
//   - strict quorum: a strict read finds each strict write that had ended before it began, if R
//     and W together exceed the number of owners. Reduced quorums do not count.
//   - sessions: a read covers the context that it was sent with. Nothing may be removed while the log is
//     recorded.
//   - convergence: exactly N nodes have the key, and their sets are equal.
func (l *Log) Check(final func(key string) []Replica) (problems []Problem) {
	l.strictReads = 0
	for _, key := range l.keys {
		c := &checker{log: l, key: key, ops: l.byKey[key], replicas: final(key)}
		problems = append(problems, c.check()...)
	}
	return problems
}

// checker checks the history of one key.
type checker struct {
	log      *Log
	key      string
	ops      []*Op
	replicas []Replica
	versions VersionGraph

	facts      []opFacts // by index of the operation
	problems   []Problem
	tombstones Set // versions that are tombstones
	withoutDot Set // versions whose dot is not known
	acked      Set // versions of acknowledged writes
	observed   Set // versions that a read has returned
	// extraMints has versions without a known dot, of writes that have another version with a
	// known dot. Two nodes have executed the write, and a reader cannot distinguish the
	// versions.
	extraMints Set
	// replacedByDelete has the versions that deletes have seen. A delete may have been executed
	// more often than is known, because reads do not return tombstones.
	replacedByDelete Set
	writers          []*Op // the write of each version
}

// opFacts is what the complete log tells about an operation.
type opFacts struct {
	dots     []version.Dot // of a write; those that its own context covers come first
	own      int           // of a write: the number of dots that its own context covers
	versions []int         // of a write: one for each dot, then possibly one without a known dot
	seen     Set           // the versions that the returned context stands for
	shown    Set           // of a read: the versions of the returned values
	done     bool          // of a read: seen and shown are set
}

func (c *checker) failf(promise, format string, args ...any) {
	c.problems = append(c.problems, Problem{promise, c.key, fmt.Sprintf(format, args...)})
}

func (c *checker) check() []Problem {
	c.facts = make([]opFacts, len(c.ops))
	c.nameAcknowledged()
	final := c.mergeReplicas()
	c.nameFinal(final)
	for i, o := range c.ops {
		if o.Write {
			c.addWrite(i)
		}
	}
	for i, o := range c.ops {
		if !o.Write && o.outcome == Done {
			c.addRead(i)
			c.checkStrictRead(i)
			c.checkSession(o)
		}
	}
	c.checkFinal(final)
	return c.problems
}

// nameAcknowledged finds the dots of each acknowledged write: those that the returned context
// has and the sent one lacks. There are several if a repeat has found that several nodes have
// executed the write. No actor mints it twice, and no other write has its dots.
func (c *checker) nameAcknowledged() {
	writers := make(map[version.Dot]*Op)
	for i, o := range c.ops {
		if !o.Write || o.outcome != Done {
			continue
		}
		sent, _ := o.SentContext()
		dots := newDots(o.clock, sent)
		actors := make(map[version.Actor]bool)
		for _, d := range dots {
			if other := writers[d]; other != nil {
				c.failf("contexts", "the writes %d and %d were both acknowledged with %v", other.number, o.number, d)
			}
			writers[d], actors[d.Actor] = o, true
		}
		if len(dots) == 0 || len(actors) < len(dots) || !o.clock.Dominates(sent) {
			c.failf("contexts", "write %d was acknowledged with %v after it was sent with %v", o.number, o.clock, sent)
		}
		c.facts[i].dots, c.facts[i].own = dots, len(dots)
	}
}

// newDots returns the dots that a covers and b does not.
func newDots(a, b version.Clock) (dots []version.Dot) {
	take := func(d version.Dot) {
		if !b.Covers(d) {
			dots = append(dots, d)
		}
	}
	for _, d := range a.Vector() {
		for n := b.Counter(d.Actor) + 1; n <= d.Counter; n++ {
			take(version.Dot{Actor: d.Actor, Counter: n})
		}
	}
	for _, d := range a.Dots() {
		take(d)
	}
	return dots
}

// mergeReplicas returns the merged replicas, and reports those that differ.
func (c *checker) mergeReplicas() (all version.Siblings) {
	holders := 0
	var first Replica
	for _, one := range c.replicas {
		if one.Set.IsEmpty() {
			continue
		}
		if holders++; holders == 1 {
			first = one
		}
		if !one.Set.Equal(first.Set) {
			c.failf("convergence", "%s has %v and %s has %v", first.Node, first.Set.Clock, one.Node, one.Set.Clock)
		}
		merged, err := version.Merge(all, one.Set)
		if err != nil {
			c.failf("convergence", "the replicas do not merge: %v", err)
			continue
		}
		all = merged
	}
	if holders != 0 && holders != c.log.n {
		c.failf("convergence", "%d nodes have replicas; N is %d", holders, c.log.n)
	}
	return all
}

// writeOf returns the index of the write that has created a version, or -1 if no client wrote
// it.
func (c *checker) writeOf(v *version.Version) int {
	number := binary.BigEndian.Uint64(v.WriteID[8:]) - 1
	if number >= uint64(len(c.log.ops)) {
		return -1
	}
	o := c.log.ops[number]
	// Nodes change the first half of a write ID, so only the number in the second half identifies the write.
	if !o.Write || o.Key != c.key || o.Delete != v.Tombstone || string(o.Value) != string(v.Data) {
		return -1
	}
	return o.index
}

// nameFinal takes the dots of writes from the final siblings.
func (c *checker) nameFinal(final version.Siblings) {
	for i := range final.Versions {
		v := &final.Versions[i]
		at := c.writeOf(v)
		if at < 0 {
			c.failf("no phantom", "nobody wrote %v, which is among the final siblings", v.Dot)
			continue
		}
		if c.ops[at].outcome == NotWritten {
			c.failf("no phantom", "write %d, whose client was told that it is not written, is among the final siblings", c.ops[at].number)
		}
		f := &c.facts[at]
		if !slices.Contains(f.dots, v.Dot) {
			f.dots = append(f.dots, v.Dot)
		}
	}
}

// addWrite adds the versions of a write to the graph. The versions that it can have seen are
// there already, because writes are added in the order in which they began.
func (c *checker) addWrite(i int) {
	o, f := c.ops[i], &c.facts[i]
	past := c.replacedBy(o)
	for _, d := range f.dots {
		at := c.addVersion(o, past)
		c.versions.Name(at, d)
		f.versions = append(f.versions, at)
	}
	if len(f.dots) == 0 {
		c.addWithoutDot(i, past)
	}
	if o.Delete && o.outcome != NotWritten {
		c.replacedByDelete.AddAll(past)
	}
	if o.outcome == Done && len(f.versions) > 0 {
		c.acked.Add(f.versions[0])
		f.seen = past.Clone()
		for _, at := range f.versions[:f.own] {
			f.seen.Add(at)
		}
	}
}

func (c *checker) addVersion(o *Op, past Set) int {
	at := c.versions.Add(past)
	c.writers = append(c.writers, o)
	if o.Delete {
		c.tombstones.Add(at)
	}
	return at
}

// addWithoutDot adds a version of a write whose dot is not known.
func (c *checker) addWithoutDot(i int, past Set) int {
	at := c.addVersion(c.ops[i], past)
	c.withoutDot.Add(at)
	c.facts[i].versions = append(c.facts[i].versions, at)
	return at
}

// seenBy returns the versions that the context of an operation stands for.
func (c *checker) seenBy(from *Op) Set {
	if !from.Write {
		c.addRead(from.index)
	}
	return c.facts[from.index].seen
}

// addRead computes what a read has seen: the versions of its values, the tombstones that its
// context covers, and everything that these have replaced.
func (c *checker) addRead(i int) {
	o, f := c.ops[i], &c.facts[i]
	if f.done {
		return
	}
	f.done = true
	for _, value := range o.values {
		f.shown.AddAll(c.versionsOf(o, value))
	}
	c.observed.AddAll(f.shown)
	covered, _ := c.versions.CoveredBy(o.clock)
	f.seen = c.withTombstones(f.shown, covered)
	f.seen.AddAll(covered)
}

// withTombstones returns the shown versions and the tombstones among the covered ones, with
// everything that they have replaced.
func (c *checker) withTombstones(shown, covered Set) Set {
	all := shown.Clone()
	all.AddAll(covered.And(c.tombstones))
	return c.versions.Closure(all)
}

// versionsOf returns the versions that a value of a read stands for: those of its write that
// the read's context covers.
func (c *checker) versionsOf(o *Op, value []byte) (shown Set) {
	number, ok := ParseValue(value, []byte(c.key))
	if !ok || number < 0 || number >= len(c.log.ops) {
		c.failf("no phantom", "a read returns %d bytes that nobody wrote", len(value))
		return nil
	}
	w := c.log.ops[number]
	if string(w.Value) != string(value) || w.start > o.end {
		c.failf("no phantom", "a read returns the value of write %d before that write", number)
		return nil
	}
	if w.outcome == NotWritten {
		c.failf("no phantom", "a read returns write %d, whose client was told that it is not written", number)
	}
	f := &c.facts[w.index]
	for n, d := range f.dots {
		if o.clock.Covers(d) {
			shown.Add(f.versions[n])
		}
	}
	if !shown.IsEmpty() {
		return shown
	}
	if len(f.versions) == len(f.dots) { // another node has executed the write too
		c.extraMints.Add(c.addWithoutDot(w.index, c.replacedBy(w)))
	}
	shown.Add(f.versions[len(f.dots)])
	return shown
}

// replacedBy returns the versions that a write has seen.
func (c *checker) replacedBy(w *Op) Set {
	if w.contextFrom == nil {
		return nil
	}
	return c.seenBy(w.contextFrom)
}

// checkStrictRead checks that a strict read has seen each write whose quorum overlaps with its
// own.
func (c *checker) checkStrictRead(i int) {
	o, f := c.ops[i], &c.facts[i]
	if !o.Strict || o.Reduced {
		return
	}
	found := 0
	for j, w := range c.ops {
		if !w.Write || !w.Strict || w.Reduced || w.outcome != Done || w.end > o.start || w.Quorum+o.Quorum <= c.log.n {
			continue
		}
		found++
		if at := c.facts[j].versions[0]; !f.seen.Has(at) {
			c.failf("strict quorum", "read %d with R=%d misses write %d, which W=%d had acknowledged before it began",
				o.number, o.Quorum, w.number, w.Quorum)
		}
	}
	if found > 0 {
		c.log.strictReads++
	}
}

// checkSession checks that a read covers what its client had seen.
func (c *checker) checkSession(o *Op) {
	if seen, ok := o.SentContext(); ok && !o.clock.Dominates(seen) {
		c.failf("sessions", "read %d returns %v, and its client had seen %v", o.number, o.clock, seen)
	}
}

// checkFinal compares the final siblings with the history.
func (c *checker) checkFinal(final version.Siblings) {
	var shown Set
	for i := range final.Versions {
		if at, ok := c.versions.At(final.Versions[i].Dot); ok {
			shown.Add(at)
		}
	}
	past := c.versions.Closure(shown)
	c.checkContext("the final siblings", final.Clock, past)
	for i, o := range c.ops {
		if !o.Write && o.outcome == Done {
			covered, _ := c.versions.CoveredBy(o.clock)
			c.checkContext(fmt.Sprint("read ", o.number), o.clock, c.withTombstones(c.facts[i].shown, covered))
		}
	}
	must := c.acked.Clone()
	must.AddAll(c.observed)
	excused := c.replacedByDelete.And(c.withoutDot)
	must.Minus(past).Minus(c.extraMints).Minus(excused).Each(func(i int) {
		c.failf("no lost write", "write %d is neither among the final siblings nor replaced by them", c.writers[i].number)
	})
	c.versions.FalseSiblings(shown, must, func(i, by int) {
		promise := "no false siblings"
		if c.tombstones.Has(by) {
			promise = "no resurrection"
		}
		c.failf(promise, "write %d is among the final siblings, although write %d had seen it", c.writers[i].number, c.writers[by].number)
	})
}

// checkContext checks that a clock covers nothing that its client has not seen. It allows all
// that a delete may have replaced, because the client may have seen a tombstone that is not
// known.
func (c *checker) checkContext(who string, clock version.Clock, seen Set) {
	covered, _ := c.versions.CoveredBy(clock)
	covered.Minus(seen).Minus(c.replacedByDelete).Each(func(i int) {
		c.failf("contexts", "%s has a context that covers write %d, which it has not seen", who, c.writers[i].number)
	})
}

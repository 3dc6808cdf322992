package types

import (
	"bytes"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// An excerpt is a small sibling set that stands for a large one, as far as some fields are concerned. It has the whole clock, the
// versions of these fields, those that belong to no field, and of each life its newest field and a sample. So it has the type and the
// lives of the whole key, and the code for small keys reads and changes it with the same results. An excerpt must never be stored or
// merged into a replica, because its clock covers the versions that it leaves out.

// MaxNames limits the fields for which an excerpt is made.
const MaxNames = 256

// Names has the hashes of the names of some members or fields. nil stands for the whole key.
type Names []uint64

func hashName(name []byte) uint64 { return xxhash.Sum64(name) }

// NamesOf returns the Names of some members or fields, or nil if there are none or too many.
func NamesOf[T string | []byte](names ...T) Names {
	if len(names) == 0 || len(names) > MaxNames {
		return nil
	}
	hashes := make(Names, len(names))
	for i, name := range names {
		hashes[i] = hashName([]byte(name))
	}
	return hashes
}

// NoNames returns the Names for a reader that needs only the type and the expiry. They are not empty, because messages cannot tell
// that from nil.
func NoNames() Names { return Names{0} }

// With returns the names of both. It may append to n.
func (n Names) With(more Names) Names {
	if n == nil || more == nil || len(n)+len(more) > MaxNames {
		return nil
	}
	for _, name := range more {
		if !slices.Contains(n, name) {
			n = append(n, name)
		}
	}
	return n
}

// FitsExcerpt reports whether the update changes only members, fields or the expiry.
func (u *Update) FitsExcerpt() bool {
	if u.IsTransaction() {
		return !slices.ContainsFunc(u.Transaction.Steps, func(s Step) bool { return s.Kind != StepUpdate || !s.Update.FitsExcerpt() })
	}
	return u != nil && u.Type != Value
}

// Names returns the fields that such an update needs.
func (u *Update) Names() Names {
	names := NoNames()
	for i := 0; i < len(u.Changes) && names != nil; i++ {
		names = names.With(Names{hashName(u.Changes[i].Field)})
	}
	if t := u.Transaction; t != nil {
		names = append(names, t.Reads...)
		for i := range t.Steps {
			names = names.With(t.Steps[i].Update.Names())
		}
	}
	return names
}

// NamesIn returns the fields of the versions that a change is about to add or remove. They may be more than MaxNames.
func (x *Index) NamesIn(c *version.Change) Names {
	names := make(Names, 0, len(c.Added)+len(c.Removed))
	for i := range c.Added {
		names = append(names, hashName(nameOf(&c.Added[i])))
	}
	for _, d := range c.Removed {
		names = append(names, hashName(nameOf(x.set.Find(d))))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Excerpt returns the excerpt for some fields. Owners with the same versions choose the same samples.
func (x *Index) Excerpt(names Names) version.Siblings {
	// Each excerpt has the shared versions, among them all expiry versions. Otherwise a read of one field would show
	// that field after the key has expired.
	found := append(make([]*version.Version, 0, 32), x.shared...)
	for _, name := range names {
		found = x.appendField(found, name)
	}
	for _, g := range x.groups {
		if g.typ != None {
			// Another owner may know a deadline from before this addition. Their merge must show that it is late.
			found = x.appendField(found, g.newest.name)
		}
		for _, e := range g.entries {
			if slices.Contains(names, e.name) { // a change may remove it
				continue
			}
			found = x.appendField(found, e.name)
			if x.isSample(e) {
				break
			}
		}
	}
	slices.SortFunc(found, func(a, b *version.Version) int { return a.Dot.Compare(b.Dot) })
	found = slices.Compact(found)
	excerpt := version.Siblings{Clock: x.set.Clock(), Versions: make([]version.Version, len(found))}
	for i, v := range found {
		excerpt.Versions[i] = *v
	}
	return excerpt
}

// appendField appends all versions with this hash of a name.
func (x *Index) appendField(to []*version.Version, name uint64) []*version.Version {
	for _, g := range x.groups {
		for _, e := range leading(g.entries[g.search(name):], name) {
			to = append(to, e.version)
		}
	}
	return to
}

// isSample reports whether a version can stand for its group. A share cannot if a removal has cancelled it, because readers would take
// its life for empty.
func (x *Index) isSample(e entry) bool {
	h := headOf(e.version)
	if h.hasText || e.version.Tombstone {
		return true
	}
	var t tally
	for _, v := range x.appendField(make([]*version.Version, 0, 8), e.name) {
		if other := headOf(v); other.hasSeen && other.typ == h.typ && bytes.Equal(nameOf(v), nameOf(e.version)) {
			t.seen = append(t.seen, partOf(v).seen...)
		}
	}
	if len(t.seen) == 0 {
		return true
	}
	t.live = []share{partOf(e.version).share}
	_, counted := t.sum(x.set.Clock())
	return counted
}

// NeedsWhole reports whether an update that has changed an excerpt must be applied to the whole key instead, because the key may
// get too many fields, or it is time to trim its remnants. at is the time of the update.
func (x *Index) NeedsWhole(before, after version.Siblings, actor version.Actor, at int64) bool {
	fields, remnants := 0, 0
	for _, g := range x.groups {
		if g.typ == None {
			remnants = len(g.entries)
		} else {
			fields += g.fields
		}
	}
	from, to := before.Clock.Max(actor), after.Clock.Max(actor)
	minted := int(to - from)
	if minted > 0 && remnants+minted > keptRemnants && isTimeToTrim(from, to) {
		return true
	}
	if fields+minted <= MaxFields {
		return false
	}
	_, had := Read(before, at)
	_, has := Read(after, at)
	return len(has) > len(had) && fields+len(has)-len(had) > MaxFields
}

// IsExcerptOfAll reports whether the merge of some answers stands for the merge of the whole replicas. Each answer is an excerpt
// for the same fields, or a whole set. Their merge is right for these fields, but an owner may have removed the sample of another one.
func IsExcerptOfAll(merged version.Siblings, answers []version.Siblings) bool {
	all := NewIndex(merged)
	return all != nil && !slices.ContainsFunc(answers, func(answer version.Siblings) bool {
		return !answer.IsEmpty() && !all.hasLivesOf(NewIndex(answer))
	})
}

// hasLivesOf reports whether x has a sample of each life of another index, which may be nil.
func (x *Index) hasLivesOf(other *Index) bool {
	return other != nil && !slices.ContainsFunc(other.groups, func(theirs *group) bool {
		ours := x.group(theirs.groupID)
		if theirs.typ == None || ours == nil {
			return theirs.typ != None
		}
		knowsExpiry := x.hasExpiry(ours.life) || !other.hasExpiry(ours.life) && ours.expires == theirs.expires
		return !knowsExpiry || !slices.ContainsFunc(ours.entries, x.isSample)
	})
}

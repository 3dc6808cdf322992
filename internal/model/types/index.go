package types

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// maxGroups limits the lives of an indexed key, because each adds a field to each excerpt.
const maxGroups = 16

// versionBytes is about the size of an encoded version without its data.
const versionBytes = 50

// Index is a large set or map in which the versions of a field can be found and changed without a visit of the others.
type Index struct {
	set    *version.Mutable
	groups []*group
	// shared has the versions that belong to no field: expiry versions, links and plain tombstones.
	shared []*version.Version
	writes map[version.WriteID]int // the number of versions of each write; never iterated
	size   int                     // see Size
	// unfit is set once the key has had a version that excerpts cannot stand for.
	unfit bool
}

// groupID is what the versions of a group have in common. It is zero for remnants.
type groupID struct {
	typ  Type
	life version.Life
	born int64
}

// group has the members or fields of one life, or all remnants.
type group struct {
	groupID
	entries []entry // sorted by name
	fields  int     // the number of different names
	expires int64   // of the first version
	mixed   bool    // another version has had another time
	newest  entry   // by isNewer; it shows whether the life has late additions
}

// entry is a version with the hash of its field's name.
type entry struct {
	name    uint64
	version *version.Version
}

// NewIndex returns the index of a set, or nil if it would not be regular.
func NewIndex(set version.Siblings) *Index {
	for i := range set.Versions {
		if !fitsIndex(&set.Versions[i]) {
			return nil
		}
	}
	x := &Index{set: version.NewMutable(set), writes: make(map[version.WriteID]int)}
	for i := range set.Versions {
		v := &set.Versions[i]
		if g := x.admit(v); g != nil {
			e := entry{hashName(nameOf(v)), v}
			g.entries = append(g.entries, e)
			g.noteNewest(e)
		}
	}
	if !x.IsRegular() {
		return nil
	}
	for _, g := range x.groups {
		slices.SortFunc(g.entries, func(a, b entry) int { return cmp.Compare(a.name, b.name) })
		for i, e := range g.entries {
			if !hasName(g.entries[i+1:], e) {
				g.fields++
			}
		}
	}
	return x
}

// fitsIndex reports whether a version is a tombstone, or a member or field with its data and a named life.
func fitsIndex(v *version.Version) bool {
	typ := headOf(v).typ
	return v.Tombstone || !v.Dropped && (typ == Set || typ == Map) && v.Life > version.OwnLife && v.Life.IsSetOrMap()
}

// IsRegular reports whether excerpts can stand for the key: it has content of one type, and any version of a life tells when
// that life expires.
func (x *Index) IsRegular() bool {
	typ := None
	for _, g := range x.groups {
		typ = cmp.Or(typ, g.typ)
		if g.typ != None && (g.typ != typ || g.mixed && !x.hasExpiry(g.life)) {
			return false
		}
	}
	return !x.unfit && typ != None && len(x.groups) <= maxGroups && !x.hasLate()
}

// hasLate reports whether something was added to a life after its deadline.
func (x *Index) hasLate() bool {
	versions := make([]version.Version, 0, maxGroups)
	for _, v := range x.shared {
		if v.Kind == version.Expiry {
			versions = append(versions, *v)
		}
	}
	for _, g := range x.groups {
		versions = append(versions, *g.newest.version)
	}
	k := expiry.Of(version.Siblings{Versions: versions})
	return k.HasLate()
}

// hasExpiry reports whether a life has an expiry version, which overrides the times in its other versions.
func (x *Index) hasExpiry(life version.Life) bool {
	return slices.ContainsFunc(x.shared, func(v *version.Version) bool { return v.IsLifeTTL() && v.Life == life })
}

// Set returns the versions. Only Apply may change them.
func (x *Index) Set() *version.Mutable { return x.set }

// Size returns about the size of the encoded set.
func (x *Index) Size() int { return x.size }

// HasWrite reports whether a version has this ID.
func (x *Index) HasWrite(w version.WriteID) bool { return !w.IsZero() && x.writes[w] > 0 }

// Apply is version.Mutable.Apply. The index may not be regular afterwards.
func (x *Index) Apply(c *version.Change, clock version.Clock) {
	for i := range c.Added {
		v := &c.Added[i]
		x.unfit = x.unfit || !fitsIndex(v)
		if g := x.admit(v); g != nil {
			g.add(entry{hashName(nameOf(v)), v})
		}
	}
	for _, d := range c.Removed {
		x.remove(x.set.Find(d))
	}
	x.set.Apply(c, clock)
}

// groupOf returns the ID of a version's group. ok is false if the version belongs to no field.
func groupOf(v *version.Version) (_ groupID, ok bool) {
	typ := headOf(v).typ
	if v.Tombstone {
		return groupID{}, typ != None
	}
	return groupID{typ, v.Life, v.Born}, true
}

func (x *Index) group(of groupID) *group {
	for _, g := range x.groups {
		if g.groupID == of {
			return g
		}
	}
	return nil
}

// admit counts a new version, and returns the group to which the caller must add it, or nil.
func (x *Index) admit(v *version.Version) *group {
	x.writes[v.WriteID]++
	x.size += versionBytes + len(v.Data)
	of, ok := groupOf(v)
	if !ok {
		x.shared = append(x.shared, v)
		return nil
	}
	g := x.group(of)
	if g == nil {
		g = &group{groupID: of, expires: v.Expires}
		x.groups = append(x.groups, g)
	}
	g.mixed = g.mixed || v.Expires != g.expires
	return g
}

func (x *Index) remove(v *version.Version) {
	x.size -= versionBytes + len(v.Data)
	if x.writes[v.WriteID]--; x.writes[v.WriteID] == 0 {
		delete(x.writes, v.WriteID)
	}
	of, ok := groupOf(v)
	if !ok {
		x.shared = without(x.shared, v)
		return
	}
	g := x.group(of)
	g.remove(entry{hashName(nameOf(v)), v})
	if len(g.entries) == 0 {
		x.groups = without(x.groups, g)
	}
}

func without[T comparable](list []T, element T) []T {
	i := slices.Index(list, element)
	return slices.Delete(list, i, i+1)
}

// search returns the index of the first entry whose name is not below the given one.
func (g *group) search(name uint64) int {
	return sort.Search(len(g.entries), func(i int) bool { return g.entries[i].name >= name })
}

func (g *group) add(e entry) {
	i := g.search(e.name)
	if !hasName(g.entries[i:], e) {
		g.fields++
	}
	g.entries = slices.Insert(g.entries, i, e)
	g.noteNewest(e)
}

func (g *group) noteNewest(e entry) {
	if g.newest.version == nil || isNewer(e.version, g.newest.version) {
		g.newest = e
	}
}

func (g *group) remove(e entry) {
	first := g.search(e.name)
	i := first + slices.Index(g.entries[first:], e)
	g.entries = slices.Delete(g.entries, i, i+1)
	if !hasName(g.entries[first:], e) {
		g.fields--
	}
	if e == g.newest {
		g.newest = entry{}
		for _, other := range g.entries {
			g.noteNewest(other)
		}
	}
}

// leading returns the entries at the start of a list that have this hash of a name.
func leading(entries []entry, name uint64) []entry {
	n := 0
	for n < len(entries) && entries[n].name == name {
		n++
	}
	return entries[:n]
}

// hasName reports whether a list begins with entries of which one has the field of e. Different names can have the same hash.
func hasName(entries []entry, e entry) bool {
	return slices.ContainsFunc(leading(entries, e.name), func(o entry) bool { return bytes.Equal(nameOf(o.version), nameOf(e.version)) })
}

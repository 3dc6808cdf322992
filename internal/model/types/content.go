package types

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// content is what the versions of a key mean at a time. It has all fields, or only those that were asked for.
type content struct {
	expiry.View
	typ     Type
	expires int64             // when the key expires; 0: never
	life    version.Life      // that changes continue, and that expires then; 0: nothing exists
	latest  []byte            // the name of the field that was written last
	fields  map[string]*field // a value has one, with an empty name
	// rest has the versions that say nothing about the present content: deletes, and values that have expired and are not hidden. The
	// next change replaces them.
	rest []*version.Version
	// isMissing says that no type has content. typ is then the one that was asked for.
	isMissing bool
}

// isGone reports whether a version was deleted or has expired.
func (c *content) isGone(v *version.Version, h head) bool {
	return c.IsGone(v, h.typ == Value && h.counts)
}

// field is a value, a member of a set or a field of a map.
type field struct {
	versions []*version.Version // all that say something about it, also deletes that have seen shares
	hidden   []*version.Version // the expired ones that stay; they are not in versions
	newest   *version.Version   // that has a text; nil: there is none
	text     []byte
	tally    tally
}

// read returns the content of a set at a time. The type is as, unless only other types have content. wants says which fields are
// needed; nil: all of them.
func read(set version.Siblings, at int64, as Type, wants func(name []byte) bool) content {
	c := content{View: expiry.At(set, at)}
	c.read(set, as, wants)
	return c
}

// findType finds the type of a set, and the life that changes continue.
func (c *content) findType(set version.Siblings, as Type) {
	var newest, put *version.Version // put is the newest whole value
	for i := range set.Versions {
		v := &set.Versions[i]
		h := headOf(v)
		if h.typ == None || c.isGone(v, h) {
			continue
		}
		if newest == nil || c.prefers(v, h.typ, newest, as) {
			newest, c.typ = v, h.typ
		}
		if h.typ == Value && h.hasText && (put == nil || isNewer(v, put)) {
			put = v
		}
	}
	switch {
	case newest == nil:
		c.typ, c.isMissing = as, true
	case c.typ == Value && put != nil:
		c.expires, c.life = c.ExpiryOf(put), put.LifeOf()
	default:
		c.latest = nameOf(newest)
		c.findLife(set)
	}
}

// prefers reports whether a version of a type decides the type of the key in place of the one that has done so far.
func (c *content) prefers(v *version.Version, typ Type, current *version.Version, as Type) bool {
	if (typ == as) != (c.typ == as) {
		// Concurrent writes have given the key two types. If the newer one won, clients could neither read nor change the
		// acknowledged content of the other.
		return typ == as
	}
	return isNewer(v, current)
}

// read adds the type and the fields of a set.
func (c *content) read(set version.Siblings, as Type, wants func(name []byte) bool) {
	c.findType(set, as)
	c.fields = make(map[string]*field)
	for i := range set.Versions {
		v := &set.Versions[i]
		h := headOf(v)
		gone := c.isGone(v, h)
		switch {
		case v.Kind == version.Expiry: // only another expiry version of its life replaces it
		case gone && c.IsHidden(v):
			if h.typ == c.typ && h.typ != None && (wants == nil || wants(nameOf(v))) {
				c.field(nameOf(v)).addHidden(v, h)
			}
		case gone && v.Kind == version.Count && h.typ != c.typ && h.typ != None:
			// It stays, because it says what was deleted. Otherwise a late increment could bring the old type back.
		case h.typ == None, gone && v.Kind != version.Count:
			c.rest = append(c.rest, v)
		case h.typ != c.typ:
			// Concurrent writes have given the key two types. The other one stays until a put or delete replaces the
			// whole key. In c.rest, the next change of this type would remove acknowledged members or fields.
			continue
		case wants == nil || wants(nameOf(v)):
			if p := partOf(v); p.typ == None {
				c.rest = append(c.rest, v)
			} else {
				c.field(p.field).add(v, &p, gone)
			}
		}
	}
}

// findLife finds the life that changes continue. Several are visible if nodes have begun the key at the same time.
func (c *content) findLife(set version.Siblings) {
	visible := make(map[version.Life]int64) // the latest expiry of each life; in the data of old releases its versions can differ
	var previous *version.Version           // most members and fields have the life and the expiry of the previous one
	for i := range set.Versions {
		v := &set.Versions[i]
		repeats := c.typ != Value && !c.HasLate() && previous != nil && v.LifeOf() == previous.LifeOf() && v.Expires == previous.Expires
		if h := headOf(v); !repeats && h.typ == c.typ && !c.isGone(v, h) {
			previous = v
			latest, found := visible[v.LifeOf()]
			visible[v.LifeOf()] = max(latest, c.ExpiryOf(v))
			if found && v.Born != 0 { // a late addition may never expire
				visible[v.LifeOf()] = expiry.Later(latest, c.ExpiryOf(v))
			}
		}
	}
	c.life = c.Longest(visible)
	c.expires = visible[c.life]
}

// partOf returns the content of a version. A whole value is a part without a field. The type is None if the
// version says nothing, because it is a delete or malformed.
func partOf(v *version.Version) part {
	if v.Kind == version.Value {
		if !v.IsLive() {
			return part{}
		}
		return part{typ: Value, hasText: true, text: v.Data}
	}
	p, err := decodePart(v)
	if err != nil {
		return part{}
	}
	return p
}

// Newest returns the value that is shown of several siblings, or nil if there is none. The next write replaces all.
func Newest(values version.Siblings) (newest *version.Version) {
	for i := range values.Versions {
		if v := &values.Versions[i]; v.IsLive() && (newest == nil || isNewer(v, newest)) {
			newest = v
		}
	}
	return newest
}

// OnlyNewest returns values without all siblings but the newest one. The clock still covers them.
func OnlyNewest(values version.Siblings) version.Siblings {
	if v := Newest(values); v != nil && len(values.Versions) > 1 {
		values.Versions = []version.Version{*v}
	}
	return values
}

// isNewer says which of two versions is shown if both are a value of the same field. All nodes choose the same.
func isNewer(v, than *version.Version) bool {
	if v.Timestamp != than.Timestamp {
		return v.Timestamp > than.Timestamp
	}
	return v.Dot.Compare(than.Dot) > 0
}

func (c *content) field(name []byte) *field {
	f := c.fields[string(name)]
	if f == nil {
		f = new(field)
		c.fields[string(name)] = f
	}
	return f
}

// add adds a version of the field. gone means that it was deleted or has expired, so its share is one that was seen.
func (f *field) add(v *version.Version, p *part, gone bool) {
	f.versions = append(f.versions, v)
	f.tally.seen = append(f.tally.seen, p.seen...)
	if gone {
		if p.counts {
			f.tally.seen = append(f.tally.seen, amounts([]share{p.share})...)
		}
		return
	}
	if p.hasText && (f.newest == nil || isNewer(v, f.newest)) {
		f.newest, f.text = v, p.text
	}
	if p.counts {
		f.tally.live = append(f.tally.live, p.share)
	}
}

// addHidden adds a hidden version of the field. The deletes that it has seen still hold.
func (f *field) addHidden(v *version.Version, h head) {
	f.hidden = append(f.hidden, v)
	if h.hasSeen {
		f.tally.seen = append(f.tally.seen, partOf(v).seen...)
	}
}

// hiddenShares returns the shares of the hidden versions.
func (f *field) hiddenShares() (shares []share) {
	for _, v := range f.hidden {
		if p := partOf(v); p.counts {
			shares = append(shares, p.share)
		}
	}
	return shares
}

// value returns the value of the field. exists is false if it was deleted.
func (f *field) value(clock version.Clock) (text []byte, exists bool) {
	sum, counted := f.tally.sum(clock)
	if !counted {
		return f.text, f.newest != nil
	}
	if number, ok := f.number(); ok {
		return strconv.AppendInt(nil, number+sum, 10), true
	}
	return f.text, true
}

// number returns the number that was put, to which the shares are added. Without one it is 0.
func (f *field) number() (n int64, ok bool) {
	if f.newest == nil {
		return 0, true
	}
	return Number(f.text)
}

// Number returns the number in a value to which a counter can add.
func Number(value []byte) (n int64, ok bool) {
	n, err := strconv.ParseInt(string(value), 10, 64)
	return n, err == nil && strconv.FormatInt(n, 10) == string(value)
}

// Field is a member of a set, or a field of a map with its value.
type Field struct{ Name, Value []byte }

// Read returns the type of a key at a time, and its fields in the order of their names. A value has one field
// with an empty name. Of several types it returns the one that was written last.
func Read(set version.Siblings, at int64) (Type, []Field) { return ReadAs(set, at, None) }

// ReadAs is Read for a request that needs a type. It returns another type only if the key has no content of that one.
func ReadAs(set version.Siblings, at int64, as Type) (Type, []Field) {
	typ, fields := read(set, at, as, nil).shown(set.Clock)
	if len(fields) == 0 {
		return None, nil
	}
	return typ, fields
}

// ReadOnly is ReadAs for the fields with these names. It is faster for large sets and maps. The type is None if the key has no content.
func ReadOnly(set version.Siblings, at int64, as Type, names [][]byte) (Type, []Field) {
	wanted := make(map[string]bool, len(names))
	for _, name := range names {
		wanted[string(name)] = true
	}
	wants := func(name []byte) bool { return wanted[string(name)] }
	c := read(set, at, as, wants)
	if c.isMissing {
		return None, nil
	}
	return c.shown(set.Clock)
}

// shown returns the type and the fields that exist.
func (c content) shown(clock version.Clock) (Type, []Field) {
	fields := make([]Field, 0, len(c.fields))
	for name, f := range c.fields {
		if text, exists := f.value(clock); exists {
			fields = append(fields, Field{[]byte(name), text})
		}
	}
	slices.SortFunc(fields, func(a, b Field) int { return bytes.Compare(a.Name, b.Name) })
	return c.typ, fields
}

// ExpiryOf returns when a key expires, in Unix nanoseconds, or 0 if it never does.
func ExpiryOf(set version.Siblings, at int64) int64 { return ExpiryAs(set, at, None) }

// ExpiryAs is ExpiryOf for the content that ReadAs returns.
func ExpiryAs(set version.Siblings, at int64, as Type) int64 {
	return read(set, at, as, func([]byte) bool { return false }).expires
}

// AsValues returns a set as readers see it who know only values: a counter is one value with its number. typ is
// Set or Map if the key has no value because it is one.
func AsValues(set version.Siblings, at int64) (values version.Siblings, typ Type) {
	return ValuesAs(set, at, Value)
}

// ValuesAs is AsValues for the content that ReadAs returns.
func ValuesAs(set version.Siblings, at int64, as Type) (values version.Siblings, typ Type) {
	if !slices.ContainsFunc(set.Versions, func(v version.Version) bool { return v.Kind == version.Part || v.Kind == version.Count }) {
		return expiry.ReadAt(set, at), Value
	}
	c := read(set, at, as, func(name []byte) bool { return len(name) == 0 })
	f := c.fields[""]
	if c.typ == Set || c.typ == Map {
		latest := func(name []byte) bool { return bytes.Equal(name, c.latest) } // it nearly always exists
		if read(set, at, as, latest).hasField(set.Clock) || read(set, at, as, nil).hasField(set.Clock) {
			return version.Siblings{Clock: set.Clock}, c.typ
		}
	} else if f != nil {
		if _, counted := f.tally.sum(set.Clock); !counted {
			return c.siblings(set, f), Value
		}
		if text, exists := f.value(set.Clock); exists {
			return version.Siblings{Clock: set.Clock, Versions: []version.Version{f.shown(text, c.expires)}}, Value
		}
	}
	return deleted(set), Value
}

// hasField reports whether one of the fields exists.
func (c content) hasField(clock version.Clock) bool {
	for _, f := range c.fields {
		if _, exists := f.value(clock); exists {
			return true
		}
	}
	return false
}

// siblings returns the values that were put into a key to which nothing was added since. What remains of earlier
// counters does not hide any of them, because the next put with a context replaces them all.
func (c *content) siblings(set version.Siblings, f *field) version.Siblings {
	out := deleted(set)
	at := 0
	for _, v := range f.versions { // they are in the order of the set
		if p := partOf(v); p.hasText && !c.isGone(v, headOf(v)) {
			for out.Versions[at].Dot != v.Dot {
				at++
			}
			shown := &out.Versions[at]
			shown.Tombstone, shown.Expires, shown.Data = false, c.ExpiryOf(v), p.text
		}
	}
	return out
}

// shown returns the newest version of the field, with what readers see as its data.
func (f *field) shown(text []byte, expires int64) version.Version {
	latest := f.versions[0]
	for _, v := range f.versions {
		if isNewer(v, latest) {
			latest = v
		}
	}
	return version.Version{Dot: latest.Dot, WriteID: latest.WriteID, Timestamp: latest.Timestamp, Expires: expires, Data: text}
}

// deleted returns the set of a key whose versions have all been deleted or have expired.
func deleted(set version.Siblings) version.Siblings {
	out := version.Siblings{Clock: set.Clock, Versions: make([]version.Version, len(set.Versions))}
	for i := range set.Versions {
		v := &set.Versions[i]
		out.Versions[i] = version.Version{Dot: v.Dot, WriteID: v.WriteID, Timestamp: v.Timestamp, Tombstone: true}
	}
	return out
}

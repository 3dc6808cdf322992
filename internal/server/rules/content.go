package rules

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Content is what a listed key has. Its slices must not be changed.
type Content struct {
	Type    types.Type
	Values  []Shown        // of a value or a counter; those of a guarded key have only Data and Expires
	Context version.Clock  // covers the Values of an ordinary key
	Counts  version.Counts // of Context
	Version uint64         // of a guarded key
	Fields  []types.Field  // of a set or a map
	Expires int64          // when the key expires, in Unix nanoseconds; 0: never. Of siblings the newest one counts.
	// Omitted says that Values and Fields are left out, because they exceed a page, or only Redis clients can read them.
	Omitted bool
}

// The approximate bytes that an answer needs beside the data: for each value or field, and for each entry of a clock.
const (
	partOverhead    = 16
	clockEntryBytes = 64
)

// contentOf returns the content of an ordinary key at a time. Its type is None if the key does not exist.
func contentOf(set version.Siblings, latest, withCounts bool, now int64) Content {
	values, typ := types.ValuesAs(set, now, types.None)
	c := Content{Type: typ, Expires: types.ExpiryOf(set, now)}
	if typ != types.Value {
		c.Type, c.Fields = types.Read(set, now)
	} else {
		if latest {
			values = types.OnlyNewest(values)
		}
		if c.Values, c.Context = Show(nil, values), set.Clock; len(c.Values) == 0 {
			return Content{}
		}
		if withCounts {
			c.Counts = types.CountsOf(set, false, types.MaxContextCounts)
		}
	}
	if c.Size() > MaxPageBytes {
		return Content{Type: c.Type, Expires: c.Expires, Omitted: true} // without a context, because nothing was shown
	}
	return c
}

// guardedContentOf returns the content of a guarded key that exists.
func guardedContentOf(v *clientop.GuardedValue) Content {
	c := Content{Type: v.Type, Version: v.Version, Expires: v.Expires, Omitted: !IsReadable(v)}
	if !c.Omitted {
		c.Values = []Shown{{Data: v.Data, Expires: v.Expires}}
	}
	return c
}

// Size returns the approximate bytes of the content in an answer.
func (c *Content) Size() int {
	n := c.Context.Len()*clockEntryBytes + len(c.Counts)
	for i := range c.Values {
		n += partOverhead + len(c.Values[i].Data) + c.Values[i].Clock.Len()*clockEntryBytes
	}
	for _, f := range c.Fields {
		n += partOverhead + len(f.Name) + len(f.Value)
	}
	return n
}

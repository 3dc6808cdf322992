package types

import (
	"bytes"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Clients that cannot see each other's writes can create one key with several types. The key then keeps the content of each.

// AllOf returns the types of a key's live versions, in ascending order. Their content may have expired.
func AllOf(set version.Siblings) []Type {
	var found [MaxType + 1]bool
	for i := range set.Versions {
		if v := &set.Versions[i]; v.IsLive() {
			found[headOf(v).typ] = true
		}
	}
	return slices.DeleteFunc([]Type{Value, Set, Map}, func(t Type) bool { return !found[t] })
}

// LatestWrite returns the timestamp of the latest live version of a type, in Unix nanoseconds.
func LatestWrite(set version.Siblings, typ Type) (timestamp int64) {
	for i := range set.Versions {
		if v := &set.Versions[i]; v.IsLive() && headOf(v).typ == typ {
			timestamp = max(timestamp, v.Timestamp)
		}
	}
	return timestamp
}

// OtherSnapshots returns a snapshot for each type with content, except the given one. Most keys have none.
func OtherSnapshots(set version.Siblings, at int64, except Type) (others []*Snapshot) {
	for _, typ := range AllOf(set) {
		if typ == except {
			continue
		}
		if s := SnapshotAs(set, at, typ); s.Type == typ {
			others = append(others, s)
		}
	}
	return others
}

// Type returns the type that a step needs, or None if it works with all types.
func (s *Step) Type() Type {
	switch {
	case s.If.Has(IfNoSetOrMap):
		return Value
	case s.Kind == StepUpdate && !s.Update.IsExpire():
		return s.Update.Type
	}
	return None
}

// Find returns the snapshot on which the transaction works. Of several types that is the one that the sender expects, or else
// the first one that a step needs.
func (t *Transaction) Find(set version.Siblings, at int64) *Snapshot {
	as := None
	if i := slices.IndexFunc(t.Steps, func(s Step) bool { return s.Type() != None }); i >= 0 {
		as = t.Steps[i].Type()
	}
	found := SnapshotAs(set, at, as)
	if len(t.Expected) == 0 {
		return found
	}
	for _, other := range OtherSnapshots(set, at, found.Type) {
		if bytes.Equal(other.Digest(), t.Expected) {
			return other
		}
	}
	return found
}

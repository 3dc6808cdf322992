package decision

import (
	"cmp"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Meaning is the stored database that Redis clients get as database 0. Those from 1 to 15 also keep their own numbers.
type Meaning kvstore.Database

// The meanings that have names.
const (
	Ordinary = Meaning(kvstore.OrdinaryDatabase)
	Guarded  = Meaning(kvstore.GuardedZero)
)

// String returns ordinary, guarded, or the number of the database.
func (m Meaning) String() string {
	switch m {
	case Ordinary:
		return "ordinary"
	case Guarded:
		return "guarded"
	}
	return strconv.Itoa(int(m))
}

// Database returns the stored database that Redis clients get as database 0.
func (m Meaning) Database() kvstore.Database { return kvstore.Database(m) }

// Stored returns the stored database for the number that a Redis client selects.
func (m Meaning) Stored(number kvstore.DatabaseNumber) kvstore.Database {
	return number.Stored(m.Database())
}

// ParseMeaning is the inverse of Meaning.String.
func ParseMeaning(text string) (m Meaning, ok bool) {
	for m := Ordinary; m <= Guarded; m++ {
		if m.String() == text {
			return m, true
		}
	}
	return Ordinary, false
}

// Database0 says which keys Redis clients find in database 0. The first datacentre decides on it, and the others copy its decision.
type Database0 struct {
	Number  uint64 // counts the decisions on it; 0: there was none, as in a cluster of release 0.9
	Meaning Meaning
	// Explicit means that an operator has chosen the meaning, or that the cluster has inherited it from release 0.9. Otherwise it
	// is the default of a new cluster.
	Explicit bool
}

// IsDecided reports whether the meaning holds for the whole cluster.
func (d Database0) IsDecided() bool { return d.Number != 0 }

// Next returns the decision that replaces d.
func (d Database0) Next(m Meaning) Database0 {
	return Database0{Number: d.Number + 1, Meaning: m, Explicit: true}
}

// Newer returns the later one of two decisions.
func (d Database0) Newer(o Database0) Database0 {
	// Two decisions can have one number if the first datacentre was removed before the others had heard of its latest one.
	// All nodes must then choose the same.
	if cmp.Or(cmp.Compare(o.Number, d.Number), cmp.Compare(o.Meaning, d.Meaning)) > 0 {
		return o
	}
	return d
}

package kvstore

import (
	"fmt"
	"iter"
	"strconv"
	"strings"
)

// Guarded keys are stored in the databases 1 to MaxDatabase. Database 0 has the ordinary keys.
const (
	DefaultDatabase = 1
	// GuardedZero is the database that Redis clients of a new cluster know as 0. Release 0.9 cannot read its keys.
	GuardedZero = 16
	MaxDatabase = GuardedZero
)

// RedisOrdinary is the number under which Redis clients find the ordinary keys in every cluster.
const RedisOrdinary = 100

// GuardedDatabase returns the stored database for a user's number of a database with guarded keys, in which 0 stands for GuardedZero.
func GuardedDatabase[N int | uint64](number N) (database uint8, err error) {
	switch {
	case number < 0 || number > MaxDatabase:
		return 0, fmt.Errorf("the database is %d; guarded keys are in databases 0 to 15", number)
	case number == 0:
		return GuardedZero, nil
	}
	return uint8(number), nil
}

// Databases is a set of databases. Database 0 stands for ordinary keys and rows.
type Databases uint32

// AllDatabases has the databases 0 to MaxDatabase.
const AllDatabases Databases = 1<<(MaxDatabase+1) - 1

// OnlyDatabase returns the set with one database, which must not exceed MaxDatabase.
func OnlyDatabase(database uint8) Databases { return 1 << database }

// Has reports whether the set contains a database.
func (d Databases) Has(database uint8) bool { return d&OnlyDatabase(database) != 0 }

// All returns the databases in ascending order.
func (d Databases) All() iter.Seq[uint8] {
	return func(yield func(uint8) bool) {
		for database := range uint8(MaxDatabase + 1) {
			if d.Has(database) && !yield(database) {
				return
			}
		}
	}
}

// ParseDatabases parses a list of numbers and ranges, such as "1,4-6". The list must not be empty.
func ParseDatabases(text string) (set Databases, ok bool) {
	for part := range strings.SplitSeq(text, ",") {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, firstOK := parseDatabase(from)
		last, lastOK := parseDatabase(to)
		if !firstOK || !lastOK || first > last {
			return 0, false
		}
		for database := first; database <= last; database++ {
			set |= OnlyDatabase(database)
		}
	}
	return set, true
}

func parseDatabase(text string) (database uint8, ok bool) {
	n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 8)
	return uint8(n), err == nil && n <= MaxDatabase
}

// String returns the set as ParseDatabases reads it.
func (d Databases) String() string {
	var parts []string
	for database := uint8(0); database <= MaxDatabase; database++ {
		if !d.Has(database) {
			continue
		}
		first := database
		for database < MaxDatabase && d.Has(database+1) {
			database++
		}
		part := strconv.Itoa(int(first))
		if database > first {
			part += "-" + strconv.Itoa(int(database))
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ",")
}

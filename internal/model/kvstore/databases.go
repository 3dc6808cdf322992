package kvstore

import (
	"fmt"
	"iter"
	"strconv"
	"strings"
)

// Database is a database as disks, messages and backups have it. Users have other numbers; see DatabaseNumber.
type Database uint8

// The databases that have names. Guarded keys are stored in the databases 1 to MaxDatabase.
const (
	// OrdinaryDatabase has the ordinary keys and the rows.
	OrdinaryDatabase Database = 0
	// DefaultDatabase has the guarded keys of requests that name no database.
	DefaultDatabase Database = 1
	// GuardedZero is the database that Redis clients of a new cluster know as 0.
	GuardedZero Database = MaxDatabase
)

// MaxDatabase is the highest Database, for range checks and for arrays that are indexed by database.
const MaxDatabase = 16

// AnyDatabase stands for all databases in a request that lists guarded keys.
const AnyDatabase Database = 0

// IsOrdinary reports whether the database has the ordinary keys. All others have guarded keys.
func (d Database) IsOrdinary() bool { return d == OrdinaryDatabase }

// Number returns the number under which the users of a new cluster find the database.
func (d Database) Number() DatabaseNumber {
	switch d {
	case OrdinaryDatabase:
		return RedisOrdinary
	case GuardedZero:
		return 0
	default:
		return DatabaseNumber(d)
	}
}

// DatabaseNumber is a database as users name it: 0 to 15, or RedisOrdinary. Outside of the Redis protocol, 16 names GuardedZero too.
type DatabaseNumber uint8

// RedisOrdinary is the number under which Redis clients find the ordinary keys in every cluster.
const RedisOrdinary DatabaseNumber = 100

// Stored returns the database that the number names. zero is the one that the number 0 names, which operators can choose for Redis clients.
func (n DatabaseNumber) Stored(zero Database) Database {
	switch n {
	case 0:
		return zero
	case RedisOrdinary:
		return OrdinaryDatabase
	}
	return Database(n)
}

// GuardedDatabase returns the stored database for a user's number of a database with guarded keys, in which 0 stands for GuardedZero.
func GuardedDatabase[N int | uint64](number N) (Database, error) {
	if number < 0 || number > MaxDatabase {
		return 0, fmt.Errorf("the database is %d; guarded keys are in databases 0 to 15", number)
	}
	return DatabaseNumber(number).Stored(GuardedZero), nil
}

// Databases is a set of databases. Database 0 stands for ordinary keys and rows.
type Databases uint32

// AllDatabases has the databases 0 to MaxDatabase.
const AllDatabases Databases = 1<<(MaxDatabase+1) - 1

// OnlyDatabase returns the set with one database, which must not exceed MaxDatabase.
func OnlyDatabase(database Database) Databases { return 1 << database }

// Has reports whether the set contains a database.
func (d Databases) Has(database Database) bool { return d&OnlyDatabase(database) != 0 }

// All returns the databases in ascending order.
func (d Databases) All() iter.Seq[Database] {
	return func(yield func(Database) bool) {
		for database := range Database(MaxDatabase + 1) {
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

func parseDatabase(text string) (database Database, ok bool) {
	n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 8)
	return Database(n), err == nil && n <= MaxDatabase
}

// String returns the set as ParseDatabases reads it.
func (d Databases) String() string {
	var parts []string
	for database := Database(0); database <= MaxDatabase; database++ {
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

// ParseNumbers parses a list of the numbers that users have for databases, such as "0,4-6,100", and returns the stored databases.
func ParseNumbers(text string) (set Databases, ok bool) {
	for part := range strings.SplitSeq(text, ",") {
		if strings.TrimSpace(part) == strconv.Itoa(int(RedisOrdinary)) {
			set |= OnlyDatabase(OrdinaryDatabase)
			continue
		}
		numbers, ok := ParseDatabases(part)
		if !ok {
			return 0, false
		}
		for number := range numbers.All() {
			set |= OnlyDatabase(DatabaseNumber(number).Stored(GuardedZero))
		}
	}
	return set, true
}

// Numbers returns the set as ParseNumbers reads it.
func (d Databases) Numbers() string {
	var guarded Databases // by their numbers
	for database := range d.All() {
		if !database.IsOrdinary() {
			guarded |= OnlyDatabase(Database(database.Number()))
		}
	}
	text := guarded.String()
	if d.Has(OrdinaryDatabase) {
		text = strings.TrimPrefix(text+","+strconv.Itoa(int(RedisOrdinary)), ",")
	}
	return text
}

package users

import (
	"errors"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// numbering says how the text of a right names databases.
type numbering struct {
	parse  func(list string) (kvstore.Databases, error)
	format func(kvstore.Databases) string
}

// inFile returns the numbering of the users file, which all releases must read in the same way. It has the stored databases.
func inFile() numbering {
	parse := func(list string) (kvstore.Databases, error) {
		databases, ok := kvstore.ParseDatabases(list)
		if !ok {
			return 0, fmt.Errorf("the databases must be numbers or ranges between 0 and %d, as in write@2 or read@0,4-6", kvstore.MaxDatabase)
		}
		return databases, nil
	}
	return numbering{parse, kvstore.Databases.String}
}

// forPeople returns the numbering of commands and messages, which is that of Redis clients.
func forPeople() numbering {
	parse := func(list string) (kvstore.Databases, error) {
		databases, ok := kvstore.ParseNumbers(list)
		switch {
		case !ok:
			return 0, errors.New("the databases must be numbers or ranges between 0 and 15, or 100, as in write@2 or read@0,4-6")
		case databases != withImplied(databases):
			// The user would get more than the operator has typed.
			return 0, errors.New("a right for database 100 always covers database 0 too; list both, as in read@0,100, or limit the right to a prefix")
		}
		return databases, nil
	}
	return numbering{parse, func(d kvstore.Databases) string { return withImplied(d).Numbers() }}
}

// withImplied returns all databases that a grant for some covers.
func withImplied(databases kvstore.Databases) kvstore.Databases {
	if databases.Has(kvstore.OrdinaryDatabase) {
		// The file calls the ordinary keys 0, and Redis clients know both as database 0, depending on the cluster.
		databases |= kvstore.OnlyDatabase(kvstore.GuardedZero)
	}
	return databases
}

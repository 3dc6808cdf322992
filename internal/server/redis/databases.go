package redis

import (
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// redisDatabases is the number of databases that clients are told. Tools select each of them, so it does not count
// kvstore.RedisOrdinary.
const redisDatabases = kvstore.MaxDatabase

// isDatabase reports whether clients can select a number.
func isDatabase(number int) bool {
	return number >= 0 && number < redisDatabases || number == int(kvstore.RedisOrdinary)
}

// followDatabase0 takes the present meaning of database 0 for the next command. It returns false if the connection must end.
func (t *session) followDatabase0() bool {
	if t.server.Database0 == nil {
		return true
	}
	meaning, known := t.server.Database0()
	if !known {
		meaning = decision.Guarded // it has all commands, so the client learns that the node is not ready, and nothing else
	}
	if meaning != t.database0 && (t.transaction != nil || t.watch != nil) {
		return false // the keys of the transaction would be in a database that clients no longer see
	}
	t.lacksDatabase0 = !known
	if meaning != t.database0 {
		t.mu.Lock()
		t.database0 = meaning
		t.mu.Unlock()
	}
	return true
}

// databaseOf returns the stored database for a client's number.
func (t *session) databaseOf(number kvstore.DatabaseNumber) kvstore.Database {
	return t.database0.Stored(number)
}

// numberOf returns the number under which the client finds a stored database. ok is false if there is none.
func (t *session) numberOf(database kvstore.Database) (number kvstore.DatabaseNumber, ok bool) {
	switch database {
	case t.databaseOf(t.selected):
		return t.selected, true
	case t.databaseOf(0):
		return 0, true
	default:
		return database.Number(), database != kvstore.GuardedZero
	}
}

// reportedNumber returns the number that the status gives a stored database, so that operators recognize their clients' URLs.
func (s *Server) reportedNumber(database kvstore.Database) kvstore.DatabaseNumber {
	meaning := decision.Ordinary
	if s.Database0 != nil {
		meaning, _ = s.Database0()
	}
	if database.IsOrdinary() && meaning == decision.Ordinary {
		return 0
	}
	return database.Number()
}

package redis

import (
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// redisDatabases is the number of databases that clients are told. Tools select each of them, so it does not count
// kvstore.RedisOrdinary.
const redisDatabases = kvstore.GuardedZero

// isDatabase reports whether clients can select a number.
func isDatabase(number int) bool {
	return number >= 0 && number < redisDatabases || number == kvstore.RedisOrdinary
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
func (t *session) databaseOf(number uint8) uint8 { return t.database0.Stored(number) }

// numberOf returns the number under which the client finds a stored database. ok is false if there is none.
func (t *session) numberOf(database uint8) (number uint8, ok bool) {
	switch database {
	case t.databaseOf(t.selected):
		return t.selected, true
	case t.databaseOf(0):
		return 0, true
	case 0:
		return kvstore.RedisOrdinary, true
	}
	return database, database != kvstore.GuardedZero
}

// reportedNumber returns the number that the status gives a stored database, so that operators recognize their clients' URLs.
func (s *Server) reportedNumber(database uint8) uint8 {
	if database == 0 && s.Database0 != nil {
		if meaning, _ := s.Database0(); meaning != decision.Ordinary {
			return kvstore.RedisOrdinary
		}
	}
	return database % kvstore.GuardedZero
}

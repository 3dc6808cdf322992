package redis

import "github.com/dynamo-kv/dynamo/internal/model/kvstore"

// Commands returns the names of all commands of a database, and whether each is refused.
func Commands(database kvstore.Database) map[string]bool {
	k := newCatalogue()
	out := map[string]bool{}
	for name, cmd := range k.tableOf(database, false) {
		out[name] = cmd.refused
	}
	return out
}

package nodestatus

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// RedisOrderWait describes up to a minute in which most commands for a database of Redis have waited at one node, because
// their connections had earlier commands for other keys.
type RedisOrderWait struct {
	Database int       `json:"database"` // 1 to 15, or 16 for guarded database 0
	Commands uint64    `json:"commands"` // the commands with keys that one node got within a minute
	Waited   uint64    `json:"waited"`   // those that have waited
	Last     time.Time `json:"last"`     // the time of the latest wait
	Client   string    `json:"client"`   // the address of the client that had it
}

// LatestOrderWaits returns the latest entry of each database. It changes all.
func LatestOrderWaits(all []RedisOrderWait) []RedisOrderWait {
	slices.SortFunc(all, func(a, b RedisOrderWait) int {
		return cmp.Or(cmp.Compare(a.Database, b.Database), b.Last.Compare(a.Last))
	})
	return slices.CompactFunc(all, func(a, b RedisOrderWait) bool { return a.Database == b.Database })
}

// addRedisOrderWaits adds the notes that suggest --redis-unordered.
func (n *noteList) addRedisOrderWaits(all []RedisOrderWait) {
	for _, w := range all {
		n.when(true, "%d of %d Redis commands in database %d waited for other keys on their own connection, last at %s for %s; "+
			"if the database has only caches or rate limiters, add it to --redis-unordered; "+
			"an unlock can then overtake a write whose reply the client has not awaited",
			w.Waited, w.Commands, kvstore.Database(w.Database).Number(), w.Last.Format(time.RFC3339), w.Client)
	}
}

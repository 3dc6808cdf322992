package settings

import (
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// database0 is for a number that Database0Of accepts.
func database0() *Limits {
	const guarded, ordinary = int(kvstore.GuardedZero), int(kvstore.RedisOrdinary)
	return &Limits{
		// In release 0.9, 0 stood for ordinary keys.
		Names: map[string]int{"": 0, "guarded": guarded, "ordinary": ordinary, "0": ordinary},
		text:  "guarded, ordinary, or a database between 1 and 15",
		allow: func(v any) bool { return v == ordinary || v.(int) >= 0 && v.(int) <= guarded },
	}
}

// Database0Of returns the meaning in a valid dynamo.Config.RedisDatabase0. It is Explicit if there is one.
func Database0Of(setting int) decision.Database0 {
	database := kvstore.DatabaseNumber(setting).Stored(kvstore.OrdinaryDatabase)
	return decision.Database0{Meaning: decision.Meaning(database), Explicit: setting != 0}
}

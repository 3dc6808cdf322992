package settings

import (
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// database0 is for a number that Database0Of accepts.
func database0() *Limits {
	return &Limits{
		// In release 0.9, 0 stood for ordinary keys.
		Names: map[string]int{"": 0, "guarded": kvstore.GuardedZero, "ordinary": kvstore.RedisOrdinary, "0": kvstore.RedisOrdinary},
		text:  "guarded, ordinary, or a database between 1 and 15",
		allow: func(v any) bool { return v == kvstore.RedisOrdinary || v.(int) >= 0 && v.(int) <= kvstore.GuardedZero },
	}
}

// Database0Of returns the meaning in a valid dynamo.Config.RedisDatabase0. It is Explicit if there is one.
func Database0Of(setting int) decision.Database0 {
	if setting == kvstore.RedisOrdinary {
		return decision.Database0{Meaning: decision.Ordinary, Explicit: true}
	}
	return decision.Database0{Meaning: decision.Meaning(setting), Explicit: setting != 0}
}

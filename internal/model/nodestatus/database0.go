package nodestatus

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// RedisDatabase0 says which keys Redis clients find in database 0.
type RedisDatabase0 struct {
	Meaning string `json:"meaning"` // guarded, ordinary, or the number of the database from 1 to 15 that it stands for
	// Decided means that the meaning holds for the whole cluster. During the upgrade from release 0.9, each node follows its own setting.
	Decided bool `json:"decided"`
	// Explicit means that an operator has chosen the meaning, or that the cluster has inherited it. Otherwise it is the default.
	Explicit bool `json:"explicit"`
	// IgnoredSetting is this node's --redis-database-0, if that contradicts the meaning.
	IgnoredSetting string `json:"ignored_setting,omitempty"`
}

func redisDatabase0Of(st *telemetry.ClusterStatus) RedisDatabase0 {
	if st.Cluster == 0 {
		return RedisDatabase0{}
	}
	d := st.Database0
	out := RedisDatabase0{Meaning: d.Meaning.String(), Decided: d.IsDecided(), Explicit: d.Explicit}
	if st.IgnoresDatabase0Setting() {
		out.IgnoredSetting = st.Database0Setting.Meaning.String()
	}
	return out
}

// differentDatabases0 returns Status.DifferentRedisDatabase0.
func differentDatabases0(st *telemetry.ClusterStatus) map[string]int {
	if st.Database0.IsDecided() {
		return nil // the members differ only until they have heard of the decision
	}
	return differentValues(st, func(m *core.Member) int { return int(m.RedisDatabase0) })
}

// addDatabase0 adds the notes about settings that concern Redis database 0.
func (n *noteList) addDatabase0(st *Status) {
	d := &st.RedisDatabase0
	n.urgentWhen(len(st.DifferentRedisDatabase0) > 0, "the nodes have different values of --redis-database-0, so the keys that a Redis client "+
		"finds depend on its node; give all nodes the same value: %s", describeByValue(st.DifferentRedisDatabase0))
	n.when(d.IgnoredSetting != "", "this node ignores --redis-database-0 %s, because the cluster's Redis database 0 is %s; "+
		"remove the setting, or use 'dynamo layout set --redis-database-0 %[1]s'", d.IgnoredSetting, d.Meaning)
	isLimited := slices.ContainsFunc(st.Caches, func(c Cache) bool { return c.Database == int(kvstore.GuardedZero) })
	n.when(isLimited && d.Meaning != "" && d.Meaning != decision.Guarded.String(),
		"--cache-limit for database 0 does not apply to Redis clients, because the cluster's Redis database 0 is %s", d.Meaning)
}

// LacksMajority reports whether Redis database 0 is guarded, and this node reaches at most half of all members. Most keys of that
// database are then unavailable here.
func LacksMajority(st *telemetry.ClusterStatus, reaches func(*telemetry.MemberStatus) bool) bool {
	if st.Database0.Meaning == decision.Ordinary {
		return false
	}
	var reached, lost int
	for i := range st.Members {
		switch m := &st.Members[i]; {
		case m.State == core.Left:
		case reaches(m):
			reached++
		default:
			lost++
		}
	}
	return reached <= lost
}

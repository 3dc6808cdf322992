package backup

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

// HasGuardedZero reports whether a block names keys of kvstore.GuardedZero, which need a newer format than other guarded keys.
func (b *Block) HasGuardedZero() bool {
	return b.Through.Database == kvstore.GuardedZero || slices.ContainsFunc(b.Records, func(r Record) bool { return r.Database == kvstore.GuardedZero })
}

// StoresGuardedZero reports whether a program that sends this FormatHeader can store such keys.
func StoresGuardedZero(format string) bool {
	n, _ := strconv.Atoi(format) // 0 without the header
	return n >= formatGuardedZero
}

// recordedDatabase0 returns Head.RedisDatabase0 for a cluster.
func recordedDatabase0(st *nodestatus.Status) string {
	if len(st.DifferentRedisDatabase0) > 0 {
		return ""
	}
	return st.RedisDatabase0.Meaning
}

// CheckDatabase0 returns an error that wraps ErrInvalid if Redis clients of a cluster might not find the keys that they had in
// database 0. source is the meaning of that database where the keys come from, or empty if that is not known.
func CheckDatabase0(source string, cluster nodestatus.RedisDatabase0) error {
	switch {
	case source == cluster.Meaning:
	case cluster.Meaning == "" && source == decision.Guarded.String():
		return invalid(fmt.Errorf("the keys come from a cluster whose Redis database 0 is %s, which release 0.9 lacks; upgrade this cluster first", source))
	case cluster.Meaning == "": // release 0.9 does not tell its setting
	case source != "":
		return invalid(fmt.Errorf("the keys come from a cluster whose Redis database 0 is %s, but here it is %s, so Redis clients would not find them; "+
			"first run 'dynamo layout set --redis-database-0 %[1]s'; if no Redis client needs them in database 0, add --redis-database-0 %[2]s instead",
			source, cluster.Meaning))
	case !cluster.Explicit:
		return invalid(fmt.Errorf("the file does not say which keys were Redis database 0, and here that database is %s, so Redis clients might not find them; "+
			"first run 'dynamo layout set --redis-database-0 ordinary', or give it the number that the old nodes had as --redis-database-0; "+
			"if no Redis client needs the keys in database 0, add --redis-database-0 %[1]s instead", cluster.Meaning))
	}
	return nil
}

// prepareDatabase0 resolves the number in RestoreOptions.Database, and checks that the restore hides no keys from Redis clients.
// hasGuardedZero is false if the backup is known to have no key of kvstore.GuardedZero.
func (r *restoring) prepareDatabase0(head *Head, hasGuardedZero bool) error {
	source := head.RedisDatabase0
	if source == "" && head.Cluster == r.Nodes.cluster { // an older program has made the backup
		source = r.Nodes.Database0.Meaning
	}
	meaning, isKnown := decision.ParseMeaning(source)
	switch {
	case r.Database == nil:
	case meaning == decision.Guarded && hasGuardedZero:
		r.only = new(decision.Guarded.Stored(*r.Database))
	default:
		// Without such keys the number 0 can only mean the ordinary ones, as it does for operators who have no Redis clients.
		r.only = new(decision.Ordinary.Stored(*r.Database))
	}
	if r.SkipGuarded && meaning != decision.Ordinary {
		r.Nodes.tell(SkipWarning)
	}
	if r.Database0 != "" {
		return CheckDatabase0(r.Database0, r.Nodes.Database0)
	}
	isEmpty := meaning == decision.Guarded && !hasGuardedZero
	if isKnown && (isEmpty || !r.selectsDatabase(meaning.Database())) {
		return nil
	}
	return CheckDatabase0(source, r.Nodes.Database0)
}

// SkipWarning is for a user who leaves out guarded keys, although Redis database 0 has such keys.
const SkipWarning = "warning: --skip-guarded also omits Redis database 0, which is guarded"

// warnOfSkipping tells the user if leaving out the cluster's guarded keys leaves out Redis database 0.
func (n *Nodes) warnOfSkipping(skipGuarded bool) {
	if meaning, _ := decision.ParseMeaning(n.Database0.Meaning); skipGuarded && meaning != decision.Ordinary {
		n.tell(SkipWarning)
	}
}

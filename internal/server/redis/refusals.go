package redis

import (
	"maps"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/server/redis/refusal"
)

// The reasons why some commands do not exist, and what to use in place of them.
const (
	useGuarded   = "use database 1 (SELECT 1, or redis://host:port/1), whose keys are guarded"
	noWatch      = "two nodes could change the key at the same time without noticing it"
	orLocal      = "; for sessions and rate limits, see the --redis-conditions setting"
	noConditions = "ERR NX and XX are not supported: two nodes could fulfil the condition at the same time, so it would not work as a lock; " + useGuarded + orLocal
	noConsensus  = "two nodes could execute it at the same time, so it would not work as a lock"
	noChange     = "it reads and writes in two steps, and would lose concurrent writes"
	noScripts    = "database 0 runs no scripts, because two nodes could run them at the same time"
	notYet       = "this type of value is not supported; keep the data in strings"
)

// refusedCommands has the commands that would not do here what they do in Redis. addAdvice says where they work instead.
func refusedCommands() []command {
	var all []command
	for _, group := range []struct{ why, names string }{
		{noWatch, "watch unwatch"},
		{noConsensus, "setnx hsetnx msetnx renamenx"},
		{"the keys of database 0 have no versions", "guard.version"},
		{noChange, "append setrange"},
		{"two keys cannot change together; write the new key, and then delete the old one", "copy smove lmove rpoplpush blmove brpoplpush"},
		{noScripts, "eval eval_ro evalsha evalsha_ro script"},
		{"there are no functions; send a script with EVAL, and " + useGuarded, "fcall fcall_ro function"},
		{notYet, "lpush rpush lpushx rpushx lpop rpop llen lrange lindex linsert lset lrem ltrim lpos lmpop blpop brpop blmpop"},
		{notYet, "xadd xack xautoclaim xclaim xdel xgroup xinfo xlen xpending xrange xread xreadgroup xrevrange xsetid xtrim"},
		{"sorted sets would not merge", strings.Join(slices.Collect(maps.Keys(sortedSetCommands())), " ")},
		{"a command can use only one sorted set; combine several in a script", "zdiff zdiffstore zinter zintercard zinterstore zunion zunionstore zrangestore zmpop"},
		{"no command waits for a key; poll with ZPOPMIN or ZPOPMAX", "bzmpop bzpopmax bzpopmin"},
		{notYet, "setbit getbit bitcount bitfield bitfield_ro bitop bitpos pfadd pfcount pfmerge pfdebug pfselftest"},
		{notYet, "geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore"},
		{"numbers with a fraction do not add up to the same sum on all nodes, unlike those of INCRBY", "incrbyfloat hincrbyfloat"},
		{"two nodes could remove and return the same member", "spop"},
		{"database 0 does not pick members at random", "srandmember"},
		{"a command can use only one set; read each with SMEMBERS", "sinter sintercard sinterstore sunion sunionstore sdiff sdiffstore"},
		{"fields are not picked at random; read them with HKEYS", "hrandfield"},
		{"only a whole key can expire; use EXPIRE", "hexpire hpexpire hexpireat hpexpireat hpersist httl hpttl hexpiretime hpexpiretime"},
		{"channels are not sharded; use PUBLISH and SUBSCRIBE", "ssubscribe sunsubscribe spublish"},
		{"a node knows only its own subscribers, so its answer would be incomplete", "pubsub"},
		{"use dynamo backup and dynamo restore", "dump restore restore-asking migrate save bgsave bgrewriteaof lastsave"},
		{"the keys are on many nodes, which cannot delete all of them in one step; delete the keys that SCAN finds", "flushall"},
		{"database 0 has the ordinary keys of all interfaces; " + useFlushable, "flushdb"},
		{"keys cannot change their database; write the new key, and then delete the old one", "swapdb move"},
		{"use the dynamo command to inspect and change the cluster", "replicaof slaveof failover psync sync replconf asking shutdown"},
		{"use dynamo top to find hot keys and slow requests, and dynamo keys --sizes to find large keys", "monitor latency object"},
		{"this database does not offer it", "sort sort_ro lcs debug module waitaof lolwut"},
	} {
		all = append(all, refuseAll(group.why, group.names)...)
	}
	return all
}

// refusedWithGuardedKeys has the commands that the databases with guarded keys refuse for a reason of their own.
func refusedWithGuardedKeys() []command {
	return refuseAll("send a script that reads and writes these keys", "copy smove sinter sintercard sinterstore sunion sunionstore sdiff sdiffstore")
}

// addAdvice completes the refusals of database 0 with the database and the setting that have the command.
func (k *catalogue) addAdvice() {
	for _, table := range []map[string]*command{k.ordinary, k.local} {
		for name, cmd := range table {
			if cmd.flags&refused == 0 {
				continue
			}
			switch k.whyRefused(name, nil) {
			case refusal.NeedsGuarded:
				cmd.about += "; " + useGuarded
			case refusal.NeedsConditions:
				cmd.about += "; " + useGuarded + orLocal
			default:
			}
		}
	}
}

func refuseAll(why, names string) (all []command) {
	for name := range strings.FieldsSeq(names) {
		all = append(all, command{name: name, arity: -1, flags: refused, run: refuse, about: why})
	}
	return all
}

// refuse is the handler that says why a command does not exist.
func refuse(c *call, _ [][]byte) { c.fail(refusalFor(c.command.name, c.command.about)) }

func refusalFor(name, why string) string {
	return "ERR " + strings.ToUpper(name) + " is not supported: " + why
}

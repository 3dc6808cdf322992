package commands

import (
	"slices"
	"strings"
)

// usage has the arguments that some commands share.
type usage struct{ names, arguments string }

// Usages returns the arguments of each command that has any, for COMMAND DOCS. Optional ones are in brackets, which do not nest.
func Usages() map[string]string {
	usages := map[string]string{}
	for _, row := range slices.Concat(usagesForValues(), usagesForQueues(), otherUsages()) {
		for name := range strings.FieldsSeq(row.names) {
			usages[name] = row.arguments
		}
	}
	return usages
}

func usagesForValues() []usage {
	const (
		expiry  = "EX seconds|PX ms|EXAT time|PXAT time-ms"
		limit   = " [LIMIT offset count]"
		counted = "numkeys key [key ...]"
		weights = " [WEIGHTS weight ...] [AGGREGATE SUM|MIN|MAX]"
	)
	return []usage{
		{"get getdel strlen incr decr smembers scard hgetall hkeys hvals hlen zcard type guard.version", "key"},
		{"ttl pttl expiretime pexpiretime persist", "key"},
		{"mget del unlink exists touch watch sunion sinter sdiff", "key [key ...]"},
		{"set", "key value [NX|XX] [GET] [" + expiry + "|KEEPTTL]"},
		{"getex", "key [" + expiry + "|PERSIST]"},
		{"getset setnx append", "key value"},
		{"mset msetnx", "key value [key value ...]"},
		{"setex", "key seconds value"},
		{"psetex", "key ms value"},
		{"getrange substr zremrangebyrank", "key first last"},
		{"setrange", "key offset value"},
		{"incrby decrby incrbyfloat", "key amount"},

		{"sadd srem smismember zrem zmscore", "key member [member ...]"},
		{"sismember zscore", "key member"},
		{"sscan hscan zscan", "key cursor [MATCH pattern] [COUNT count]"},
		{"spop srandmember zpopmin zpopmax", "key [count]"},
		{"smove", "source destination member"},
		{"sunionstore sinterstore sdiffstore", "destination key [key ...]"},
		{"sintercard zintercard", counted + " [LIMIT count]"},

		{"hset hmset", "key field value [field value ...]"},
		{"hget hexists hstrlen", "key field"},
		{"hmget hdel", "key field [field ...]"},
		{"hincrby hincrbyfloat", "key field amount"},
		{"hsetnx", "key field value"},
		{"hrandfield", "key [count] [WITHVALUES]"},

		{"zadd", "key [NX|XX] [GT|LT] [CH] [INCR] score member [score member ...]"},
		{"zincrby", "key amount member"},
		{"zrank zrevrank", "key member [WITHSCORE]"},
		{"zrandmember", "key [count] [WITHSCORES]"},
		{"zrange", "key first last [BYSCORE|BYLEX] [REV]" + limit + " [WITHSCORES]"},
		{"zrangestore", "destination key first last [BYSCORE|BYLEX] [REV]" + limit},
		{"zrevrange", "key first last [WITHSCORES]"},
		{"zrangebyscore", "key min max [WITHSCORES]" + limit},
		{"zrevrangebyscore", "key max min [WITHSCORES]" + limit},
		{"zrangebylex", "key min max" + limit},
		{"zrevrangebylex", "key max min" + limit},
		{"zcount zlexcount zremrangebyscore zremrangebylex", "key min max"},
		{"zunion zinter", counted + weights + " [WITHSCORES]"},
		{"zdiff", counted + " [WITHSCORES]"},
		{"zunionstore zinterstore", "destination " + counted + weights},
		{"zdiffstore", "destination " + counted},
		{"zmpop", counted + " MIN|MAX [COUNT count]"},
		{"bzmpop", "timeout " + counted + " MIN|MAX [COUNT count]"},

		{"setbit", "key offset value"},
		{"getbit", "key offset"},
		{"bitcount", "key [first last] [BYTE|BIT]"},
		{"bitpos", "key bit [first] [last] [BYTE|BIT]"},
		{"bitop", "AND|OR|XOR|NOT destination key [key ...]"},
		{"bitfield", "key [GET type offset] [SET type offset value] [INCRBY type offset amount] [OVERFLOW WRAP|SAT|FAIL]"},
		{"bitfield_ro", "key [GET type offset]"},
	}
}

func usagesForQueues() []usage {
	const (
		pop     = "numkeys key [key ...] LEFT|RIGHT [COUNT count]"
		streams = "STREAMS key [key ...] id [id ...]"
	)
	return []usage{
		{"llen xlen", "key"},
		{"lpush rpush lpushx rpushx", "key element [element ...]"},
		{"lpop rpop", "key [count]"},
		{"lindex", "key index"},
		{"lrange ltrim", "key first last"},
		{"lpos", "key element [RANK rank] [COUNT count] [MAXLEN length]"},
		{"lset", "key index element"},
		{"linsert", "key BEFORE|AFTER pivot element"},
		{"lrem", "key count element"},
		{"lmove", "source destination LEFT|RIGHT LEFT|RIGHT"},
		{"blmove", "source destination LEFT|RIGHT LEFT|RIGHT timeout"},
		{"rpoplpush", "source destination"},
		{"brpoplpush", "source destination timeout"},
		{"lmpop", pop},
		{"blmpop", "timeout " + pop},
		{"blpop brpop bzpopmin bzpopmax", "key [key ...] timeout"},

		{"xadd", "key [NOMKSTREAM] [MAXLEN length|MINID id] [LIMIT count] id field value [field value ...]"},
		{"xtrim", "key MAXLEN|MINID threshold [LIMIT count]"},
		{"xdel", "key id [id ...]"},
		{"xsetid", "key id [ENTRIESADDED count] [MAXDELETEDID id]"},
		{"xrange", "key first last [COUNT count]"},
		{"xrevrange", "key last first [COUNT count]"},
		{"xread", "[COUNT count] [BLOCK ms] " + streams},
		{"xreadgroup", "GROUP group consumer [COUNT count] [BLOCK ms] [NOACK] " + streams},
		{"xack", "key group id [id ...]"},
		{"xpending", "key group [IDLE ms] [first last count] [consumer]"},
		{"xclaim", "key group consumer min-idle-ms id [id ...] [IDLE ms] [TIME time-ms] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID id]"},
		{"xautoclaim", "key group consumer min-idle-ms first [COUNT count] [JUSTID]"},
		{"xgroup xinfo", "subcommand [key] [argument ...]"},
	}
}

func otherUsages() []usage {
	return []usage{
		{"rename renamenx", "source destination"},
		{"copy", "source destination [DB selected] [REPLACE]"},
		{"flushdb", "[SYNC|ASYNC]"},
		{"expire", "key seconds [NX|XX|GT|LT]"},
		{"pexpire", "key ms [NX|XX|GT|LT]"},
		{"expireat", "key time [NX|XX|GT|LT]"},
		{"pexpireat", "key time-ms [NX|XX|GT|LT]"},
		{"scan", "cursor [MATCH pattern] [COUNT count] [TYPE type]"},
		{"keys", "pattern"},

		{"eval eval_ro", "script numkeys [key ...] [argument ...]"},
		{"evalsha evalsha_ro", "sha numkeys [key ...] [argument ...]"},
		{"publish", "channel message"},
		{"subscribe", "channel [channel ...]"},
		{"psubscribe", "pattern [pattern ...]"},
		{"unsubscribe", "[channel ...]"},
		{"punsubscribe", "[pattern ...]"},

		{"auth", "[user] secret"},
		{"hello", "[2|3] [AUTH user secret] [SETNAME name]"},
		{"ping", "[message]"},
		{"echo", "message"},
		{"select", "database"},
		{"wait", "copies timeout-ms"},
		{"info", "[section ...]"},
		{"script client sentinel config acl cluster memory slowlog pubsub", "subcommand [argument ...]"},
		{"command", "[subcommand] [argument ...]"},
	}
}

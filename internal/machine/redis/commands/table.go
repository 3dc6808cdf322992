package commands

// Why ordinary keys lack a command.
const (
	noWatch     = "two nodes could change the key at the same time without noticing it"
	noConsensus = "two nodes could execute it at the same time, so it would not work as a lock"
	noChange    = "it reads and writes in two steps, and would lose concurrent writes"
	noScripts   = "ordinary keys have no scripts, because two nodes could run them at the same time"
	noFractions = "numbers with a fraction do not add up to the same sum on all nodes, unlike those of INCRBY"
	noTwoKeys   = "several ordinary keys cannot be used in one step"
	noSorted    = "sorted sets would not merge"
	noLists     = "lists would not merge, and two nodes could pop the same element"
	noStreams   = "streams would not merge, and two nodes could give out the same ID"
	noBits      = "concurrent changes of single bits would not merge"
)

// Flags that many commands for lists and streams share.
const (
	readsQueue  = Reads | NeedsQueues
	writesQueue = Writes | NeedsQueues
	popsQueue   = Reads | Writes | NeedsQueues
	blockingPop = popsQueue | Atomic | Blocks
)

// Groups returns the commands that some database has.
func Groups() []Group {
	return []Group{
		{"strings", "string", forStrings()},
		{"counters", "string", forCounters()},
		{"sets", "set", forSets()},
		{"hashes", "hash", forHashes()},
		{"sorted sets", "sorted-set", forSortedSets()},
		{"lists", "list", forLists()},
		{"streams", "stream", forStreams()},
		{"bitmaps", "bitmap", forBitmaps()},
		{"keys", "generic", forKeys()},
		{"expiry", "generic", forExpiry()},
		{"transactions", "transactions", forTransactions()},
		{"scripts", "scripting", forScripts()},
		{"key listings", "generic", forListings()},
		{"messages", "pubsub", forMessages()},
		{"connection", "connection", forConnections()},
		{"for tools", "server", forTools()},
	}
}

func forStrings() []Command {
	return []Command{
		{"get", 2, OneKey, Reads, Everywhere, "the value of a key", ""},
		{"set", -3, OneKey, Writes | SetOptions, Everywhere, "replaces a value; with EX, PX, EXAT, PXAT, KEEPTTL and GET, and for guarded keys NX and XX", ""},
		{"mget", -2, OnlyKeys, Reads | Collects, Everywhere, "the values of several keys", ""},
		{"mset", -3, Pairs, Writes, Everywhere, "writes several keys, atomically if they are guarded", ""},
		{"getdel", 2, OneKey, Reads | Writes, Everywhere, "reads and deletes a key", ""},
		{"getex", -2, OneKey, Reads | Writes, Everywhere, "reads a value and changes when it expires", ""},
		{"getset", 3, OneKey, Reads | Writes, Everywhere, "SET with GET", ""},
		{"setex", 4, OneKey, Writes, Everywhere, "SET with EX", ""},
		{"psetex", 4, OneKey, Writes, Everywhere, "SET with PX", ""},
		{"strlen", 2, OneKey, Reads, Everywhere, "the length of a value", ""},
		{"getrange", 4, OneKey, Reads, Everywhere, "part of a value", ""},
		{"substr", 4, OneKey, Reads, Everywhere, "GETRANGE", ""},
		{"setnx", 3, OneKey, Writes, Conditions, "SET with NX", noConsensus},
		{"msetnx", -3, Pairs, Writes | Atomic, Guarded, "sets several values if none of the keys exists", noConsensus},
		{"append", 3, OneKey, Writes, Guarded, "adds to the end of a value", noChange},
		{"setrange", 4, OneKey, Writes, Guarded, "replaces part of a value", noChange},
	}
}

func forCounters() []Command {
	return []Command{
		{"incr", 2, OneKey, Reads | Writes, Everywhere, "adds 1 to a number", ""},
		{"decr", 2, OneKey, Reads | Writes, Everywhere, "subtracts 1 from a number", ""},
		{"incrby", 3, OneKey, Reads | Writes, Everywhere, "adds to a number", ""},
		{"decrby", 3, OneKey, Reads | Writes, Everywhere, "subtracts from a number", ""},
		{"incrbyfloat", 3, OneKey, Reads | Writes, Guarded, "adds a fraction to a number", noFractions},
	}
}

func forSets() []Command {
	return []Command{
		{"sadd", -3, OneKey, Writes, Everywhere, "adds members to a set", ""},
		{"srem", -3, OneKey, Writes, Everywhere, "removes members from a set", ""},
		{"smembers", 2, OneKey, Reads, Everywhere, "all members of a set", ""},
		{"sismember", 3, OneKey, Reads | ByName, Everywhere, "whether a set has a member", ""},
		{"smismember", -3, OneKey, Reads | ByName, Everywhere, "whether a set has each of the given members", ""},
		{"scard", 2, OneKey, Reads, Everywhere, "the number of members", ""},
		{"sscan", -3, OneKey, Reads, Everywhere, "all members of a set in one reply; with MATCH", ""},
		{"spop", -2, OneKey, Reads | Writes, Guarded, "removes random members from a set", "two nodes could remove and return the same member"},
		{"srandmember", -2, OneKey, Reads | Slow, Guarded, "random members of a set", "members of ordinary keys are not picked at random"},
		{"sunion", -2, OnlyKeys, Reads | Atomic, Guarded, "the members of any of the sets", noTwoKeys},
		{"sinter", -2, OnlyKeys, Reads | Atomic, Guarded, "the members that all sets have", noTwoKeys},
		{"sdiff", -2, OnlyKeys, Reads | Atomic, Guarded, "the members that only the first set has", noTwoKeys},
		{"sunionstore", -3, OnlyKeys, Reads | Writes | IntoFirst | Atomic, Guarded, "stores the result of SUNION in the first key", noTwoKeys},
		{"sinterstore", -3, OnlyKeys, Reads | Writes | IntoFirst | Atomic, Guarded, "stores the result of SINTER in the first key", noTwoKeys},
		{"sdiffstore", -3, OnlyKeys, Reads | Writes | IntoFirst | Atomic, Guarded, "stores the result of SDIFF in the first key", noTwoKeys},
		{"sintercard", -3, CountedFirst, Reads | Atomic, Guarded, "the number of members that all sets have", noTwoKeys},
		{"smove", 4, TwoKeys, Reads | Writes | Atomic, Guarded, "moves a member to another set", noTwoKeys},
	}
}

func forHashes() []Command {
	return []Command{
		{"hset", -4, OneKey, Writes, Everywhere, "sets fields of a hash", ""},
		{"hmset", -4, OneKey, Writes, Everywhere, "HSET with the reply OK", ""},
		{"hget", 3, OneKey, Reads | ByName, Everywhere, "the value of a field", ""},
		{"hmget", -3, OneKey, Reads | ByName, Everywhere, "the values of the given fields", ""},
		{"hgetall", 2, OneKey, Reads, Everywhere, "all fields with their values", ""},
		{"hdel", -3, OneKey, Writes, Everywhere, "removes fields from a hash", ""},
		{"hkeys", 2, OneKey, Reads, Everywhere, "the names of all fields", ""},
		{"hvals", 2, OneKey, Reads, Everywhere, "the values of all fields", ""},
		{"hlen", 2, OneKey, Reads, Everywhere, "the number of fields", ""},
		{"hexists", 3, OneKey, Reads | ByName, Everywhere, "whether a hash has a field", ""},
		{"hstrlen", 3, OneKey, Reads | ByName, Everywhere, "the length of a field's value", ""},
		{"hincrby", 4, OneKey, Reads | Writes, Everywhere, "adds to the number in a field", ""},
		{"hscan", -3, OneKey, Reads, Everywhere, "all fields in one reply; with MATCH", ""},
		{"hsetnx", 4, OneKey, Writes, Conditions, "sets a field unless it exists", noConsensus},
		{"hincrbyfloat", 4, OneKey, Reads | Writes, Guarded, "adds a fraction to the number in a field", noFractions},
		{"hrandfield", -2, OneKey, Reads | Slow, Guarded, "random fields of a hash", "ordinary keys do not pick fields at random"},
	}
}

func forSortedSets() []Command {
	return []Command{
		// With INCR, ZADD shows a score.
		{"zadd", -4, OneKey, Reads | Writes, Guarded, "adds members to a sorted set, or changes their scores; with NX, XX, GT, LT, CH and INCR", noSorted},
		{"zincrby", 4, OneKey, Reads | Writes, Guarded, "adds to the score of a member", noSorted},
		{"zrem", -3, OneKey, Writes, Guarded, "removes members from a sorted set", noSorted},
		{"zpopmin", -2, OneKey, Reads | Writes, Guarded, "removes the members with the lowest scores", noSorted},
		{"zpopmax", -2, OneKey, Reads | Writes, Guarded, "removes the members with the highest scores", noSorted},
		{"zcard", 2, OneKey, Reads, Guarded, "the number of members of a sorted set", noSorted},
		{"zscore", 3, OneKey, Reads, Guarded, "the score of a member", noSorted},
		{"zmscore", -3, OneKey, Reads, Guarded, "the scores of the given members", noSorted},
		{"zrank", -3, OneKey, Reads, Guarded, "the rank of a member, from the lowest score", noSorted},
		{"zrevrank", -3, OneKey, Reads, Guarded, "the rank of a member, from the highest score", noSorted},
		{"zrandmember", -2, OneKey, Reads | Slow, Guarded, "random members of a sorted set", noSorted},
		{"zscan", -3, OneKey, Reads, Guarded, "all members of a sorted set in one reply; with MATCH", noSorted},
		{"zrange", -4, OneKey, Reads, Guarded, "the members in a range; with BYSCORE, BYLEX, REV, LIMIT and WITHSCORES", noSorted},
		{"zrevrange", -4, OneKey, Reads, Guarded, "ZRANGE with REV", noSorted},
		{"zrangebyscore", -4, OneKey, Reads, Guarded, "ZRANGE with BYSCORE", noSorted},
		{"zrevrangebyscore", -4, OneKey, Reads, Guarded, "ZRANGE with BYSCORE and REV", noSorted},
		{"zrangebylex", -4, OneKey, Reads, Guarded, "ZRANGE with BYLEX", noSorted},
		{"zrevrangebylex", -4, OneKey, Reads, Guarded, "ZRANGE with BYLEX and REV", noSorted},
		{"zcount", 4, OneKey, Reads, Guarded, "the number of members between two scores", noSorted},
		{"zlexcount", 4, OneKey, Reads, Guarded, "the number of members between two names", noSorted},
		{"zremrangebyrank", 4, OneKey, Writes, Guarded, "removes the members between two ranks", noSorted},
		{"zremrangebyscore", 4, OneKey, Writes, Guarded, "removes the members between two scores", noSorted},
		{"zremrangebylex", 4, OneKey, Writes, Guarded, "removes the members between two names", noSorted},
		{"zrangestore", -5, TwoKeys, Reads | Writes | IntoFirst | Atomic, Guarded, "stores the result of ZRANGE in the first key", noSorted},
		{"zmpop", -4, CountedFirst, Reads | Writes | Atomic, Guarded, "ZPOPMIN or ZPOPMAX for the first of the keys that exists", noSorted},
		{"bzpopmin", -3, BeforeLast, blockingPop, Guarded, "waits for a member in one of the keys, and removes the lowest one", noSorted},
		{"bzpopmax", -3, BeforeLast, blockingPop, Guarded, "waits for a member in one of the keys, and removes the highest one", noSorted},
		{"bzmpop", -5, CountedSecond, blockingPop, Guarded, "ZMPOP that waits for a member", noSorted},
		{"zunion", -3, CountedFirst, Reads | Atomic, Guarded, "the members of any of the sets or sorted sets, with merged scores", noSorted},
		{"zinter", -3, CountedFirst, Reads | Atomic, Guarded, "the members that all sets or sorted sets have, with merged scores", noSorted},
		{"zdiff", -3, CountedFirst, Reads | Atomic, Guarded, "the members that only the first set or sorted set has", noSorted},
		{"zintercard", -3, CountedFirst, Reads | Atomic, Guarded, "the number of members that ZINTER returns", noSorted},
		{"zunionstore", -4, KeyAndCounted, Reads | Writes | IntoFirst | Atomic, Guarded, "stores the result of ZUNION in the first key", noSorted},
		{"zinterstore", -4, KeyAndCounted, Reads | Writes | IntoFirst | Atomic, Guarded, "stores the result of ZINTER in the first key", noSorted},
		{"zdiffstore", -4, KeyAndCounted, Reads | Writes | IntoFirst | Atomic, Guarded, "stores the result of ZDIFF in the first key", noSorted},
	}
}

func forLists() []Command {
	return []Command{
		{"lpush", -3, OneKey, writesQueue, Guarded, "adds elements at the left end of a list", noLists},
		{"rpush", -3, OneKey, writesQueue, Guarded, "adds elements at the right end of a list", noLists},
		{"lpushx", -3, OneKey, writesQueue, Guarded, "LPUSH if the list exists", noLists},
		{"rpushx", -3, OneKey, writesQueue, Guarded, "RPUSH if the list exists", noLists},
		{"lpop", -2, OneKey, popsQueue, Guarded, "removes elements from the left end", noLists},
		{"rpop", -2, OneKey, popsQueue, Guarded, "removes elements from the right end", noLists},
		{"llen", 2, OneKey, readsQueue, Guarded, "the number of elements", noLists},
		{"lindex", 3, OneKey, readsQueue, Guarded, "the element at a position", noLists},
		{"lrange", 4, OneKey, readsQueue, Guarded, "the elements between two positions", noLists},
		{"lpos", -3, OneKey, readsQueue, Guarded, "the positions of an element; with RANK, COUNT and MAXLEN", noLists},
		{"lset", 4, OneKey, writesQueue, Guarded, "replaces the element at a position", noLists},
		{"linsert", 5, OneKey, writesQueue, Guarded, "adds an element before or after another one", noLists},
		{"lrem", 4, OneKey, writesQueue, Guarded, "removes the elements with a value", noLists},
		{"ltrim", 4, OneKey, writesQueue, Guarded, "keeps only the elements between two positions", noLists},
		{"lmove", 5, TwoKeys, popsQueue | Atomic, Guarded, "moves an element from an end of one list to an end of another", noLists},
		{"rpoplpush", 3, TwoKeys, popsQueue | Atomic, Guarded, "LMOVE with RIGHT and LEFT", noLists},
		{"lmpop", -4, CountedFirst, popsQueue | Atomic, Guarded, "LPOP or RPOP for the first of the keys that exists", noLists},
		{"blpop", -3, BeforeLast, blockingPop, Guarded, "waits for an element in one of the keys, and removes it from the left end", noLists},
		{"brpop", -3, BeforeLast, blockingPop, Guarded, "waits for an element in one of the keys, and removes it from the right end", noLists},
		{"blmove", 6, TwoKeys, blockingPop, Guarded, "LMOVE that waits for an element", noLists},
		{"brpoplpush", 4, TwoKeys, blockingPop, Guarded, "RPOPLPUSH that waits for an element", noLists},
		{"blmpop", -5, CountedSecond, blockingPop, Guarded, "LMPOP that waits for an element", noLists},
	}
}

func forStreams() []Command {
	return []Command{
		{"xadd", -5, OneKey, writesQueue, Guarded, "adds an entry to a stream; with NOMKSTREAM, MAXLEN and MINID", noStreams},
		{"xtrim", -4, OneKey, writesQueue, Guarded, "removes the oldest entries", noStreams},
		{"xdel", -3, OneKey, writesQueue, Guarded, "removes entries by their IDs", noStreams},
		{"xsetid", -3, OneKey, writesQueue, Guarded, "sets the last ID of a stream", noStreams},
		{"xlen", 2, OneKey, readsQueue, Guarded, "the number of entries", noStreams},
		{"xrange", -4, OneKey, readsQueue, Guarded, "the entries between two IDs", noStreams},
		{"xrevrange", -4, OneKey, readsQueue, Guarded, "XRANGE from the newest entry", noStreams},
		{"xread", -4, AfterStreams, readsQueue | Atomic | Blocks, Guarded, "the entries behind an ID; with BLOCK it waits for one", noStreams},
		{"xgroup", -2, SecondKey, writesQueue, Guarded, "CREATE, SETID, DESTROY, CREATECONSUMER and DELCONSUMER", noStreams},
		{"xreadgroup", -7, AfterStreams, blockingPop, Guarded, "delivers entries to a consumer of a group; with BLOCK it waits for one", noStreams},
		{"xack", -4, OneKey, writesQueue, Guarded, "acknowledges pending entries", noStreams},
		{"xpending", -3, OneKey, readsQueue, Guarded, "the entries that a group has not acknowledged", noStreams},
		{"xclaim", -6, OneKey, popsQueue, Guarded, "gives pending entries to another consumer", noStreams},
		{"xautoclaim", -6, OneKey, popsQueue, Guarded, "XCLAIM for the next idle entries", noStreams},
		{"xinfo", -2, SecondKey, readsQueue, Guarded, "STREAM, GROUPS and CONSUMERS", noStreams},
	}
}

func forBitmaps() []Command {
	return []Command{
		{"setbit", 4, OneKey, Reads | Writes, Guarded, "sets one bit of a value", noBits},
		{"getbit", 3, OneKey, Reads, Guarded, "one bit of a value", noBits},
		{"bitcount", -2, OneKey, Reads, Guarded, "the number of bits that are set", noBits},
		{"bitpos", -3, OneKey, Reads, Guarded, "the position of the first bit that is set or clear", noBits},
		{"bitop", -4, AfterFirst, Reads | Writes | IntoFirst | Atomic, Guarded, "stores AND, OR, XOR or NOT of values in the first key", noBits},
		{"bitfield", -2, OneKey, Reads | Writes, Guarded, "reads and changes integers of any width in a value", noBits},
		{"bitfield_ro", -2, OneKey, Reads, Guarded, "BITFIELD with only GET", noBits},
	}
}

func forKeys() []Command {
	return []Command{
		{"del", -2, OnlyKeys, Writes | Deletes | Sums, Everywhere, "deletes keys", ""},
		{"unlink", -2, OnlyKeys, Writes | Deletes | Sums, Everywhere, "DEL", ""},
		{"exists", -2, OnlyKeys, Reads | Peeks | Sums, Everywhere, "the number of keys that exist", ""},
		{"touch", -2, OnlyKeys, Reads | Sums, Everywhere, "EXISTS", ""},
		{"type", 2, OneKey, Reads | Peeks, Everywhere, "the type of a value", ""},
		{"rename", 3, TwoKeys, Reads | Writes | Atomic, Everywhere, "moves a value to another key; for ordinary keys it copies the value, and then deletes it", ""},
		{"renamenx", 3, TwoKeys, Reads | Writes | Atomic, Guarded, "RENAME unless the new key exists", noConsensus},
		{"copy", -3, TwoKeys, Reads | Writes | IntoSecond | Atomic | NamesDatabase, Guarded, "copies a value and its TTL to another key of the same database", noTwoKeys},
		{"guard.version", 2, OneKey, Reads | ShowsVersion, Guarded, "the value of a key and its version, which is a fencing token", "ordinary keys have no versions"},
		{"flushdb", -1, NoKey, Lists | Writes | NeverFails, Guarded, "deletes all keys one by one", "all interfaces share the ordinary keys"},
	}
}

func forExpiry() []Command {
	return []Command{
		{"expire", -3, OneKey, Writes, Everywhere, "sets when a value expires", ""},
		{"pexpire", -3, OneKey, Writes, Everywhere, "sets when a value expires", ""},
		{"expireat", -3, OneKey, Writes, Everywhere, "sets when a value expires", ""},
		{"pexpireat", -3, OneKey, Writes, Everywhere, "sets when a value expires", ""},
		{"ttl", 2, OneKey, Reads | Peeks | ShowsTTL, Everywhere, "the time until a value expires", ""},
		{"pttl", 2, OneKey, Reads | Peeks | ShowsTTL, Everywhere, "the time until a value expires", ""},
		{"expiretime", 2, OneKey, Reads | Peeks, Everywhere, "when a value expires", ""},
		{"pexpiretime", 2, OneKey, Reads | Peeks, Everywhere, "when a value expires", ""},
		{"persist", 2, OneKey, Writes, Everywhere, "removes a value's TTL", ""},
	}
}

func forTransactions() []Command {
	return []Command{
		{"multi", 1, NoKey, Quick | BeginsTransaction, Everywhere, "begins a transaction; for ordinary keys its commands must have the same key", ""},
		{"exec", 1, NoKey, EndsTransaction | Commits, Everywhere, "executes a transaction in one step", ""},
		{"discard", 1, NoKey, EndsTransaction, Everywhere, "ends a transaction without executing it", ""},
		{"watch", -2, OnlyKeys, Reads | BeginsTransaction, Guarded, "makes the next transaction fail if one of the keys changes", noWatch},
		{"unwatch", 1, NoKey, Queues, Guarded, "ends WATCH", noWatch},
	}
}

func forScripts() []Command {
	return []Command{
		{"eval", -3, Counted, Reads | Writes | Atomic | Queues | HasSource, Conditions, "runs a Lua script", noScripts},
		{"evalsha", -3, Counted, Reads | Writes | Atomic | Queues, Conditions, "EVAL for a script that was loaded at any node", noScripts},
		{"eval_ro", -3, Counted, Reads | Atomic | Queues | HasSource, Conditions, "EVAL for a script that only reads", noScripts},
		{"evalsha_ro", -3, Counted, Reads | Atomic | Queues, Conditions, "EVALSHA for a script that only reads", noScripts},
		{"script", -2, NoKey, PartlyRefused, Conditions, "LOAD, EXISTS and FLUSH", noScripts},
	}
}

func forListings() []Command {
	return []Command{
		{"scan", -2, NoKey, Lists | InScripts, Everywhere, "some keys; with MATCH, COUNT and TYPE", ""},
		{"keys", 2, NoKey, Lists | InScripts, Everywhere, "all keys that match a pattern", ""},
		{"dbsize", 1, NoKey, Lists, Everywhere, "the number of keys; database 100 counts them one by one", ""},
		{"randomkey", 1, NoKey, Lists, Everywhere, "any key", ""},
	}
}

func forMessages() []Command {
	return []Command{
		{"publish", 3, NoKey, Barrier | Queues | InScripts | Publishes, Everywhere, "sends a message to the subscribers at all nodes, and counts them", ""},
		{"subscribe", -2, NoKey, ForSubscribers | Subscribes, Everywhere, "receives the messages of the given channels", ""},
		{"psubscribe", -2, NoKey, ForSubscribers | Subscribes, Everywhere, "receives the messages of the channels that match the given patterns", ""},
		{"unsubscribe", -1, NoKey, ForSubscribers, Everywhere, "ends SUBSCRIBE", ""},
		{"punsubscribe", -1, NoKey, ForSubscribers, Everywhere, "ends PSUBSCRIBE", ""},
		{"pubsub", -2, NoKey, 0, Everywhere, "describes the subscribers at all nodes: CHANNELS, NUMSUB, NUMPAT, SHARDCHANNELS and SHARDNUMSUB", ""},
	}
}

func forConnections() []Command {
	return []Command{
		{"auth", -2, NoKey, Open, Everywhere, "authenticates the client: AUTH [user] secret", ""},
		{"hello", -1, NoKey, Open, Everywhere, "chooses RESP2 or RESP3; with AUTH and SETNAME", ""},
		{"ping", -1, NoKey, Quick | Queues | ForSubscribers, Everywhere, "PONG, or the argument", ""},
		{"echo", 2, NoKey, Quick | Queues, Everywhere, "the argument", ""},
		{"select", 2, NoKey, Queues, Everywhere, "chooses a database; 0 to 15 have guarded keys, and 100 has the ordinary keys", ""},
		{"client", -2, NoKey, PartlyRefused, Everywhere, "ID, INFO, LIST, GETNAME, SETNAME, SETINFO, REPLY, NO-EVICT and NO-TOUCH", ""},
		{"sentinel", -2, NoKey, 0, Everywhere, "names a serving node: GET-MASTER-ADDR-BY-NAME, MASTER, MASTERS, SENTINELS, REPLICAS and SLAVES", ""},
		{"wait", 3, NoKey, Barrier, Everywhere, "the number of additional copies of the connection's writes", ""},
		{"reset", 1, NoKey, Open | ForSubscribers | EndsTransaction, Everywhere, "resets the connection", ""},
		{"quit", -1, NoKey, Open | ForSubscribers | EndsTransaction, Everywhere, "closes the connection", ""},
	}
}

func forTools() []Command {
	return []Command{
		{"info", -1, NoKey, 0, Everywhere, "information about the node, for tools that expect it", ""},
		{"config", -2, NoKey, PartlyRefused, Everywhere, "only GET", ""},
		{"command", -1, NoKey, Inspects | PartlyRefused, Everywhere, "COUNT, LIST, INFO, DOCS and GETKEYS", ""},
		{"role", 1, NoKey, 0, Everywhere, "master, because every node accepts writes", ""},
		{"time", 1, NoKey, Queues | InScripts, Everywhere, "the node's time", ""},
		{"acl", -2, NoKey, PartlyRefused, Everywhere, "only WHOAMI", ""},
		{"cluster", -2, NoKey, 0, Everywhere, "not supported: any node serves any key", ""},
		{"memory", -2, SecondKey, Reads | InScripts | Inspects | PartlyRefused, Everywhere, "only USAGE: the bytes of a key in one replica", ""},
		{"readonly", 1, NoKey, Quick, Everywhere, "OK, because any node serves reads", ""},
		{"readwrite", 1, NoKey, Quick, Everywhere, "OK, because any node serves writes", ""},
		{"slowlog", -2, NoKey, 0, Everywhere, "GET, LEN and RESET for the slow requests of this node, from all interfaces", ""},
	}
}

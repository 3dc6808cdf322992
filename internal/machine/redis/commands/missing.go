package commands

import "strings"

// missing returns the commands of Redis that no database has.
func missing() (all []Command) {
	const (
		noType     = "this type of value is not supported; keep the data in strings"
		useBackups = "use dynamo backup and dynamo restore"
		notSharded = "channels are not sharded; use PUBLISH and SUBSCRIBE"
		notOffered = "this database does not offer it"
	)
	for _, group := range []struct {
		names  string
		flags  Flags
		whyNot string
	}{
		{"fcall fcall_ro function", 0, "there are no functions; send a script with EVAL to a guarded database"},
		{"pfadd pfcount pfmerge pfdebug pfselftest", 0, noType},
		{"geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore", 0, noType},
		{"hexpire hpexpire hexpireat hpexpireat hpersist httl hpttl hexpiretime hpexpiretime", 0, "only a whole key can expire; use EXPIRE"},
		{"ssubscribe sunsubscribe", ForSubscribers, notSharded},
		{"spublish", 0, notSharded},
		{"dump restore restore-asking migrate save bgsave bgrewriteaof", 0, useBackups},
		{"lastsave", Inspects, useBackups},
		{"flushall", NeverFails, "the keys are on many nodes, which cannot delete all of them in one step; delete the keys that SCAN finds"},
		{"swapdb move", 0, "keys cannot change their database; write the new key, and then delete the old one"},
		{"replicaof slaveof failover psync sync replconf asking shutdown", 0, "use the dynamo command to inspect and change the cluster"},
		{"monitor latency object", Inspects, "use dynamo top to find hot keys and slow requests, and dynamo keys --sizes to find large keys"},
		{"sort sort_ro lcs debug module waitaof", 0, notOffered},
		{"lolwut", Inspects, notOffered},
	} {
		for name := range strings.FieldsSeq(group.names) {
			all = append(all, Command{Name: name, Arity: -1, Flags: group.flags, Where: Nowhere, WhyNot: group.whyNot})
		}
	}
	return all
}

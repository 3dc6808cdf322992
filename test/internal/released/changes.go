package released

import (
	"context"
	"errors"
	"fmt"
	"regexp"
)

// IntendedChanges returns lines that a release has recorded and a later one has changed, with the reason why that
// breaks nothing. They remain in the lists, because programs may still rely on them. A changed default is a break
// unless everything that relied on it keeps working.
func IntendedChanges() map[string]string {
	return map[string]string{
		"dynamo serve --transport string = grpc": "each node receives with all transports",

		"dynamo serve --redis-database-0 int": "it still takes the numbers, and also guarded and ordinary",

		"dynamo serve --tombstone-interval duration = 1h0m0s": "a search reads only the keys that are due, and costs less than one an hour did",

		"dynamo serve --admission-bytes-per-second int = 33554432": "the rate begins there, and rises only while requests stay fast",

		`dynamo_forgetting_paused{reason="upgrade"}`: "no upgrade pauses the removal any more, so the series would always be 0",

		"dynamo_expired_evicted_by_writes_total is a counter": "writes evict nothing any more",
		"dynamo_expired_evicted_by_writes_total{}":            "writes evict nothing any more",
		"dynamo_expired_evicted_for_space_total is a counter": "a nearly full node evicts nothing any more",
		"dynamo_expired_evicted_for_space_total{}":            "a nearly full node evicts nothing any more",

		"INCR most: -ERR value is not an integer or out of range":           "the text was wrong: Redis says that the increment would overflow",
		"HINCRBY hash name 1: -ERR value is not an integer or out of range": "the text was wrong: Redis says that the hash value is not an integer",

		"message dynamo.v1.CollectionRequest: bytes from = 2, JSON name from":     "it is optional, with the same encoding, so that a delete can refuse an empty one",
		"message dynamo.v1.CollectionRequest: bytes to = 3, JSON name to":         "it is optional, with the same encoding, so that a delete can refuse an empty one",
		"message dynamo.v1.CollectionRequest: bytes prefix = 4, JSON name prefix": "it is optional, with the same encoding, so that a delete can refuse an empty one",

		`COMMAND DOCS get over RESP2: ["…" ["…" "…"]]`: "as in Redis, the group and the arguments follow the summary",
		`COMMAND DOCS get over RESP3: {"…" {"…" "…"}}`: "as in Redis, the group and the arguments follow the summary",

		`CONFIG GET databases (after RESET): ["databases" "1"]`: "the databases 1 to 15 have guarded keys; database 0 is unchanged",
		`CONFIG GET databases over RESP2: ["databases" "1"]`:    "the databases 1 to 15 have guarded keys; database 0 is unchanged",
		`CONFIG GET databases over RESP3: {"databases" "1"}`:    "the databases 1 to 15 have guarded keys; database 0 is unchanged",
	}
}

// servedDefault matches the line of a default setting of a node.
var servedDefault = regexp.MustCompile(`^dynamo serve --([a-z-]+) \S+ = (.*)$`)

// CheckOldDefaults checks that a program still accepts the defaults that have changed, since somebody who relied on one
// can set it.
func CheckOldDefaults(ctx context.Context, program string) error {
	var faults []error
	for line := range IntendedChanges() {
		old := servedDefault.FindStringSubmatch(line)
		if old == nil {
			continue
		}
		shown, err := shownSettings(ctx, program, nil, "--"+old[1]+"="+old[2])
		if got := shown[old[1]]; err == nil && got != " "+old[2] {
			err = fmt.Errorf("%s is%s after --%s=%s, which was the default once", old[1], got, old[1], old[2])
		}
		faults = append(faults, err)
	}
	return errors.Join(faults...)
}

package redis_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

func TestLimitsOfSortedSets(t *testing.T) {
	c := connectGuarded(t, startNode(t, nil))
	add := []string{"ZADD", "z"}
	for i := range types.MaxFields {
		add = append(add, "1", strconv.Itoa(i))
	}
	c.want(":10000", add...)
	c.play([]step{
		{"ZADD z 5 0 5 new", "-ERR a sorted set can have at most 10000 members…"},
		{"ZINCRBY z 1 0", `"2"`},
		{"ZRANDMEMBER z -9000000000000", "-ERR the reply would have more than…"},
	})
	c.send(encode("ZADD", "large", "1", strings.Repeat("x", 1<<20)))
	c.expect("-ERR the value would have more than 1048576 bytes…")
}

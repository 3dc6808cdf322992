package redis_test

import (
	"strconv"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func TestLimitsOfSortedSets(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connectGuarded(t, testnode.StartAlone(t))
		add := []string{"ZADD", "z"}
		for i := range clientop.MaxGuardedEntries {
			add = append(add, "1", strconv.Itoa(i))
		}
		c.want(":100000", add...)
		c.play([]step{
			{"ZADD z 5 0 5 new", "-ERR a sorted set can have at most 100000 members…"},
			{"ZINCRBY z 1 0", `"2"`},
			{"ZRANDMEMBER z -9000000000000", "-ERR the reply would have more than…"},
		})
	})
}

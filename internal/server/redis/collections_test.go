package redis_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// fillHash gives a hash some fields of nearly 1 MiB each.
func (c *client) fillHash(key string, fields int) {
	args := []string{"HSET", key}
	for i := range fields {
		args = append(args, fmt.Sprint("f", i), strings.Repeat("v", 1<<20-100))
	}
	c.want(fmt.Sprint(":", fields), args...)
}

func TestLargeCollectionsInTransactions(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3, ordinaryKeys))
		c, other := connectGuarded(t, nodes[0]), connectGuarded(t, nodes[1])
		c.fillHash("a", 16)
		for _, key := range []string{"b", "c", "d", "e"} {
			c.fillHash(key, 11)
		}
		other.play([]step{
			{"HSET a more " + strings.Repeat("v", 2000), "-ERR a set, hash, sorted set, list or stream can have at most 16 MiB…"},
			{`EVAL "return redis.call('hincrby', KEYS[1], 'n', 1)" 1 a`, ":1"},
			{`EVAL "redis.call('incr', 'n') return redis.call('hincrby', 'a', 'n', 1)" 0`, ":2"},
			{"MULTI", "+OK"},
			{"HINCRBY a n 1", "+QUEUED"},
			{"INCR n", "+QUEUED"},
			{"EXEC", "[:3 :2]"},
			{`EVAL "for _, key in ipairs(KEYS) do redis.call('hlen', key) end" 5 a b c d e`, "-ERR the keys of a transaction or script can have at most 16 MiB together, apart from the two largest…"},
			{"RENAME a b", "+OK"},
		})
		c.play([]step{{"HGET b n", `"3"`}, {"HLEN b", ":17"}, {"EXISTS a", ":0"}})
	})
}

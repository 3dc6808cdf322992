package redis_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func TestWatchOfMissingKey(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		watcher, other := connectGuarded(t, nodes[0]), connectGuarded(t, nodes[1])
		set := func(c *client, key string) string {
			c.want("+OK", "MULTI")
			c.want("+QUEUED", "SET", key, "mine")
			return c.do("EXEC")
		}
		for key, tt := range map[string]struct {
			meanwhile func(key string)
			commits   bool
		}{
			"deleted": {func(key string) {
				other.want("+OK", "SET", key, "1")
				other.want(":1", "DEL", key)
			}, false},
			"deleted in one script": {func(key string) {
				other.want(":1", "EVAL", "redis.call('set', KEYS[1], 1) return redis.call('del', KEYS[1])", "1", key)
			}, false},
			"only watched": {func(key string) {
				other.want(":0", "DEL", key)
				other.want("+OK", "WATCH", key)
				set(other, "another key")
			}, true},
		} {
			watcher.want("+OK", "WATCH", key)
			tt.meanwhile(key)
			reply := set(watcher, key)
			if commits := other.do("EXISTS", key) == ":1"; commits != tt.commits {
				t.Errorf("%s: EXEC returns %s", key, reply)
			}
		}
	})
}

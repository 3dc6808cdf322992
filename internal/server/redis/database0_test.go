package redis_test

import (
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

func (c *client) wantWithin(part string, args ...string) {
	c.t.Helper()
	if got := c.do(args...); !strings.Contains(got, part) {
		c.t.Errorf("%v: the reply lacks %q: %s", args, part, got)
	}
}

func TestDatabase0StandsForAGuardedDatabase(t *testing.T) {
	n := startNode(t, func(c *dynamo.Config) { c.RedisDatabase0, c.CacheLimit = 3, "3=1GiB" })
	if _, err := n.Put(t.Context(), "ordinary", []byte("v"), nil); err != nil {
		t.Fatal(err)
	}
	c, direct := connect(t, n.Addr()), connect(t, n.Addr())
	direct.want("+OK", "SELECT", "3")

	c.want("+OK", "SET", "lock", "ann", "NX")
	direct.want(`"ann"`, "GET", "lock")
	c.want("nil", "GET", "ordinary")
	c.want(`["lock"]`, "KEYS", "*")
	c.want(`"ann"`, "EVAL", "redis.call('select', 0) return redis.call('get', 'lock')", "0")

	c.wantWithin(" db=0 ", "CLIENT", "INFO")
	c.wantWithin("cache_db0:", "INFO", "memory")
	c.wantWithin("allkeys-lru", "CONFIG", "GET", "maxmemory-policy")
	direct.wantWithin(" db=3 ", "CLIENT", "INFO")
	direct.wantWithin("cache_db3:", "INFO", "memory")

	// Both numbers mean one database, so a transaction may use both.
	direct.want("+OK", "MULTI")
	direct.want("+QUEUED", "SET", "a", "1")
	direct.want("+QUEUED", "SELECT", "0")
	direct.want("+QUEUED", "INCR", "a")
	direct.want("[+OK +OK :2]", "EXEC")
	direct.wantWithin(" db=0 ", "CLIENT", "INFO")

	c.want("+RESET", "RESET")
	c.want("+OK", "FLUSHDB")
	direct.want(":0", "DBSIZE")
	if got, err := n.Get(t.Context(), "ordinary"); err != nil {
		t.Errorf("after FLUSHDB, the ordinary key has %v, %v", got, err)
	}
}

func TestDatabase0HasTheRightsOfItsDatabase(t *testing.T) {
	long.Only(t)
	path := usersFileWith(t, "cache", "read@2 write@2")
	c := connect(t, startNode(t, func(c *dynamo.Config) { c.RedisDatabase0, c.Users = 2, path }).Addr())
	c.want("+OK", "AUTH", "cache", secret)
	c.want("+OK", "SET", "k", "v")
	c.want("+OK", "FLUSHDB")
	c.want("+OK", "SELECT", "1")
	c.wantWithin("-NOPERM", "GET", "k")
}

func TestStatusReportsDifferentDatabases0(t *testing.T) {
	started := 0
	nodes := startCluster(t, func(c *dynamo.Config) {
		if started++; started > 1 {
			c.RedisDatabase0 = 2
		}
	})
	wantInPage(t, nodes[1], "/v1/overview", "different values of --redis-database-0", "0 at n1; 2 at n2, n3")
	if got := nodes[1].Status().DifferentRedisDatabase0; len(got) != 3 || got["n1"] != 0 || got["n3"] != 2 {
		t.Errorf("the status has %v", got)
	}
}

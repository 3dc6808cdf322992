package redis_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func TestOperatorSeesEvictions(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		first := testnode.Start(t, "n1", testnode.Config(3, func(c *dynamo.Config) { c.CacheLimit = "2=1MiB" }))
		unlimited := testnode.Config(3, func(c *dynamo.Config) { c.Seeds = []string{first.Addr()} })
		nodes := []*dynamo.Node{first, testnode.Start(t, "n2", unlimited), testnode.Start(t, "n3", unlimited)}
		testnode.AwaitReady(t, nodes...)
		c := connectGuarded(t, nodes[0])
		const keys, fitting = 12, 10
		for _, database := range []string{"3", "2"} {
			c.want("+OK", "SELECT", database)
			for i := range keys {
				c.want(":1", "HSET", fmt.Sprint(i), "page", strings.Repeat("x", 100_000))
			}
		}
		eventually.Reaches(t, "the cache fits its limit", func() dynamo.CacheStatus { return nodes[0].Status().Caches[0] }, func(s dynamo.CacheStatus) bool {
			return s.State == "active" && s.Keys <= fitting && s.Keys+s.Evictions == keys
		})
		info := c.do("INFO")
		for _, want := range []string{"maxmemory_policy:allkeys-lru", "cache_db2:bytes=", "limit=1048576", fmt.Sprint("evicted_keys:", nodes[0].Status().Caches[0].Evictions)} {
			if !strings.Contains(info, want) {
				t.Errorf("INFO lacks %q: %s", want, info)
			}
		}
		wantInPage(t, nodes[0], "/metrics", `cache_limit_bytes{database="2"} 1.048576e+06`, `cache_evictions_total{database="2"}`)
		wantInPage(t, nodes[1], "/v1/overview", `"caches":[{"database":2,`, "different values of --cache-limit", "2=1MiB at "+nodes[0].ID()+"; none at ")

		c.want("+OK", "SELECT", "3")
		for i := range keys {
			c.want(":1", "EXISTS", fmt.Sprint(i))
		}
		if got := c.do("CONFIG", "GET", "maxmemory-policy"); !strings.Contains(got, "noeviction") {
			t.Errorf("a database without a limit has the policy %s", got)
		}
	})
}

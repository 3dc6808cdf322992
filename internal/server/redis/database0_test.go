package redis_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func (c *client) wantWithin(part string, args ...string) {
	c.t.Helper()
	if got := c.do(args...); !strings.Contains(got, part) {
		c.t.Errorf("%v: the reply lacks %q: %s", args, part, got)
	}
}

func TestDatabase0StandsForAGuardedDatabase(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t, func(c *dynamo.Config) { c.RedisDatabase0, c.CacheLimit = 3, "3=1GiB" })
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
	})
}

func TestDatabase0HasTheRightsOfItsDatabase(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		path := usersFileWith(t, "cache", "read@2 write@2")
		c := connect(t, testnode.StartAlone(t, func(c *dynamo.Config) { c.RedisDatabase0, c.Users = 2, path }).Addr())
		c.want("+OK", "AUTH", "cache", secret)
		c.want("+OK", "SET", "k", "v")
		c.want("+OK", "FLUSHDB")
		c.want("+OK", "SELECT", "1")
		c.wantWithin("-NOPERM", "GET", "k")
	})
}

func TestSettingsOfLaterNodesDoNotSplitDatabase0(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		var nodes []*dynamo.Node
		config := testnode.Config(3)
		for i, setting := range []int{0, 2, dynamo.RedisDatabase0Ordinary} {
			config.RedisDatabase0 = setting
			nodes = append(nodes, testnode.Start(t, fmt.Sprint("n", i+1), config))
			config.Seeds = []string{nodes[0].Addr()}
		}
		awaitLayout(t, nodes)
		for i, n := range nodes {
			connect(t, n.Addr()).want(fmt.Sprint(":", i+1), "INCR", "visits")
		}
		wantInPage(t, nodes[1], "/v1/overview", "ignores --redis-database-0 2", "database 0 is guarded")
		want := dynamo.RedisDatabase0{Meaning: "guarded", Decided: true, IgnoredSetting: "ordinary"}
		if st := nodes[2].Status(); st.RedisDatabase0 != want || st.DifferentRedisDatabase0 != nil {
			t.Errorf("the status has %+v and %v", st.RedisDatabase0, st.DifferentRedisDatabase0)
		}
	})
}

func awaitLayout(t *testing.T, nodes []*dynamo.Node) {
	t.Helper()
	for _, n := range nodes {
		eventually.Reaches(t, "a stable layout with all nodes", n.Status, func(st dynamo.Status) bool {
			return st.Layout.Owners == len(nodes) && st.Layout.Stable
		})
	}
}

func TestDatabase0OfANewClusterIsGuarded(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t, func(c *dynamo.Config) { c.CacheLimit = "0=1GiB" })
		if _, err := n.Put(t.Context(), "shared", []byte("ordinary"), nil); err != nil {
			t.Fatal(err)
		}
		c := connect(t, n.Addr())
		c.want("+OK", "SET", "shared", "guarded", "NX")
		if got, err := n.Guarded("shared", dynamo.WithDatabase(0)).Get(t.Context()); err != nil || string(got.Data) != "guarded" {
			t.Errorf("the Go API finds %v, %v", got, err)
		}
		wantInPage(t, n, "/v1/guarded/shared?db=0", "guarded")
		wantInPage(t, n, "/v1/guarded?db=16", "shared")
		c.wantWithin("cache_db0:", "INFO", "memory")
		c.want(`["databases" "16"]`, "CONFIG", "GET", "databases")
		c.wantWithin("out of range", "SELECT", "16")
		for database := 1; database <= 15; database++ {
			c.want("+OK", "SELECT", fmt.Sprint(database))
			c.want("+OK", "SET", "shared", "other", "NX")
		}

		c.want("+OK", "SELECT", "0")
		c.want("+OK", "FLUSHDB")
		c.want(":0", "DBSIZE")
		c.want("+OK", "SELECT", "15")
		c.want(`"other"`, "GET", "shared")
		c.want("+OK", "SELECT", "100")
		c.want(`"ordinary"`, "GET", "shared")
		c.wantWithin("not supported", "FLUSHDB")
		if got := n.Status().RedisRefusals; len(got) != 1 || got[0].Database != 100 {
			t.Errorf("the status has the refusals %+v", got)
		}
	})
}

func TestRightsForDatabase0(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		for rights, want := range map[string][2]string{ // in databases 0 and 100
			"write@0": {"+OK", "+OK"}, "write@16": {"+OK", "-NOPERM"}, "write@1-15": {"-NOPERM", "-NOPERM"},
		} {
			path := usersFileWith(t, "app", rights)
			c := connect(t, testnode.StartAlone(t, func(c *dynamo.Config) { c.Users = path }).Addr())
			c.want("+OK", "AUTH", "app", secret)
			c.wantWithin(want[0], "SET", "k", "v")
			c.want("+OK", "SELECT", "100")
			c.wantWithin(want[1], "SET", "k", "v")
		}
	})
}

func TestChangeOfDatabase0HidesNoKeys(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		awaitLayout(t, nodes)
		set := func(meaning int, options ...dynamo.ChangeOption) error {
			_, err := nodes[0].SetRedisDatabase0(t.Context(), meaning, options...)
			return err
		}
		c, inTransaction := connect(t, nodes[1].Addr()), connect(t, nodes[2].Addr())
		c.want("+OK", "SET", "k", "guarded")
		for _, options := range [][]dynamo.ChangeOption{nil, {dynamo.DryRun()}} {
			if err := set(dynamo.RedisDatabase0Ordinary, options...); !errors.Is(err, dynamo.ErrChangeRefused) || !strings.Contains(err.Error(), "--db 0") {
				t.Fatalf("with a key in database 0: %v", err)
			}
		}
		c.want(":1", "DEL", "k")
		inTransaction.want("+OK", "MULTI")
		inTransaction.want("+QUEUED", "SET", "late", "v")
		if err := set(dynamo.RedisDatabase0Ordinary); err != nil {
			t.Fatal(err)
		}
		inTransaction.send(encode("EXEC"))
		inTransaction.wantEnd()
		c.want("+OK", "SET", "k", "ordinary")
		if _, err := nodes[0].Get(t.Context(), "k"); err != nil {
			t.Errorf("after the change, the Go API does not find the key of database 0: %v", err)
		}

		if err := set(dynamo.RedisDatabase0Guarded); !errors.Is(err, dynamo.ErrChangeRefused) {
			t.Fatalf("with an ordinary key: %v", err)
		}
		if err := set(dynamo.RedisDatabase0Guarded, dynamo.Force()); err != nil {
			t.Fatal(err)
		}
		c.want("nil", "GET", "k")
		c.want("+OK", "SELECT", "100")
		c.want(`"ordinary"`, "GET", "k")
	})
}

func TestDivisionNeedsForceIfDatabase0HasKeys(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t, func(c *dynamo.Config) { c.Datacentre = "eu" })
		copies := map[string]int{"eu": 1, "us": 1}
		if r, err := n.SetDatacentreReplicas(t.Context(), copies, dynamo.DryRun()); err != nil || !strings.Contains(r.Notes[0], "redis://host/100") {
			t.Fatalf("without keys: %+v, %v", r, err)
		}
		connect(t, n.Addr()).want("+OK", "SET", "k", "v")
		if _, err := n.SetDatacentreReplicas(t.Context(), copies); !errors.Is(err, dynamo.ErrChangeRefused) {
			t.Fatalf("with a key: %v", err)
		}
		if _, err := n.SetDatacentreReplicas(t.Context(), copies, dynamo.Force()); err != nil {
			t.Fatal(err)
		}
	})
}

// The node cannot know whether the cluster that it will join has ordinary keys in database 0.
func TestDatabase0WaitsForTheCluster(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		silentSeed := testnode.Listen(t)
		n := testnode.Start(t, "n1", testnode.Config(1, func(c *dynamo.Config) { c.Seeds = []string{silentSeed.Addr().String()} }))
		c := connect(t, n.Addr())
		c.want("+OK", "MULTI")
		c.wantWithin("-LOADING", "SET", "k", "v")
	})
}

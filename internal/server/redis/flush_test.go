package redis_test

import (
	"strconv"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func TestFlushOutlastsItsClient(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t, ordinaryKeys)
		c, other := connect(t, n.Addr()), connect(t, n.Addr())
		mset := []string{"MSET"}
		for i := range long.Or(5000, 200) {
			mset = append(mset, strconv.Itoa(i), "v")
		}
		c.send(encode("SELECT", "2") + encode(mset...) + encode("FLUSHDB") + encode("GET", "1") + encode(mset...))
		c.expect("+OK", "+OK", "+OK", "nil", "+OK")
		c.send(encode("FLUSHDB"))
		_ = c.conn.Close()
		other.want("+OK", "SELECT", "2")
		eventually.Reaches(t, "all keys are deleted", func() string { return other.do("DBSIZE") }, func(reply string) bool { return reply == ":0" })
	})
}

func TestFlushOfDatabase1KeepsTheValuesOfOtherInterfaces(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		c := connectGuarded(t, nodes[0])
		put := func(key string) {
			t.Helper()
			if _, err := nodes[1].Guarded(key).Put(t.Context(), []byte("1")); err != nil {
				t.Fatal(err)
			}
		}
		c.want("+OK", "MSET", "cached", "1", "replaced", "1", "counted", "1", "extended", "1")
		for _, key := range []string{"lock", "replaced", "taken over", "incremented", "moved"} {
			put(key)
		}
		if _, err := nodes[2].Guarded("counted").Add(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		c.play([]step{
			{"EXPIRE lock 1000", ":1"},
			{"EXPIRE extended 1000", ":1"},
			{`SET "taken over" 2`, "+OK"},
			{"INCR incremented", ":2"},
			{"RENAME moved renamed", "+OK"},
			{`EVAL "redis.call('hset', KEYS[1], 'a', 1) return redis.call('zadd', KEYS[2], 1, 'a')" 2 hash ranks`, ":1"},
			{"FLUSHDB", "-UNSUPPORTED FLUSHDB has deleted what Redis clients have written, but database 1 still has values from other interfaces…"},
			{"DBSIZE", ":3"},
			{"DEL lock replaced counted", ":3"},
			{"SET cached 2", "+OK"},
			{"FLUSHDB", "+OK"},
			{"DBSIZE", ":0"},
		})
		if got := nodes[0].Status().RedisRefusals; len(got) != 1 || got[0].Reason != "flush" || got[0].Count != 1 {
			t.Errorf("the status has the refusals %+v", got)
		}
	})
}

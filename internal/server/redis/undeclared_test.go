package redis_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// dropTag deletes the keys that a set names, and the set.
const dropTag = `local n = 0
for _, key in ipairs(redis.call('smembers', ARGV[1])) do n = n + redis.call('del', key) end
redis.call('del', ARGV[1])
return n`

// tag stores keys, and a set with their names.
func (c *client) tag(name string, members int) {
	c.t.Helper()
	var keys, pairs []string
	for i := range members {
		key := fmt.Sprint(name, "/", i)
		keys, pairs = append(keys, key), append(pairs, key, "v")
	}
	c.want("+OK", append([]string{"MSET"}, pairs...)...)
	c.want(":"+strconv.Itoa(members), append([]string{"SADD", name}, keys...)...)
}

func TestUndeclaredKeysCountTowardsTheLimits(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connectGuarded(t, testnode.StartAlone(t))
		c.tag("fits", 1023)
		c.want(":1023", "EVAL", dropTag, "0", "fits")
		c.want(":0", "DBSIZE")

		for script, want := range map[string]string{
			"return redis.call('get', ('k'):rep(3000))":                         "2048",
			"for i = 1, 2100 do redis.call('set', ('k'):rep(2000) .. i, 1) end": "the names of the keys",
			"for i = 1, 36 do redis.call('set', i, ('v'):rep(1e6)) end":         "at most 16 MiB together",
			"for i = 1, 20001 do redis.call('del', i) end":                      "at most 20000 keys",
		} {
			if got := c.do("EVAL", script, "0"); !strings.HasPrefix(got, "-ERR") || !strings.Contains(got, want) {
				t.Errorf("%s: %.200s; want an error with %q", script, got, want)
			}
		}
		c.want(":0", "DBSIZE")
	})
}

// The discarded run takes all slots for free, and so collects as many keys as a script can have.
func TestKeysOfADiscardedRunDoNotUseUpTheLimit(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connectGuarded(t, testnode.StartAlone(t))
		c.want("+OK", "MSET", "slot/3", "name", "name", "ann")
		const firstName = "local i = 1 while redis.call('exists', 'slot/' .. i) == 0 do i = i + 1 end " +
			"return redis.call('get', redis.call('get', 'slot/' .. i))"
		c.want(`"ann"`, "EVAL", firstName, "0")
	})
}

func TestTransactionWithHundredsOfScripts(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connectGuarded(t, testnode.StartAlone(t))
		c.want("+OK", "MULTI")
		for i := range 500 {
			c.want("+QUEUED", "EVAL", "redis.call('incr', 'all') redis.call('set', KEYS[1] .. '/copy', 1) return redis.call('incr', KEYS[1])", "1", strconv.Itoa(i))
		}
		if reply := c.do("EXEC"); strings.Count(reply, ":1") != 500 {
			t.Fatalf("EXEC replies %.200s", reply)
		}
		c.want(`"500"`, "GET", "all")
		c.want(":1001", "DBSIZE")
	})
}

func TestUndeclaredKeysNeedRights(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		c := connect(t, testnode.StartAlone(t, ordinaryKeys, func(c *dynamo.Config) { c.Users = usersFile(t) }).Addr())
		c.want("+OK", "AUTH", "ann", secret)
		c.want("+OK", "SELECT", "1")
		const set, get = "return redis.call('set', ARGV[1], 'v')", "return redis.call('get', ARGV[1])"
		wantRefusal := func(right string, command ...string) {
			t.Helper()
			if got := c.do(command...); !strings.Contains(got, "NOPERM the user ann needs the right "+right) {
				t.Errorf("%v: %s", command, got)
			}
		}
		c.want("+OK", "EVAL", set, "0", "cart/1")
		c.want("nil", "EVAL_RO", get, "0", "stock/1")
		wantRefusal("write", "EVAL", set, "1", "cart/1", "stock/1")
		wantRefusal("read", "EVAL_RO", get, "0", "user/1")

		// The transaction has the key already, but only with the right to read it.
		c.want("+OK", "MULTI")
		c.want("+QUEUED", "GET", "stock/1")
		c.want("+QUEUED", "EVAL", set, "0", "stock/1")
		wantRefusal("write", "EXEC")
		c.want("nil", "GET", "stock/1")
	})
}

func TestDiscardedRunPublishesNothing(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t, ordinaryKeys)
		c, listener := connectGuarded(t, n), connect(t, n.Addr())
		listener.want(`["subscribe" "news" :1]`, "SUBSCRIBE", "news")
		c.want("+OK", "SET", "headline", "rain")
		c.want(":1", "EVAL", "return redis.call('publish', 'news', redis.call('get', 'headline') or 'none')", "0")
		if got := listener.reply(); got != `["message" "news" "rain"]` {
			t.Errorf("the first message is %s", got)
		}
	})
}

func TestScriptsNameKeysAtRandom(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connectGuarded(t, testnode.StartAlone(t))
		c.tag("pool", 200)
		for _, name := range []string{
			"math.random(1e9)", "redis.call('spop', 'pool')", "redis.call('srandmember', 'pool')", "table.concat(redis.call('time'))",
		} {
			script := "return redis.call('incr', 'count/' .. tostring(" + name + ")) > 0"
			c.want(":1", "EVAL", script, "0")
			c.want(":1", "EVAL", script, "1", "pool")
			c.want("+OK", "MULTI")
			c.want("+QUEUED", "EVAL", script, "0")
			c.want("+QUEUED", "EVAL", script, "1", "pool")
			c.want("[:1 :1]", "EXEC")
		}
	})
}

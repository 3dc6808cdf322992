package redis_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// eachKey returns a script that runs some Lua for the undeclared keys k1, k2 and so on, and returns the sum of its results.
func eachKey(keys int, expression string) string {
	return fmt.Sprintf("local n = 0 for i = 1, %d do local key = 'k' .. i n = n + %s end return n", keys, expression)
}

func TestScriptUsesThousandsOfKeys(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, long.Or(3, 1), testnode.Config(long.Or(3, 1)))
		c := connectGuarded(t, nodes[0])
		written := long.Or(clientop.MaxWrittenKeys, clientop.LargeTransactionKeys+1)
		used := min(2*written, clientop.MaxTransactionKeys)
		countOrRead := fmt.Sprintf("(i <= %d and redis.call('incr', key) or redis.call('exists', key))", written)
		c.want(":"+strconv.Itoa(written), "EVAL", eachKey(used, countOrRead), "0")
		c.wantWithin("at most 20000 keys", "EVAL", eachKey(clientop.MaxTransactionKeys+1, "redis.call('exists', key)"), "0")
		c.wantWithin("write at most 10000 keys", "EVAL", eachKey(clientop.MaxWrittenKeys+1, "redis.call('incr', key)"), "0")
		c.want(":"+strconv.Itoa(written), "EVAL", eachKey(used, "(redis.call('get', key) or 0)"), "0")
	})
}

func TestTransactionWritesThousandsOfKeys(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connectGuarded(t, testnode.StartAlone(t))
		keys := long.Or(clientop.MaxWrittenKeys, clientop.LargeTransactionKeys+1)
		c.want("+OK", "MULTI")
		for i := range keys {
			c.want("+QUEUED", "SETEX", "k"+strconv.Itoa(i), "1000", strings.Repeat("v", 1<<10))
		}
		c.want("["+strings.Repeat("+OK ", keys-1)+"+OK]", "EXEC")
		c.want(":"+strconv.Itoa(keys), "DBSIZE")
	})
}

func TestValuesThatAreOnlyDeletedDoNotCount(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connectGuarded(t, testnode.StartAlone(t))
		const keys = 40
		for i := range keys {
			c.want(":1048576", "SETRANGE", "k"+strconv.Itoa(1+i), "1048575", "x")
		}
		c.wantWithin("at most 16 MiB together", "EVAL", eachKey(keys, "redis.call('strlen', key)"), "0")
		c.want(":2097152", "EVAL", eachKey(keys, "(i <= 2 and redis.call('strlen', key) or 0 * redis.call('del', key))"), "0")
		c.want(":2", "DBSIZE")
	})
}

func TestScriptFollowsAChainOfUndeclaredKeys(t *testing.T) {
	for _, links := range []int{100, 1000} {
		testnode.Run(t, func(t *testing.T) {
			c := connectGuarded(t, testnode.StartAlone(t))
			mset := []string{"MSET"}
			for i := range links {
				mset = append(mset, "link"+strconv.Itoa(i), "link"+strconv.Itoa(i+1))
			}
			c.want("+OK", mset...)
			const follow = "local n, key = 0, KEYS[1] while key do n, key = n + 1, redis.call('getdel', key) end return n"
			c.want(":"+strconv.Itoa(links+1), "EVAL", follow, "1", "link0")
			c.want(":0", "DBSIZE")
		})
	}
}

// The scripts of one connection name their keys after a counter. Its values show their order.
func TestPipelinedScriptsKeepTheirOrder(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		const script = "local n = redis.call('incr', KEYS[1]) redis.call('set', 'job' .. n, redis.call('exists', KEYS[2])) return n"
		const calls = 200
		var clients []*client
		for _, n := range nodes {
			c := connectGuarded(t, n)
			c.send(strings.Repeat(encode("EVAL", script, "2", "id", "paused"), calls))
			clients = append(clients, c)
		}
		for _, c := range clients {
			for previous, i := 0, 0; i < calls; i++ {
				reply := c.reply()
				n, _ := strconv.Atoi(strings.TrimPrefix(reply, ":"))
				if n <= previous {
					t.Fatalf("call %d gets %s after %d", i, reply, previous)
				}
				previous = n
			}
		}
		clients[0].want(":"+strconv.Itoa(len(nodes)*calls+1), "DBSIZE")
	})
}

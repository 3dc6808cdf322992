package redis_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func connectGuarded(t *testing.T, n *dynamo.Node) *client {
	t.Helper()
	c := connect(t, n.Addr())
	c.want("+OK", "SELECT", "1")
	return c
}

func TestGuardedKeysInCluster(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		var clients []*client
		for i := range 12 {
			clients = append(clients, connectGuarded(t, nodes[i%len(nodes)]))
		}
		// together has each client send a command several times, and returns all replies.
		together := func(times int, args ...string) []string {
			replies := make([][]string, len(clients))
			var running sync.WaitGroup
			for i, c := range clients {
				running.Go(func() {
					for range times {
						replies[i] = append(replies[i], c.do(args...))
					}
				})
			}
			running.Wait()
			return slices.Sorted(slices.Values(slices.Concat(replies...)))
		}

		if got := together(1, "SET", "lock", "mine", "NX", "EX", "1000"); got[0] != "+OK" || got[1] != "nil" || got[len(got)-1] != "nil" {
			t.Errorf("SET NX: %v", got)
		}
		if got := together(1, "GETDEL", "lock"); got[0] != `"mine"` || got[1] != "nil" {
			t.Errorf("GETDEL: %v", got)
		}
		const script = "local n = (redis.call('get', KEYS[1]) or 0) + 1 redis.call('set', KEYS[1], n) return n"
		const pair = "return math.min(redis.call('incr', KEYS[1]), redis.call('incr', KEYS[2]))"
		for _, command := range [][]string{{"INCR", "a"}, {"HINCRBY", "b", "n", "1"}, {"EVAL", script, "1", "c"}, {"EVAL", pair, "2", "d", "e"}} {
			var want []string
			for n := range 10 * len(clients) {
				want = append(want, fmt.Sprint(":", n+1))
			}
			if got := together(10, command...); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
				t.Errorf("%s: %v", command[0], got)
			}
		}

		latest := uint64(0)
		for _, c := range clients[:len(nodes)] {
			c.send(encode("SET", "lock", "mine", "NX") + encode("GUARD.VERSION", "lock") + encode("PEXPIREAT", "lock", "1000") + encode("GET", "lock"))
			got := strings.Join([]string{c.reply(), c.reply(), c.reply(), c.reply()}, " ")
			var token uint64
			if _, err := fmt.Sscanf(got, `+OK ["mine" "%d"] :1 nil`, &token); err != nil || token <= latest {
				t.Errorf("after the token %d: %s", latest, got)
			}
			latest = token
		}

		eventually.Reaches(t, "WAIT counts the majority of three owners", func() string { // at first a key may have only one owner
			clients[0].want("+OK", "SET", "k", "v")
			return clients[0].do("WAIT", "2", "0")
		}, func(reply string) bool { return reply == ":1" })
	})
}

func TestKeysOfATransactionAreLimited(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connectGuarded(t, testnode.StartAlone(t))
		const refused = "-ERR a transaction or script can use at most 20000 keys; send fewer keys at a time"
		var keys, pairs []string
		for i := range clientop.MaxTransactionKeys + 1 {
			keys, pairs = append(keys, strconv.Itoa(i)), append(pairs, strconv.Itoa(i), "v")
		}
		c.want(refused, append([]string{"MSETNX"}, pairs...)...)
		c.want(refused, append([]string{"EVAL", "return 1", strconv.Itoa(len(keys))}, keys...)...)
		c.want("+OK", append([]string{"WATCH"}, keys[1:]...)...)
		c.want(refused, "WATCH", keys[0])
		c.want("+OK", "MULTI")
		c.want("+QUEUED", "GET", keys[1])
		c.want(refused, "GET", keys[0])
	})
}

// A cache library sets many keys in a transaction, each with two commands.
func TestTransactionWithTwoCommandsForEachKey(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connectGuarded(t, testnode.StartAlone(t))
		value := strings.Repeat("v", 4096)
		c.want("+OK", "MULTI")
		for i := range 1024 {
			c.want("+QUEUED", "SET", strconv.Itoa(i), value)
			c.want("+QUEUED", "EXPIRE", strconv.Itoa(i), "600")
		}
		if reply := c.do("EXEC"); strings.Count(reply, "+OK :1") != 1024 {
			t.Fatalf("EXEC replies %.200s", reply)
		}
		c.want(":1024", "DBSIZE")
		c.want(":4096", "STRLEN", "500")
	})
}

// The commands of a pipeline take effect in their order, in all databases.
func TestGuardedPipeline(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connectGuarded(t, testnode.StartAlone(t, ordinaryKeys))
		var commands, want []string
		for i := range 200 {
			n := strconv.Itoa(i + 1)
			commands = append(commands, encode("INCR", "a"), encode("GET", "a"))
			want = append(want, ":"+n, strconv.Quote(n))
			if i%50 == 0 {
				commands = append(commands, encode("SET", "b", n), encode("MGET", "a", "b"), encode("SELECT", "2"), encode("GET", "a"), encode("SELECT", "1"))
				want = append(want, "+OK", fmt.Sprintf("[%q %q]", n, n), "+OK", "nil", "+OK")
			}
		}
		c.send(strings.Join(commands, ""))
		for i := range want {
			if got := c.reply(); got != want[i] {
				t.Fatalf("%q: got %s, want %s", commands[i], got, want[i])
			}
		}
	})
}

func TestScanOfGuardedKeys(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connectGuarded(t, testnode.StartAlone(t, ordinaryKeys))
		mset := []string{"MSET"}
		for i := range 300 {
			mset = append(mset, "key"+strconv.Itoa(i), "v")
		}
		c.want("+OK", mset...)
		c.want("+OK", "SELECT", "2")
		c.want("+OK", mset[:201]...)
		var found []string
		for cursor := "0"; ; {
			words := strings.FieldsFunc(c.do("SCAN", cursor, "COUNT", "7"), func(r rune) bool { return strings.ContainsRune(`[]" `, r) })
			if cursor, found = words[0], append(found, words[1:]...); cursor == "0" {
				break
			}
		}
		if n := len(slices.Compact(slices.Sorted(slices.Values(found)))); n != 100 || len(found) != 100 {
			t.Errorf("SCAN has found %d keys, of which %d differ; want 100", len(found), n)
		}
	})
}

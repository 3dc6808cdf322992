package redis_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// localConditions is ordinaryKeys with conditional commands.
func localConditions(c *dynamo.Config) {
	ordinaryKeys(c)
	c.RedisConditions = dynamo.RedisConditionsLocal
}

// exec sends a transaction in one piece, and returns the reply to EXEC.
func (c *client) exec(commands ...string) string {
	c.t.Helper()
	c.send("MULTI\r\n" + strings.Join(commands, "\r\n") + "\r\nEXEC\r\n")
	for range 1 + len(commands) {
		c.reply()
	}
	return c.reply()
}

// drawCommand returns a command for the key k, which may be invalid. Its expiries do not depend on when it runs.
func drawCommand(rng *rand.Rand, soon int64) string {
	one := func(choices string) string {
		all := strings.Split(choices, "|")
		return all[rng.IntN(len(all))]
	}
	return strings.NewReplacer(
		"$value", one("1|-5|text|9223372036854775807|-9223372036854775808"), "$name", one("a|b"),
		"$time", one(fmt.Sprintf("%d|%d|%d|5|0|x", soon, soon+1, soon+2)), "$if", one("||NX|XX"), "$get", one("|GET"), "$order", one("||GT|LT"),
	).Replace(one("SET k $value $if $get|SET k $value $if $get EXAT $time|SET k $value $if KEEPTTL|SETNX k $value|GETSET k $value|" +
		"MSET k 1 k $value|SETEX k 0 v|DEL k|UNLINK k|GETDEL k|GETEX k|GETEX k PERSIST|GETEX k EXAT $time|EXPIREAT k $time $if $order|" +
		"PEXPIREAT k $time000 $order|PERSIST k|INCR k|DECR k|INCRBY k $value|DECRBY k $value|SADD k $name|SREM k $name|SREM k a b|" +
		"HSET k $name $value|HMSET k a 1 $name 2|HSET k a 1 b|HSETNX k $name $value|HDEL k $name|HINCRBY k $name $value|" +
		"GET k|HMGET k a b|HLEN k|SCARD k|EXISTS k|EXPIRETIME k|DEL k"))
}

// In database 0 the owner executes steps, and another node computes the replies. Both must agree with database 1, where one
// function does both.
func TestTransactionsAsInDatabase1(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		addr := testnode.StartAlone(t, localConditions).Addr()
		ordinary, guarded := connect(t, addr), connect(t, addr)
		guarded.want("+OK", "SELECT", "1")
		rng, soon := rand.New(rand.NewPCG(1, 2)), time.Now().Add(time.Hour).Unix()
		for range long.Or(1500, 400) {
			commands := []string{"GET k", "SMEMBERS k", "HMGET k a b", "EXPIRETIME k"} // what the previous transaction has stored
			for range 1 + rng.IntN(4) {
				command := drawCommand(rng, soon)
				if rng.IntN(10) == 0 {
					command = "EVAL return(redis.call(unpack(ARGV))) 1 k " + command
				}
				commands = append(commands, command)
			}
			if got, want := ordinary.exec(commands...), guarded.exec(commands...); got != want || got[0] != '[' {
				t.Fatalf("%q\ngot  %s\nwant %s", commands, got, want)
			}
		}
	})
}

// The commands for a large set or hash work on an excerpt of it. The keys grow and shrink across the size from which they do.
func TestLargeKeysAsInDatabase1(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		addr := testnode.StartAlone(t, localConditions).Addr()
		ordinary, guarded := connect(t, addr), connect(t, addr)
		guarded.want("+OK", "SELECT", "1")
		soon := time.Now().Add(time.Hour).Unix()
		common := "|EXPIREAT $key $time|PERSIST $key|EXPIRETIME $key|EXISTS $key|TYPE $key"
		for key, all := range map[string]string{
			"set":  "SADD set $name|SADD set $name x|SREM set $name|SISMEMBER set $name|SMISMEMBER set $name y|SCARD set|HGET set $name",
			"hash": "HSET hash $name 5|HINCRBY hash $name 2|HSETNX hash $name x|HDEL hash $name|HGET hash $name|HMGET hash $name 0|HLEN hash",
		} {
			rng, choices := rand.New(rand.NewPCG(1, 2)), strings.Split(all+common, "|")
			for range long.Or(1500, 400) {
				commands := make([]string, 1+rng.IntN(3))
				for i := range commands {
					arguments := strings.NewReplacer("$key", key, "$name", fmt.Sprint(rng.IntN(95)), "$time", fmt.Sprint(soon+rng.Int64N(9)))
					commands[i] = arguments.Replace(choices[rng.IntN(len(choices))])
				}
				want, got := guarded.exec(commands...), ""
				if len(commands) == 1 {
					ordinary.send(commands[0] + "\r\n")
					got = "[" + ordinary.reply() + "]"
				} else {
					got = ordinary.exec(commands...)
				}
				if got != want {
					t.Fatalf("%q\ngot  %s\nwant %s", commands, got, want)
				}
			}
		}
	})
}

// Clients of all nodes compete for the same keys.
func TestConditionsHaveOneWinner(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		const clients, rounds = 12, 50
		const readAndSet = "local n = (redis.call('get', KEYS[1]) or 0) + 1; redis.call('set', KEYS[1], n); return n"
		nodes := testnode.StartCluster(t, 3, testnode.Config(3, localConditions))
		var replies sync.Map
		once := func(what, reply string) {
			if _, twice := replies.LoadOrStore(what+reply, true); twice || reply[0] == '-' {
				t.Errorf("%s: the reply %s is an error, or two clients have got it", what, reply)
			}
		}
		var running sync.WaitGroup
		for i := range clients {
			c := connect(t, nodes[i%len(nodes)].Addr())
			running.Go(func() {
				for round := range rounds {
					seat := fmt.Sprint("seat", round)
					if reply := c.do("SET", seat, "mine", "NX"); reply != "nil" {
						once(seat, reply)
					}
					once("script", c.do("EVAL", readAndSet, "1", "script"))
					once("counter", c.do("INCR", "counter"))
					once("counter", strings.Trim(c.exec("INCR counter"), "[]"))
				}
			})
		}
		running.Wait()
		c := connect(t, nodes[0].Addr())
		c.want(fmt.Sprintf(`["%d" "%d" "mine"]`, clients*rounds, 2*clients*rounds), "MGET", "script", "counter", "seat0")
	})
}

func TestLimitsOfOrdinaryTransactions(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		c := connect(t, testnode.StartAlone(t, ordinaryKeys).Addr())
		members := []string{"SADD", "k"}
		for i := range 10_000 {
			members = append(members, strconv.Itoa(i))
		}
		c.want(":10000", members...)
		removals := "SREM k " + strings.Join(members[2:302], "|SREM k ") // so many members that each step reads the whole key
		for commands, want := range map[string]string{
			"SREM k 1|SADD k a b": "-ERR set_too_large: …",
			removals:              "-ERR the number of writes, multiplied by …",
			strings.Repeat("DEL k|", 1001) + "SCARD k": "-ERR a transaction or script for ordinary keys can have at most 1000 writes…",
		} {
			if got := c.exec(strings.Split(commands, "|")...); !matches(want, got) {
				t.Errorf("%.30s: got %.200s, want %s", commands, got, want)
			}
			c.want(":10000", "SCARD", "k")
		}
		if got := c.exec(strings.Split(strings.Repeat("SREM k 1|", 300)+"SADD k 1", "|")...); !matches("[:1 :0 …", got) {
			t.Errorf("as many writes of one member: got %.200s", got)
		}
		if got := c.exec(strings.Split(strings.Repeat("SMEMBERS k|", 60)+"DEL k", "|")...); !matches("-ERR the command was executed…", got) {
			t.Errorf("a reply that is too large: got %.200s", got)
		}
		c.want(":0", "EXISTS", "k")
	})
}

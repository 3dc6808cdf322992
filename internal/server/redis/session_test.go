package redis_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// Replies have the order of their commands, and a command sees the effects of those before it on the same connection.
func TestPipeline(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connect(t, testnode.StartAlone(t, ordinaryKeys).Addr())
		const seed, steps, keys = 1, 5000, 20
		r := rand.New(rand.NewPCG(seed, 0))
		state := map[string]string{}
		text := func(key string) string {
			if value, ok := state[key]; ok {
				return fmt.Sprintf("%q", value)
			}
			return "nil"
		}
		var all strings.Builder
		var want []string
		for i := range steps {
			key, value := fmt.Sprint("k", r.IntN(keys)), fmt.Sprint(i)
			_, exists := state[key]
			count := map[bool]string{false: ":0", true: ":1"}[exists]
			switch r.IntN(9) {
			case 0, 1:
				all.WriteString(encode("SET", key, value))
				want, state[key] = append(want, "+OK"), value
			case 2:
				all.WriteString(encode("SET", key, value, "EX", "1000"))
				want, state[key] = append(want, "+OK"), value
			case 3:
				all.WriteString(encode("SET", key, value, "GET"))
				want, state[key] = append(want, text(key)), value
			case 4:
				all.WriteString(encode("DEL", key))
				want = append(want, count)
				delete(state, key)
			case 5:
				all.WriteString(encode("EXPIRE", key, "1000"))
				want = append(want, count)
			case 6:
				all.WriteString(encode("MGET", key, "none"))
				want = append(want, "["+text(key)+" nil]")
			case 7:
				all.WriteString(encode("NOSUCH"))
				want = append(want, "-ERR unknown command 'NOSUCH', with args beginning with: ")
			default:
				all.WriteString(encode("GET", key))
				want = append(want, text(key))
			}
		}
		go func() { _, _ = io.WriteString(c.conn, all.String()) }() // the node may wait until the replies are read
		for i, w := range want {
			if got := c.reply(); got != w {
				t.Fatalf("seed %d: reply %d is %s, want %s", seed, i, got, w)
			}
		}
	})
}

// A transaction has no effect at all, in whichever pieces it arrives.
func TestTransactionHasNoEffect(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connect(t, testnode.StartAlone(t, ordinaryKeys).Addr())
		const refused = "-ERR a transaction can have only one key"
		for piece, replies := range [][]string{{"+OK", "+QUEUED"}, {refused, "-EXECABORT ", "+OK"}} {
			c.send([]string{
				encode("MULTI") + encode("SET", "k", "v"),
				encode("SET", "l", "v") + encode("EXEC") + encode("SET", "other", "v"),
			}[piece])
			for _, want := range replies {
				if got := c.reply(); !strings.HasPrefix(got, want) {
					t.Errorf("got %s, want %s", got, want)
				}
			}
		}
		c.want(`[nil nil "v"]`, "MGET", "k", "l", "other")
	})
}

func TestClientReply(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connect(t, testnode.StartAlone(t).Addr())
		c.send(encode("CLIENT", "REPLY", "SKIP") + encode("SET", "k", "1") + encode("GET", "k"))
		if got := c.reply(); got != `"1"` {
			t.Errorf("after SKIP: %s", got)
		}
		c.send(encode("CLIENT", "REPLY", "OFF") + encode("SET", "k", "2") + encode("PING") + encode("CLIENT", "REPLY", "ON") + encode("GET", "k"))
		if got := c.reply() + c.reply(); got != `+OK"2"` {
			t.Errorf("after OFF: %s", got)
		}
		c.want("-ERR syntax error", "CLIENT", "REPLY", "MAYBE")
	})
}

func TestQuit(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connect(t, testnode.StartAlone(t).Addr())
		c.send(encode("SET", "k", "v") + encode("QUIT") + encode("SET", "k", "w"))
		if got := c.reply() + c.reply(); got != "+OK+OK" {
			t.Error(got)
		}
		c.wantEnd()
	})
}

// Commands that are too large get an error, and the next one works.
func TestTooLarge(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		c := connect(t, testnode.StartAlone(t, ordinaryKeys, func(c *dynamo.Config) { c.MaxValueBytes = 1 << 20 }).Addr())
		large := strings.Repeat("x", 1<<20)
		c.want("+OK", "SET", "k", large)
		c.want(fmt.Sprintf("%q", large), "GET", "k")
		c.want("-ERR an argument has 1048577 bytes; at most 1048576 are allowed (MaxValueBytes)", "SET", "k", large+"x", "EX", "100")
		c.want(":1048576", "STRLEN", "k")
		c.want("-ERR the key has 2049 bytes; 1 to 2048 are allowed", "GET", strings.Repeat("k", 2049))
		many := []string{"MSET"}
		for i := range 100 {
			many = append(many, fmt.Sprint("k", i), large)
		}
		c.want("-ERR the command has more than 67108864 bytes; send several commands", many...)
		c.send("*1048577\r\n" + strings.Repeat("$1\r\nk\r\n", 1<<20+1))
		if got := c.reply(); got != "-ERR the command has 1048577 arguments; at most 1048576 are allowed, so send several commands" {
			t.Error(got)
		}
		const tooMuch = "-ERR the command needs more than 134217728 bytes of memory for its values; send several commands"
		c.want(tooMuch, append([]string{"MGET"}, slices.Repeat([]string{"k"}, 200)...)...)
		c.want(":200", append([]string{"EXISTS"}, slices.Repeat([]string{"k"}, 200)...)...) // it keeps no values
		c.want(":1", "HSET", "h", "f", large[100:])
		c.want(tooMuch, append([]string{"HMGET", "h"}, slices.Repeat([]string{"f"}, 200)...)...)
		c.want("+PONG", "PING")
	})
}

func TestProtocolErrors(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		for data, want := range map[string]string{
			"*x\r\n":                "invalid multibulk length",
			"*99999999\r\n":         "invalid multibulk length",
			"*1\r\n:1\r\n":          "expected '$', got ':'",
			"*1\r\n$-2\r\n\r\n":     "invalid bulk length",
			"*1\r\n$4\r\nPINGS\r\n": "a bulk string is longer than its length",
			"*1\r\n$9999999999\r\n": "invalid bulk length",
			"*1\n$4\r\nPING\r\n":    "invalid multibulk length",
		} {
			c := connect(t, n.Addr())
			c.send(encode("PING") + data)
			if got := c.reply() + c.reply(); got != "+PONG-ERR Protocol error: "+want {
				t.Errorf("%q: %s", data, got)
			}
			c.wantEnd()
		}
	})
}

// Health checks and imports send lines of text. redis-cli --pipe sends an empty one before its last command.
func TestLinesAtTheMainAddress(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		for _, first := range []string{encode("SET", "k", "v"), "SET k v\n", "\r\nset k v\r\n", "PING\r\n"} {
			c := connect(t, n.Addr())
			c.send(first + "\r\n" + encode("ECHO", "end") + "GET k\r\n")
			if got := c.reply() + c.reply() + c.reply(); got != `+OK"end""v"` && got != `+PONG"end""v"` {
				t.Errorf("%q: %s", first, got)
			}
		}
	})
}

// Load balancers ask with PING whether a node serves.
func TestPingWhileLoading(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		seed := testnode.Listen(t) // it never answers
		c := connect(t, testnode.Start(t, "n1", testnode.Config(1, func(c *dynamo.Config) { c.Seeds = []string{seed.Addr().String()} })).Addr())
		loading := c.do("GET", "k")
		if !strings.HasPrefix(loading, "-LOADING ") {
			t.Fatalf("GET: %s", loading)
		}
		c.want(loading, "PING")
		c.want(loading, "PING", "text")
	})
}

// The text of a client cannot end the line of an error.
func TestErrorsAreOneLine(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connect(t, testnode.StartAlone(t).Addr())
		long := strings.Repeat("x", 1000)
		c.want("-ERR unknown command 'a  +OK  ', with args beginning with: 'b ' '"+long[:123]+"' ", "a\r\n+OK\r\n", "b\x00", long, "c")
		c.want("+PONG", "PING")
	})
}

// Every node answers with the same one of several siblings, and the next write replaces all of them. An expiry does not.
func TestSiblings(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t, ordinaryKeys)
		c := connect(t, n.Addr())
		for _, value := range []string{"first", "second", "third"} {
			if _, err := n.Put(t.Context(), "k", []byte(value), nil); err != nil {
				t.Fatal(err)
			}
		}
		c.want(`"third"`, "GET", "k")
		c.want(":1", "EXPIRE", "k", "1000")
		r, err := n.Get(t.Context(), "k")
		if err != nil || len(r.Values) != 3 || r.Values[0].Expires.IsZero() {
			t.Errorf("after EXPIRE: %v, %v", r, err)
		}
		c.want("+OK", "SET", "k", "fourth")
		r, err = n.Get(t.Context(), "k")
		if err != nil || len(r.Values) != 1 || string(r.Values[0].Data) != "fourth" {
			t.Errorf("after a write: %v, %v", r, err)
		}
	})
}

// Clients can write at every node, and WAIT says how many copies there surely are.
func TestCluster(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3, ordinaryKeys))
		var clients []*client
		for _, n := range nodes {
			clients = append(clients, connect(t, n.Addr()))
		}
		c := clients[0]
		c.send(encode("SET", "k", "v") + encode("WAIT", "1", "0") + encode("SET", "k", "v") + encode("WAIT", "2", "0") + encode("WAIT", "0", "0"))
		for _, want := range []string{"+OK", ":1", "+OK", ":2", ":1"} {
			if got := c.reply(); got != want && (want != ":1" || got != ":2") {
				t.Errorf("got %s, want %s or more", got, want)
			}
		}
		for i, c := range clients {
			key := fmt.Sprint("k", i)
			c.want("+OK", "SET", key, "v", "EX", "1000")
			c.want(`"v"`, "GET", key)
			c.want(":1", "DEL", key)
			c.want("nil", "GET", key)
			c.want(`"v"`, "GET", "k")
			c.want(":1", "DBSIZE")
		}
	})
}

// SCAN returns each key once, however many it returns at a time. Without COUNT it needs few calls.
func TestScan(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connect(t, testnode.StartAlone(t, ordinaryKeys).Addr())
		const keys = 1500
		all := []string{"MSET"}
		for i := range keys {
			all = append(all, fmt.Sprint("k", i), "v")
		}
		c.want("+OK", all...)
		for count, calls := range map[string]int{"COUNT 1": 2 * keys, "COUNT 7": keys, "COUNT 10000": keys / 100, "": keys / 100} {
			seen := map[string]int{}
			cursor := "0"
			for round := 0; round == 0 || cursor != "0"; round++ {
				reply := strings.NewReplacer("[", " ", "]", " ", `"`, "").Replace(c.do(strings.Fields("SCAN " + cursor + " " + count)...))
				fields := strings.Fields(reply)
				cursor = fields[0]
				for _, key := range fields[1:] {
					seen[key]++
				}
				if round > calls {
					t.Fatalf("%q: SCAN has not ended after %d calls", count, round)
				}
			}
			for key, times := range seen {
				if times != 1 {
					t.Errorf("%q: %s came %d times", count, key, times)
				}
			}
			if len(seen) != keys {
				t.Errorf("%q: %d keys, want %d", count, len(seen), keys)
			}
		}
	})
}

// A command can have many more keys than the node executes at the same time.
func TestManyKeys(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		c := connect(t, testnode.StartAlone(t, ordinaryKeys).Addr())
		set, del := []string{"MSET"}, []string{"DEL"}
		for i := range 20_000 {
			key := fmt.Sprint("key", i)
			set, del = append(set, key, "v"), append(del, key)
		}
		c.want("+OK", set...)
		c.want(":20000", del...)
		c.want(":0", "DBSIZE")
	})
}

// Of two clients that remove the same thing at one node, one is told that it has removed it.
func TestOneClientRemoves(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t, ordinaryKeys)
		clients := []*client{connect(t, n.Addr()), connect(t, n.Addr())}
		for _, test := range []struct{ create, remove, won string }{
			{"SET k v", "DEL k", ":1"},
			{"SADD k a b", "UNLINK k other", ":1"},
			{"SET k v", "GETDEL k", `"v"`},
			{"SET k v EX 100", "PERSIST k", ":1"},
			{"SET k v", "EXPIRE k 0", ":1"},
			{"SET k v", "GETEX k EXAT 1", `"v"`},
			{"SADD s a", "SREM s a", ":1"},
			{"HSET h f v", "HDEL h f", ":1"},
		} {
			for range long.Or(300, 50) {
				clients[0].do(strings.Fields(test.create)...)
				for _, c := range clients {
					c.send(encode(strings.Fields(test.remove)...))
				}
				if a, b := clients[0].reply(), clients[1].reply(); (a == test.won) == (b == test.won) {
					t.Errorf("%s: the replies are %s and %s", test.remove, a, b)
					break
				}
			}
		}
	})
}

// A node combines increments that arrive together. Each client still gets a number of its own.
func TestConcurrentIncrementsGetDifferentNumbers(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		const rounds = 50
		n := testnode.StartAlone(t, ordinaryKeys)
		clients := make([]*client, 16)
		for i := range clients {
			clients[i] = connect(t, n.Addr())
		}
		replies := make(map[string]bool)
		for range rounds {
			for _, c := range clients {
				c.send(encode("INCR", "k"))
			}
			for _, c := range clients {
				replies[c.reply()] = true
			}
		}
		for number := 1; number <= rounds*len(clients); number++ {
			if !replies[fmt.Sprint(":", number)] {
				t.Fatalf("no client has got %d", number)
			}
		}
	})
}

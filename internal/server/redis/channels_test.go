package redis_test

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

func (c *client) subscribe(channel string) *client {
	c.t.Helper()
	c.want(fmt.Sprintf(`["subscribe" %q :1]`, channel), "SUBSCRIBE", channel)
	return c
}

// expect checks the next replies or messages.
func (c *client) expect(patterns ...string) {
	c.t.Helper()
	for _, want := range patterns {
		if got := c.reply(); got != want && !matches(want, got) {
			c.t.Fatalf("got %.300s, want %.300s", got, want)
		}
	}
}

// play checks the replies to some commands.
func (c *client) play(steps []step) {
	c.t.Helper()
	for _, s := range steps {
		c.send(encode(words(c.t, s.command)...))
		c.expect(s.reply)
	}
}

func news(text any) string { return fmt.Sprintf(`["message" "news" "%v"]`, text) }

func TestMessagesReachAllNodesInOrder(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3, ordinaryKeys))
		c, reader := connectGuarded(t, nodes[0]), connectGuarded(t, nodes[1])
		near, far := connect(t, nodes[0].Addr()).subscribe("news"), connect(t, nodes[1].Addr()).subscribe("news")
		largest := strings.Repeat("x", exec.MaxMessageBytes)
		c.want(":2", "PUBLISH", "news", largest)
		const messages = 100
		for i := range messages {
			c.send(encode("SET", strconv.Itoa(i), "v") + encode("PUBLISH", "news", strconv.Itoa(i)))
		}
		for _, s := range []*client{far, near} {
			s.expect(news(largest))
			for i := range messages {
				s.expect(news(i))
				reader.want(`"v"`, "GET", strconv.Itoa(i))
			}
		}
	})
}

// Scripts at several nodes run again after conflicts, but each publishes once.
func TestRepeatedScriptsPublishOnce(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3, ordinaryKeys))
		const script, runs = "redis.call('incr', KEYS[2]) return redis.call('publish', 'news', redis.call('incr', KEYS[1]))", 20
		s, seen := connect(t, nodes[0].Addr()).subscribe("news"), map[string]bool{}
		for _, n := range nodes {
			connectGuarded(t, n).send(strings.Repeat(encode("EVAL", script, "2", "a", "b"), runs))
		}
		for range runs * len(nodes) {
			seen[s.reply()] = true
		}
		if len(seen) != runs*len(nodes) {
			t.Errorf("some messages have come twice: %v", seen)
		}
	})
}

func TestOnlyCommittedWorkPublishes(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t, localConditions)
		c, s := connect(t, n.Addr()), connect(t, n.Addr()).subscribe("news")
		for _, database := range []string{"0", "1"} {
			c.play([]step{
				{"SELECT " + database, "+OK"},
				{`EVAL "redis.call('publish', 'news', 'raised') error('no')" 1 k`, "-ERR …"},
				{`EVAL "redis.call('publish', 'news', 'undone') redis.call('select', 9)" 1 k`, "-ERR …"},
				{`EVAL_RO "redis.call('publish', 'news', 'read-only')" 0`, "-ERR Write commands are not allowed…"},
				{`EVAL "redis.call('set', KEYS[1], 1) return redis.call('publish', KEYS[2], 'script')" 2 k news`, ":1"},
				{"MULTI", "+OK"},
				{"PUBLISH news aborted", "+QUEUED"},
				{"INCR k", "+QUEUED"},
				{"PUBLISH news " + strings.Repeat("x", exec.MaxMessageBytes+1), "+QUEUED"},
				{"EXEC", "-ERR a message can have 2 MiB…"},
				{"MULTI", "+OK"},
				{"PUBLISH news transaction", "+QUEUED"},
				{"INCR k", "+QUEUED"},
				{"EXEC", "[:1 :2]"},
			})
			s.expect(news("raised"), news("script"), news("transaction"))
		}
		c.play([]step{
			{"WATCH k", "+OK"},
			{"DEL k", ":1"},
			{"MULTI", "+OK"},
			{"PUBLISH news watched", "+QUEUED"},
			{"EXEC", "nil"},
			{`EVAL "return redis.call('publish', 'news', 'no key')" 0`, ":1"},
		})
		s.expect(news("no key"))
	})
}

func TestOwnMessageFollowsTheReply(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		config := tlstest.Config(t)
		c := connectTLS(t, testnode.StartAlone(t, func(c *dynamo.Config) { c.TLS = config }).Addr(), config)
		c.send(encode("HELLO", "3") + encode("PSUBSCRIBE", "n*", "x") + encode("PUBLISH", "news", "a") + encode("PING"))
		c.expect("{…}", `>["psubscribe" "n*" :1]`, `>["psubscribe" "x" :2]`, ":1", `>["pmessage" "n*" "news" "a"]`, "+PONG")
	})
}

// A client of RESP2 would take a message after its last confirmation for the reply to its next command.
func TestNoMessageFollowsUnsubscribe(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		c, s := connect(t, n.Addr()), connect(t, n.Addr())
		for i := range long.Or(1000, 20) {
			s.subscribe("news")
			c.send(strings.Repeat(encode("PUBLISH", "news", "a"), 50))
			for reply := s.do([]string{"UNSUBSCRIBE", "RESET"}[i%2]); reply == news("a"); {
				reply = s.reply()
			}
			s.want("+PONG", "PING")
		}
	})
}

func TestSlowSubscriberIsClosed(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		c, s := connect(t, n.Addr()), connect(t, n.Addr()).subscribe("news")
		c.want(":1", "PUBLISH", "news", "a")
		wantInPage(t, n, "/metrics", "dynamo_redis_subscribers 1", "dynamo_redis_published_total 1")
		for reply := ""; reply != ":0"; { // the connection has a deadline
			reply = c.do("PUBLISH", "news", strings.Repeat("x", exec.MaxMessageBytes))
		}
		if _, err := io.Copy(io.Discard, s.in); os.IsTimeout(err) {
			t.Error("the subscriber is still open")
		}
		wantInPage(t, n, "/metrics", "dynamo_redis_subscribers 0", `dynamo_redis_subscribers_closed_total{reason="slow"} 1`)
	})
}

func TestRightsForChannelsAndFlush(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		path := usersFile(t)
		n := testnode.StartAlone(t, ordinaryKeys, func(c *dynamo.Config) { c.Users = path })
		c, stays := connect(t, n.Addr()), connect(t, n.Addr())
		stays.want("+OK", "AUTH", "ann", secret)
		stays.subscribe("cart/1")
		c.play([]step{
			{"LPUSH a b", "-NOAUTH …"},
			{"AUTH ann " + secret, "+OK"},
			{"SELECT 2", "+OK"},
			{"FLUSHDB", "-NOPERM the user ann needs the right write for all keys…"},
			{"PUBLISH cart/2 a", ":0"},
			{"PUBLISH stock/1 a", "-NOPERM …"},
			{`EVAL "return redis.call('publish', 'stock/1', 'a')" 1 cart/1`, "-NOPERM …"},
			{"SUBSCRIBE cart/1 user/1", "-NOPERM …"},
			{"PSUBSCRIBE stock*", "-NOPERM …"},
			{"PSUBSCRIBE stock/*", `["psubscribe" "stock/*" :1]`},
		})
		lines, err := os.ReadFile(path)
		if err == nil {
			err = os.WriteFile(path+".new", []byte(strings.Replace(string(lines), ",stock/", "", 1)), 0o600)
		}
		if err != nil || os.Rename(path+".new", path) != nil {
			t.Fatal("the file of users cannot be changed:", err)
		}
		c.wantEnd()
		stays.want(`["pong" ""]`, "PING")
		if counted := n.Status().RedisRefusals; len(counted) > 0 {
			t.Errorf("strangers and missing rights count as unsupported: %v", counted)
		}
	})
}

package redis_test

import (
	"fmt"
	"net"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// awaitMaster waits until a name stands for an address.
func (c *client) awaitMaster(name, addr string) {
	c.t.Helper()
	host, port, _ := net.SplitHostPort(addr)
	ask := func() string { return c.do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name) }
	eventually.Reaches(c.t, name+" is at "+addr, ask, func(got string) bool { return got == fmt.Sprintf("[%q %q]", host, port) })
}

func TestSentinelNamesThePortForRedis(t *testing.T) {
	n, addr := startListening(t, nil)
	connect(t, n.Addr()).awaitMaster("mymaster", addr)
}

func TestSentinelOfNodeThatDoesNotServe(t *testing.T) {
	silentSeed, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = silentSeed.Close() })
	n := start(t, "n1", func(c *dynamo.Config) { c.Seeds = []string{silentSeed.Addr().String()} })
	connect(t, n.Addr()).play([]step{
		{"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "nil"},
		{"SENTINEL MASTERS", "[]"},
		{"SENTINEL MASTER mymaster", "-LOADING …"},
		{"SUBSCRIBE +switch-master news", "-LOADING …"},
		{"SUBSCRIBE +switch-master", `["subscribe" "+switch-master" :1]`},
	})
}

// startPair returns two nodes that announce the addresses one:1 and two:2.
func startPair(t *testing.T) (first, second *dynamo.Node) {
	t.Helper()
	configure := func(addr string, seeds ...string) func(*dynamo.Config) {
		return func(c *dynamo.Config) {
			c.RedisAdvertiseAddr = addr
			c.Seeds = seeds
			c.LayoutDelay = 0
		}
	}
	first = startNode(t, configure("one:1"))
	second = start(t, "n2", configure("two:2", first.Addr()))
	if err := second.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return first, second
}

// skipUntil reads messages up to the wanted one.
func (c *client) skipUntil(want string) {
	c.t.Helper()
	for got := ""; got != want; { // the connection has a deadline
		got = c.reply()
	}
}

func TestStoppingNodeAnnouncesTheSwitch(t *testing.T) {
	first, second := startPair(t)
	var subscribers []*client
	for _, n := range []*dynamo.Node{first, second} {
		c := connect(t, n.Addr())
		c.awaitMaster("n1", "one:1")
		c.awaitMaster("n2", "two:2")
		c.play([]step{{"SENTINEL SENTINELS mymaster", `[["name" "n…" "flags" "sentinel" …]]`}})
		subscribers = append(subscribers, c.subscribe("+switch-master"))
	}
	if err := first.Stop(); err != nil {
		t.Fatal(err)
	}
	for _, c := range subscribers {
		c.skipUntil(`["message" "+switch-master" "n1 one 1 two 2"]`)
	}
}

func TestEventsNeedNoRights(t *testing.T) {
	long.Only(t)
	n := startNode(t, func(c *dynamo.Config) { c.Users = usersFile(t) })
	c := connect(t, n.Addr())
	c.play([]step{
		{"SENTINEL MASTERS", "-NOAUTH …"},
		{"SUBSCRIBE +switch-master", "-NOAUTH …"},
		{"HELLO 3 AUTH ann " + secret, "{…}"},
		{"PSUBSCRIBE *", "-NOPERM …"},
		{"SUBSCRIBE +switch-master user/1", "-NOPERM …"},
		{"CLIENT SETNAME sentinel", "+OK"},
		{"PSUBSCRIBE *", `>["psubscribe" "*" :1]`},
		{"CLIENT SETNAME other", "+OK"},
		{"SUBSCRIBE +switch-master", `>["subscribe" "+switch-master" :2]`},
		{"PSUBSCRIBE switch-master", `>["psubscribe" "switch-master" :3]`},
	})
	connect(t, n.Addr()).play([]step{
		{"AUTH bob " + secret, "+OK"},
		{"PUBLISH user/1 a", ":0"},
		{"PUBLISH switch-master a", ":0"},
	})
	c.want("+PONG", "PING")
}

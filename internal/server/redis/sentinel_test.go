package redis_test

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// awaitMaster waits until a name stands for an address.
func (c *client) awaitMaster(name, addr string) {
	c.t.Helper()
	host, port, _ := net.SplitHostPort(addr)
	ask := func() string { return c.do("SENTINEL", "MASTER", name) }
	eventually.Reaches(c.t, name+" is at "+addr, ask, func(got string) bool { return strings.Contains(got, fmt.Sprintf(`"ip" %q "port" %q`, host, port)) })
}

func TestSentinelNamesThePortForRedis(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n, addr := startListening(t, nil)
		connect(t, n.Addr()).awaitMaster("mymaster", addr)
	})
}

func TestSentinelOfNodeThatDoesNotServe(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		silentSeed := testnode.Listen(t)
		n := testnode.Start(t, "n1", testnode.Config(1, func(c *dynamo.Config) { c.Seeds = []string{silentSeed.Addr().String()} }))
		connect(t, n.Addr()).play([]step{
			{"SENTINEL MASTERS", "[]"},
			{"SENTINEL MASTER mymaster", "-IDONTKNOW …"},
			{"SUBSCRIBE +switch-master news", "-LOADING …"},
			{"SUBSCRIBE +switch-master", `["subscribe" "+switch-master" :1]`},
		})
		c := connect(t, n.Addr())
		_, _ = io.WriteString(c.conn, "*3\r\n$8\r\nSENTINEL\r\n$23\r\nGET-MASTER-ADDR-BY-NAME\r\n$8\r\nmymaster\r\n") // the read fails too
		if reply, err := io.ReadAll(c.conn); len(reply) > 0 || err != nil {
			t.Errorf("got %q, %v; want a closed connection", reply, err)
		}
	})
}

// startPair returns two nodes that announce the addresses one:1 and two:2.
func startPair(t *testing.T) (first, second *dynamo.Node) {
	t.Helper()
	configure := func(addr string, seeds ...string) func(*dynamo.Config) {
		return func(c *dynamo.Config) {
			c.RedisAdvertiseAddr = addr
			c.Seeds = seeds
		}
	}
	first = testnode.StartAlone(t, configure("one:1"))
	second = testnode.Start(t, "n2", testnode.Config(1, configure("two:2", first.Addr())))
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
	testnode.Run(t, func(t *testing.T) {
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
		if switches := second.Status().SentinelSwitches; len(switches) == 0 || switches[0].From != "n1" || switches[0].To != "n2" {
			t.Errorf("the status has the switches %+v", switches)
		}
		wantInPage(t, second, "/v1/status", `{"name":"n1","from":"n1","to":"n2","at":`)
		wantInPage(t, second, "/metrics", fmt.Sprint("dynamo_redis_sentinel_switches_total ", len(second.Status().SentinelSwitches)))
	})
}

func TestEventsNeedNoRights(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t, func(c *dynamo.Config) { c.Users = usersFile(t) })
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
			{"SUBSCRIBE +reboot", `>["subscribe" "+reboot" :4]`},
		})
		connect(t, n.Addr()).play([]step{
			{"AUTH bob " + secret, "+OK"},
			{"PUBLISH user/1 a", ":0"},
			{"PUBLISH switch-master a", ":0"},
		})
		c.want("+PONG", "PING")
	})
}

// find returns the first group of a pattern in the log.
func (o *output) find(t *testing.T, pattern string) string {
	t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	found := regexp.MustCompile(pattern).FindStringSubmatch(o.text.String())
	if found == nil {
		t.Fatalf("the log lacks %s: %s", pattern, o.text.String())
	}
	return found[1]
}

func TestSentinelPort(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		var logs [2]output
		configure := func(log *output, seeds ...string) func(*dynamo.Config) {
			return func(c *dynamo.Config) {
				c.SentinelAddr = "127.0.0.1:0"
				c.SentinelAliases = []string{"cache"}
				c.Seeds = seeds
				c.Logger = slog.New(slog.NewTextHandler(log, nil))
			}
		}
		const opened = `Sentinel port is open.*addr=127.0.0.1:(\d+)`
		first := testnode.StartAlone(t, configure(&logs[0]))
		c := connect(t, "127.0.0.1:"+logs[0].find(t, opened))
		c.awaitMaster("cache", first.Addr())
		c.play([]step{
			{"ROLE", `["sentinel" ["cache" "mymaster" "n1"]]`},
			{"INFO", `"…redis_mode:sentinel…master0:name=cache,status=ok,address=` + first.Addr() + `…"`},
			{"INFO replication", `""`},
			{"HELLO 2", `[… "mode" "sentinel" …]`},
			{"SET k v", "-ERR unknown command…Sentinel port…"},
		})
		if refusals := first.Status().RedisRefusals; len(refusals) > 0 {
			t.Errorf("the status reports %+v", refusals)
		}
		connect(t, first.Addr()).play([]step{{"ROLE", `["master" …]`}})

		testnode.Start(t, "n2", testnode.Config(1, configure(&logs[1], first.Addr())))
		port := fmt.Sprintf(`"port" %q`, logs[1].find(t, opened))
		ask := func() string { return c.do("SENTINEL", "SENTINELS", "cache") }
		eventually.Reaches(t, "the Sentinel port of n2 is listed", ask, func(got string) bool { return strings.Contains(got, port) })
	})
}

func TestCertificateWithoutTheAnnouncedHost(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		var log output
		files := tlstest.NewAuthority(t).Node("n1", "127.0.0.1")
		testnode.Start(t, "n1", testnode.Config(1, func(c *dynamo.Config) {
			c.TLSCert, c.TLSKey, c.TLSCA = files.Cert, files.Key, files.CA
			c.RedisAdvertiseAddr = "cache.example:6379"
			c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		}))
		if addr := log.find(t, `WARN.*lacks the host that Sentinel announces.* addr=(\S+)`); addr != "cache.example:6379" {
			t.Errorf("the warning is about %s", addr)
		}
	})
}

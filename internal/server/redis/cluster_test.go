package redis_test

import (
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// startThree starts a cluster whose nodes have machines of their own, which have the names of the nodes.
func startThree(t *testing.T, configs ...*dynamo.Config) []*dynamo.Node {
	t.Helper()
	var nodes []*dynamo.Node
	for i := range 3 {
		name := fmt.Sprint("n", i+1)
		config := configs[i%len(configs)]
		config.Insecure = true
		nodes = append(nodes, testnode.StartAt(t, name, net.JoinHostPort(name, "7000"), config))
		if i > 0 {
			if err := nodes[i].Join([]string{nodes[0].Addr()}); err != nil {
				t.Fatal(err)
			}
		}
	}
	testnode.AwaitReady(t, nodes...)
	return nodes
}

func TestPublishCountsTheReceiversOfAllNodes(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := startThree(t, testnode.Config(3))
		c, second, third := connect(t, nodes[0].Addr()), connect(t, nodes[1].Addr()), connect(t, nodes[2].Addr())
		second.subscribe("news")
		c.want(":1", "PUBLISH", "news", "a")
		second.expect(news("a"))
		third.subscribe("news")
		third.want(`["psubscribe" "n*" :2]`, "PSUBSCRIBE", "n*")
		second.want(`["psubscribe" "n*" :2]`, "PSUBSCRIBE", "n*")
		c.play([]step{
			{"PUBSUB CHANNELS", `["news"]`},
			{"PUBSUB CHANNELS x*", "[]"},
			{"PUBSUB NUMSUB news n* other", `["news" :2 "n*" :0 "other" :0]`},
			{"PUBSUB NUMPAT", ":1"},
			{"PUBLISH other a", ":0"},
		})
		second.want(`["punsubscribe" "n*" :1]`, "PUNSUBSCRIBE")
		c.want(":1", "PUBLISH", "night", "a")
		third.expect(`["pmessage" "n*" "night" "a"]`)
		third.want("+RESET", "RESET")
		c.play([]step{
			{"PUBSUB NUMPAT", ":0"},
			{`EVAL "return redis.call('publish', 'news', 'script')" 1 k`, ":1"},
			{"MULTI", "+OK"},
			{"PUBLISH news transaction", "+QUEUED"},
			{"EXEC", "[:1]"},
		})
		second.expect(news("script"), news("transaction"))
		second.want("+OK", "QUIT")
		c.awaitReply("[]", "PUBSUB", "CHANNELS")
	})
}

func TestSentinelSubscribersAreNoReceivers(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := startThree(t, testnode.Config(3))
		c, s := connect(t, nodes[0].Addr()), connect(t, nodes[1].Addr())
		s.want("+OK", "CLIENT", "SETNAME", "sentinel")
		s.want(`["psubscribe" "*" :1]`, "PSUBSCRIBE", "*")
		s.want(`["subscribe" "+switch-master" :2]`, "SUBSCRIBE", "+switch-master")
		s.want(`["subscribe" "news" :3]`, "SUBSCRIBE", "news")
		c.play([]step{{"PUBLISH news a", ":1"}, {"PUBSUB CHANNELS", `["news"]`}})
	})
}

func TestRepliesDescribeTheReachableNodes(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := startThree(t, testnode.Config(3))
		connect(t, nodes[2].Addr()).subscribe("news")
		c := connect(t, nodes[0].Addr())
		testnode.Network(t).Split([]string{"n1", "n2"}, []string{"n3"})
		began := time.Now()
		connect(t, nodes[1].Addr()).subscribe("news")
		if waited := time.Since(began); waited > time.Second {
			t.Errorf("a subscriber has waited for %v", waited)
		}
		if list := c.do("CLIENT", "LIST", "TYPE", "pubsub"); strings.Count(list, "id=") != 1 {
			t.Errorf("the subscribers are %s", list)
		}
		c.awaitReply(`["news" :1]`, "PUBSUB", "NUMSUB", "news")
		testnode.Network(t).Heal()
		c.awaitReply(`["news" :2]`, "PUBSUB", "NUMSUB", "news")
		if err := nodes[2].Stop(); err != nil {
			t.Fatal(err)
		}
		if list := c.do("CLIENT", "LIST", "TYPE", "pubsub"); strings.Count(list, "id=") != 1 {
			t.Errorf("after a stop, the subscribers are %s", list)
		}
		c.awaitReply(`["news" :1]`, "PUBSUB", "NUMSUB", "news")
	})
}

func TestClientListShowsAllNodes(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := startThree(t, testnode.Config(3))
		c := connect(t, nodes[0].Addr())
		for i, n := range nodes {
			worker := connect(t, n.Addr())
			worker.want("+OK", "CLIENT", "SETNAME", fmt.Sprint("worker", i))
			id := strings.TrimPrefix(worker.do("CLIENT", "ID"), ":")
			if number, err := strconv.ParseInt(id, 10, 54); err != nil || number < 1 {
				t.Errorf("the ID %s is not positive, or too large for JavaScript", id)
			}
			got := c.do("CLIENT", "LIST", "ID", id)
			if strings.Count(got, "id=") != 1 || !matches(fmt.Sprintf(`"id=%s … name=worker%d …"`, id, i), got) {
				t.Errorf("the client %s is listed as %s", id, got)
			}
		}
		connect(t, nodes[2].Addr()).subscribe("news")
		for filter, want := range map[string]int{"": 5, "TYPE normal": 4, "TYPE PubSub": 1, "TYPE master": 0} {
			if got := c.do(strings.Fields("CLIENT LIST " + filter)...); strings.Count(got, "id=") != want {
				t.Errorf("CLIENT LIST %s: %s; want %d lines", filter, got, want)
			}
		}
		c.wantWithin("connected_clients:2\\r", "INFO", "clients")
	})
}

func TestEachNodeChecksWhoMaySeeItsClients(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		withBob := func(rights string) *dynamo.Config {
			return testnode.Config(3, func(c *dynamo.Config) { c.Users = usersFileWith(t, "bob", rights) })
		}
		nodes := startThree(t, withBob("admin"), withBob("admin"), withBob("read=cart/"))
		var clients []*client
		for _, n := range nodes {
			c := connect(t, n.Addr())
			c.want("+OK", "AUTH", "bob", secret)
			clients = append(clients, c)
		}
		if got := clients[0].do("CLIENT", "LIST"); strings.Count(got, "id=") != 2 || strings.Contains(got, "laddr=n3") {
			t.Errorf("an admin of n1 and n2 sees %s", got)
		}
		clients[2].play([]step{
			{"CLIENT LIST", "-NOPERM …"},
			{"PUBSUB CHANNELS", "-NOPERM …"},
			{"PUBSUB CHANNELS cart*", "-NOPERM …"},
			{"PUBSUB CHANNELS cart/*", "[]"},
			{"PUBSUB NUMSUB cart/1 user/1", "-NOPERM …"},
			{"PUBSUB NUMSUB cart/1", `["cart/1" :0]`},
			{"PUBSUB NUMPAT", "-NOPERM …"},
		})
	})
}

func TestInfoCountsTheKeysThatExpire(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connect(t, testnode.StartAlone(t).Addr())
		for _, database := range []string{"0", "1", "100"} {
			c.play([]step{
				{"SELECT " + database, "+OK"},
				{"SET stays v", "+OK"},
				{"SET session v EX 1000", "+OK"},
				{"HSET hash f v", ":1"},
				{"EXPIRE hash 3000", ":1"},
				{"SET persisted v EX 9000", "+OK"},
				{"PERSIST persisted", ":1"},
			})
		}
		line := regexp.MustCompile(`db\d+:keys=4,expires=2,avg_ttl=(2000000|19\d{5})\\r`)
		eventually.Reaches(t, "three databases with TTLs", func() string { return c.do("INFO", "keyspace") },
			func(got string) bool { return len(line.FindAllString(got, -1)) == 3 })
	})
}

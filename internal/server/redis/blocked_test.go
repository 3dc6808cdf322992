package redis_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/blocking"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// withQueues runs a test with three nodes, and a client of the first one.
func withQueues(t *testing.T, test func(t *testing.T, nodes []*dynamo.Node, producer *client)) {
	t.Helper()
	testnode.Run(t, func(t *testing.T) {
		nodes := startThree(t, testnode.Config(3))
		producer := connect(t, nodes[0].Addr())
		eventually.Succeeds(t, "the members have agreed on the format", func() error {
			for _, n := range nodes {
				if reply := connect(t, n.Addr()).do("LLEN", "q"); reply != ":0" {
					return fmt.Errorf("LLEN returns %s", reply)
				}
			}
			return nil
		})
		test(t, nodes, producer)
	})
}

// block returns a new client of a node whose command has found nothing, and waits.
func block(t *testing.T, n *dynamo.Node, command string) *client {
	t.Helper()
	c := connect(t, n.Addr())
	c.send(encode(words(t, command)...))
	time.Sleep(100 * time.Millisecond) // virtual time
	synctest.Wait()
	return c
}

func TestWritesAtOtherNodesWakeBlockedCommands(t *testing.T) {
	withQueues(t, func(t *testing.T, nodes []*dynamo.Node, producer *client) {
		producer.want("+OK", "XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
		for _, c := range []struct {
			command string
			writes  []step
			reply   string
		}{
			{"BLPOP none q 0", []step{{"RPUSH q a", ":1"}}, `["q" "a"]`},
			{"BLMOVE q active LEFT LEFT 0", []step{{`EVAL "return redis.call('lpush', 'q', 'b')" 0`, ":1"}}, `"b"`},
			{"BRPOP q 0", []step{{"RENAME active q", "+OK"}}, `["q" "b"]`},
			{"BZPOPMIN z 0", []step{{"MULTI", "+OK"}, {"ZADD z 1 m", "+QUEUED"}, {"SET k v", "+QUEUED"}, {"EXEC", "[:1 +OK]"}}, `["z" "m" "1"]`},
			{"XREAD BLOCK 0 STREAMS s $", []step{{"XADD s 1 f v", `"1-0"`}}, `[["s" [["1-0" ["f" "v"]]]]]`},
			{"XREAD BLOCK 0 STREAMS s $", []step{{"XGROUP SETID s g $", "+OK"}, {"XADD s 2 f v", `"2-0"`}}, `[["s" [["2-0" ["f" "v"]]]]]`},
			{"XREADGROUP GROUP g w BLOCK 0 STREAMS s >", nil, `[["s" [["2-0" ["f" "v"]]]]]`},
			{"XREADGROUP GROUP g w BLOCK 0 STREAMS s >", []step{{"XGROUP DESTROY s g", ":1"}}, "-NOGROUP …"},
		} {
			worker := block(t, nodes[1], c.command)
			began := time.Now()
			producer.play(c.writes)
			if worker.expect(c.reply); time.Since(began) > 100*time.Millisecond {
				t.Errorf("%s has ended after %v of virtual time, so the write has not woken it", c.command, time.Since(began))
			}
		}
	})
}

func TestBlockedClientsAreServedInOrder(t *testing.T) {
	withQueues(t, func(t *testing.T, nodes []*dynamo.Node, producer *client) {
		var workers []*client
		for range 5 {
			workers = append(workers, block(t, nodes[1], "BLPOP q 0"))
		}
		if info := connect(t, nodes[1].Addr()).do("INFO", "clients"); !strings.Contains(info, `blocked_clients:5\r\n`) {
			t.Errorf("INFO has %s", info)
		}
		if list := producer.do("CLIENT", "LIST"); strings.Count(list, " flags=b ") != 5 {
			t.Errorf("CLIENT LIST has %s", list)
		}
		wantInPage(t, nodes[1], "/metrics", "dynamo_redis_blocked_clients 5")

		producer.want(":5", "RPUSH", "q", "0", "1", "2", "3", "4")
		for i, worker := range workers {
			worker.expect(fmt.Sprintf(`["q" "%d"]`, i))
		}
	})
}

func TestClientThatHasGoneTakesNothing(t *testing.T) {
	withQueues(t, func(t *testing.T, nodes []*dynamo.Node, producer *client) {
		gone, second := block(t, nodes[1], "BLPOP q 0"), block(t, nodes[1], "BLPOP q 0")
		_ = gone.conn.Close()
		producer.want(":1", "RPUSH", "q", "job")
		second.expect(`["q" "job"]`)
	})
}

// The client goes later and later, until it does so during the round of its pop.
func TestPopIsUndoneIfItsClientHasGone(t *testing.T) {
	withQueues(t, func(t *testing.T, nodes []*dynamo.Node, producer *client) {
		producer.want(":2", "RPUSH", "q", "a", "b")
		const pushedBack = `dynamo_redis_abandoned_pops_total{result="pushed_back"} 1`
		for delay := time.Duration(0); !strings.Contains(wantInPage(t, nodes[1], "/metrics"), pushedBack); delay += 100 * time.Microsecond {
			worker := connect(t, nodes[1].Addr())
			worker.want("+PONG", "PING")
			worker.send(encode("BLPOP", "q", "0"))
			time.Sleep(delay) // virtual time
			_ = worker.conn.Close()
			time.Sleep(100 * time.Millisecond) // virtual time
			if left := producer.do("LRANGE", "q", "0", "-1"); left != `["a" "b"]` {
				t.Fatalf("the client has gone after %v, and the list has %s", delay, left)
			}
		}
	})
}

func TestPipelineWaitsBehindABlockedCommand(t *testing.T) {
	withQueues(t, func(t *testing.T, nodes []*dynamo.Node, producer *client) {
		worker := connect(t, nodes[1].Addr())
		worker.send(encode("INCR", "n") + encode("BLPOP", "q", "0") + encode("INCR", "n"))
		worker.expect(":1")
		time.Sleep(10 * time.Second) // virtual time
		producer.want(`"1"`, "GET", "n")
		producer.want(":1", "RPUSH", "q", "job")
		worker.expect(`["q" "job"]`)
		worker.expect(":2")
	})
}

func TestBlockedCommandWaitsWithoutAMajority(t *testing.T) {
	withQueues(t, func(t *testing.T, nodes []*dynamo.Node, producer *client) {
		before := block(t, nodes[2], "BLPOP q 0")
		testnode.Network(t).Split([]string{"n1", "n2"}, []string{"n3"})
		during := block(t, nodes[2], "BLPOP q 0")
		producer.want(":2", "RPUSH", "q", "a", "b")
		// A null reply would say that the list was empty.
		connect(t, nodes[2].Addr()).play([]step{{"BLPOP q 5", "-LOADING …"}, {"LLEN q", "-LOADING …"}, {"RPUSH q c", "-LOADING …"}})

		testnode.Network(t).Heal()
		before.expect(`["q" "a"]`)
		during.expect(`["q" "b"]`)
		producer.want(":0", "LLEN", "q")
	})
}

// Workers connect again after the end of a connection, but exit after most errors.
func TestStopClosesTheConnectionOfABlockedCommand(t *testing.T) {
	withQueues(t, func(t *testing.T, nodes []*dynamo.Node, _ *client) {
		worker := block(t, nodes[1], "BLPOP q 0")
		if err := nodes[1].Stop(); err != nil {
			t.Fatal(err)
		}
		worker.wantEnd()
	})
}

// The refused command ends before its handler has returned, as a pop can that finds an element.
func TestLimitOfBlockedClients(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		const keysPerClient = 1000
		node, command := testnode.StartAlone(t), []string{"BLPOP"}
		for i := range keysPerClient {
			command = append(command, fmt.Sprint("q", i))
		}
		for range blocking.MaxWaits / keysPerClient {
			connect(t, node.Addr()).send(encode(append(command, "0")...))
		}
		wantInPage(t, node, "/metrics", fmt.Sprint("dynamo_redis_blocked_clients ", blocking.MaxWaits/keysPerClient))
		connect(t, node.Addr()).play([]step{{"BLPOP q 0", "-LOADING …"}, {"RPUSH q a", ":1"}})
	})
}

package redis

import (
	"bufio"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/redis/pubsub"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// stagedCluster is a cluster without keys, whose status the test sets.
type stagedCluster struct {
	rules.Pipeline
	noPeers
	status atomic.Pointer[telemetry.ClusterStatus]
	offer  atomic.Pointer[core.RedisOffer]
}

func (c *stagedCluster) Status() telemetry.ClusterStatus { return *c.status.Load() }
func (*stagedCluster) Mono() time.Duration               { return 0 }
func (*stagedCluster) Process()                          {}

func (c *stagedCluster) OfferRedis(o core.RedisOffer) { c.offer.Store(&o) }

func (*stagedCluster) Changed() <-chan struct{} {
	always := make(chan struct{})
	close(always)
	return always
}

// stage sets the members, as in coretest.Status, and the clock of this node.
func (c *stagedCluster) stage(t *testing.T, members string, clock core.ClockState) {
	st := coretest.Status(t, members)
	st.Clock = clock
	for i := range st.Members {
		st.Members[i].Addr = fmt.Sprint("host:", i+1)
		st.Members[i].Redis.Readiness = core.ReadinessFull
	}
	c.status.Store(st)
}

// exchange sends a command, and returns the first line of the reply, or "" if the connection has ended.
type exchange func(args ...string) string

func withStagedCluster(t *testing.T, test func(t *testing.T, c *stagedCluster, connect func() exchange)) {
	synctest.Test(t, func(t *testing.T) {
		c := new(stagedCluster)
		c.stage(t, "aaa", core.ClockRight)
		s := New(Options{
			Backend: c, Runner: newRunner(c), Peers: c, Sentinel: SentinelOptions{Gossip: c},
			Limits: rules.Limits{MaxValueBytes: 1 << 10, Timeout: time.Second}, Logger: slog.New(slog.DiscardHandler),
		})
		t.Cleanup(s.Close)
		test(t, c, func() exchange {
			near, far := net.Pipe()
			t.Cleanup(func() { _ = near.Close() })
			go s.serve(far, func() {})
			return func(args ...string) string {
				var command writer
				command.array(len(args))
				for _, arg := range args {
					command.text(arg)
				}
				_, _ = near.Write(command.b) // the read fails too
				line, _ := bufio.NewReader(near).ReadString('\n')
				return strings.TrimSpace(line)
			}
		})
	})
}

func TestWhenConnectionsAreClosed(t *testing.T) {
	for name, test := range map[string]struct {
		members  string
		clock    core.ClockState
		question []string
		closed   [2]bool // a connection from before the fault, and one from after the first round
	}{
		"cut off":                    {"add", core.ClockRight, []string{"SENTINEL", "REPLICAS", "n1"}, [2]bool{true, true}},
		"cut off, Sentinel not used": {"add", core.ClockRight, []string{"PING"}, [2]bool{false, false}},
		"cut off, redis-py":          {"add", core.ClockRight, []string{"SENTINEL", "MASTERS"}, [2]bool{true, true}},
		"wrong clock":                {"aaa", core.ClockWrong, []string{"SENTINEL", "REPLICAS", "n1"}, [2]bool{true, false}},
		"dead peer":                  {"ada", core.ClockRight, []string{"SENTINEL", "REPLICAS", "n1"}, [2]bool{false, false}},
	} {
		withStagedCluster(t, func(t *testing.T, c *stagedCluster, connect func() exchange) {
			asker := connect()
			asker(test.question...)
			for round, want := range test.closed {
				data := connect()
				c.stage(t, test.members, test.clock)
				time.Sleep(2 * dismissEvery)
				if closed := data("PING") == ""; closed != want {
					t.Errorf("%s: connection %d is closed: %v", name, round, closed)
				}
			}
			if asker("PING") != "+PONG" {
				t.Errorf("%s: the connection to Sentinel is closed", name)
			}
		})
	}
}

func TestNodeWithoutMajorityDismissesOnlyClientsOfDatabase0(t *testing.T) {
	withStagedCluster(t, func(t *testing.T, c *stagedCluster, connect func() exchange) {
		guarded, ordinary, asker := connect(), connect(), connect()
		asker("SENTINEL", "REPLICAS", "n1")
		ordinary("SELECT", "100")
		st := coretest.Status(t, "aaddd")
		st.Database0.Meaning = decision.Guarded
		for i := range st.Members {
			st.Members[i].Addr = fmt.Sprint("host:", i+1)
			st.Members[i].Redis.Readiness = core.ReadinessNoMajority
		}
		c.status.Store(st)
		time.Sleep(2 * dismissEvery)
		returned := connect() // it has found no better node
		time.Sleep(3 * dismissEvery)
		if got := [3]string{guarded("PING"), ordinary("PING"), returned("PING")}; got != [3]string{"", "+PONG", "+PONG"} {
			t.Errorf("the replies are %q", got)
		}
	})
}

func TestPlainClientsMayListTheMasters(t *testing.T) {
	withStagedCluster(t, func(t *testing.T, c *stagedCluster, connect func() exchange) {
		plain := connect()
		plain("SENTINEL", "MASTERS")
		plain("ECHO", "connected")
		c.stage(t, "add", core.ClockRight)
		time.Sleep(3 * dismissEvery)
		if c.offer.Load().SentinelUsed || plain("PING") != "+PONG" {
			t.Error("the question counts as a use of Sentinel")
		}
	})
}

func TestQuestionAtARestartedPeerCountsOnlyForOlderConnections(t *testing.T) {
	withStagedCluster(t, func(t *testing.T, c *stagedCluster, connect func() exchange) {
		asked := c.Status()
		asked.Members = slices.Clone(asked.Members)
		asked.Members[1].Redis.SentinelUsed = true
		c.status.Store(&asked)
		older := connect()
		time.Sleep(time.Second)
		c.stage(t, "add", core.ClockRight)
		time.Sleep(time.Second)
		newer := connect()
		time.Sleep(2 * dismissEvery)
		if got := [2]string{older("PING"), newer("PING")}; got != [2]string{"", "+PONG"} {
			t.Errorf("the older and the newer connection answer %q", got)
		}
	})
}

func TestEventsAmongOtherChannelsCountAsUseOfSentinel(t *testing.T) {
	withStagedCluster(t, func(t *testing.T, c *stagedCluster, connect func() exchange) {
		connect()("SUBSCRIBE", "news", "+switch-master")
		if !c.offer.Load().SentinelUsed {
			t.Error("the node does not know that it must announce switches")
		}
	})
}

func TestSizeLimitOfMessages(t *testing.T) {
	withStagedCluster(t, func(t *testing.T, _ *stagedCluster, connect func() exchange) {
		send := connect()
		for _, test := range []struct {
			command string
			size    int
			want    string
		}{
			{"PUBLISH", pubsub.PartBytes, ":0"},
			{"PUBLISH", core.MaxPublicationData, ":0"},
			{"PUBLISH", core.MaxPublicationData + 1, "-ERR a message can have 2 MiB"},
			{"SET", pubsub.PartBytes, "-ERR an argument has"},
		} {
			if got := send(test.command, "news", strings.Repeat("x", test.size)); !strings.HasPrefix(got, test.want) {
				t.Errorf("%+v: got %s", test, got)
			}
		}
	})
}

package redis

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// handoverBench is a server in a staged cluster, whose requests wait until the test answers them.
type handoverBench struct {
	*stepper
	cluster *stagedCluster
}

func (b *handoverBench) Status() telemetry.ClusterStatus { return b.cluster.Status() }

func withHandoverBench(t *testing.T, test func(t *testing.T, b *handoverBench)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &handoverBench{stepper: &stepper{t: t, waiting: make(chan *clientop.Request, 10)}, cluster: new(stagedCluster)}
		b.cluster.stage(t, "aaa", core.ClockRight)
		b.server = New(Options{
			Backend: b, Runner: newRunner(b), Peers: noPeers{}, Sentinel: SentinelOptions{Gossip: b.cluster}, Logger: slog.New(slog.DiscardHandler),
			Limits: rules.Limits{Replicas: func() int { return 1 }, MaxValueBytes: 100, Timeout: time.Second},
		})
		t.Cleanup(b.server.Close)
		test(t, b)
		b.wantWaiting(0)
	})
}

// connect returns a new connection.
func (b *handoverBench) connect() *stepper {
	here, there := net.Pipe()
	b.t.Cleanup(func() { _ = here.Close() })
	go b.server.serve(there, func() {})
	return &stepper{t: b.t, conn: here, replies: bufio.NewReader(here)}
}

func (b *handoverBench) useSentinel() {
	c := b.connect()
	c.send("SENTINEL REPLICAS mymaster")
	c.wantReply("*0")
}

// wantSwitch checks whether the node has told its subscribers and its peers that it gives up its names.
func (b *handoverBench) wantSwitch(want bool) {
	b.t.Helper()
	synctest.Wait()
	announced, offered := b.server.SentinelSwitchCount() > 0, b.cluster.offer.Load().Readiness != core.ReadinessFull
	if announced != want || offered != want {
		b.t.Errorf("subscribers know of a switch: %v, and peers: %v; want %v", announced, offered, want)
	}
}

func (b *stepper) wantEnd() {
	b.t.Helper()
	if rest, err := io.ReadAll(b.replies); len(rest) > 0 || err != nil {
		b.t.Errorf("the connection ends after %q, %v", rest, err)
	}
}

func TestCommandsAreAnsweredBeforeASwitch(t *testing.T) {
	written := clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written}
	for name, giveUpNames := range map[string]func(*handoverBench){
		"stop":        func(b *handoverBench) { go b.server.Announce() },
		"wrong clock": func(b *handoverBench) { b.cluster.stage(b.t, "aaa", core.ClockWrong) },
	} {
		t.Run(name, func(t *testing.T) {
			withHandoverBench(t, func(_ *testing.T, b *handoverBench) {
				b.useSentinel()
				busy, idle := b.connect(), b.connect()
				busy.send("SET k 1\r\nSET k 2")
				b.wantWaiting(1)
				giveUpNames(b)
				time.Sleep(maxAnswerTime / 2)
				idle.send("PING")
				idle.wantReply("+PONG")
				idle.send("SET ignored 1\r\nPING")
				b.useSentinel()
				b.answer("put k", written)
				b.answer("put k", written) // it has arrived with the first command
				b.wantSwitch(false)

				busy.wantReply("+OK")
				busy.wantReply("+OK")
				busy.send("SET ignored 2")
				time.Sleep(replyReadTime / 2)
				b.wantSwitch(false)
				time.Sleep(replyReadTime)
				b.wantSwitch(true)
				busy.wantEnd()
				idle.wantEnd()

				synctest.Wait()
				balancer := b.connect()
				balancer.send("SET later 1")
				b.answer("put later", written)
				balancer.wantReply("+OK")
			})
		})
	}
}

func TestSwitchDoesNotWaitLongForAClientThatReadsNothing(t *testing.T) {
	withHandoverBench(t, func(t *testing.T, b *handoverBench) {
		b.useSentinel()
		b.connect().send("PING")
		synctest.Wait()
		began := time.Now()
		b.server.Announce()
		if took := time.Since(began); took != maxAnswerTime+replyReadTime {
			t.Errorf("the announcement took %v", took)
		}
		b.wantSwitch(true)
	})
}

func TestStoppingNodeKeepsServingWithoutSentinelClients(t *testing.T) {
	withHandoverBench(t, func(_ *testing.T, b *handoverBench) {
		c := b.connect()
		b.server.Announce()
		time.Sleep(maxAnswerTime)
		c.send("SET k 1")
		b.answer("put k", clientop.Result{Code: contract.CodeOK})
		c.wantReply("+OK")
	})
}

func TestLeavingConnectionBeginsNoCommand(t *testing.T) {
	withHandoverBench(t, func(_ *testing.T, b *handoverBench) {
		c := b.connect()
		c.send("SET begun 1")
		b.wantWaiting(1)
		b.server.Leave()
		c.send("SET ignored 1")
		b.answer("put begun", clientop.Result{Code: contract.CodeOK})
		c.wantReply("+OK")
		c.wantEnd()
	})
}

//go:build tier3

package cluster

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

var (
	tier3Minutes  = flag.Float64("tier3.minutes", 0.2, "duration of TestTier3AnyFault, TestTier3Locks and TestTier3Transfers in minutes")
	tier3Loopback = flag.Bool("tier3.loopback", false, "whether TestTier3AnyFault uses loopback although it could create namespaces")
)

// isolated are machines with a network namespace for each node.
type isolated struct {
	*machines
	net *network // nil if the nodes share loopback
}

// newMachines starts a cluster and waits until it is stable.
func newMachines(t *testing.T, nodes int, args ...string) *isolated {
	t.Helper()
	m := prepareMachines(t, nodes)
	m.serveAll(args...)
	return m
}

// serveAll starts all nodes and waits until the cluster is stable.
func (m *isolated) serveAll(args ...string) {
	m.t.Helper()
	for i := range m.nodes {
		m.serve(i, args...)
	}
	awaitSettled(m.nodes)
}

// prepareMachines creates the namespaces without starting nodes. Tests of tier 3 mostly wait and
// have separate namespaces, so they run in parallel.
func prepareMachines(t *testing.T, nodes int) *isolated {
	t.Helper()
	m := prepareLoopback(t, nodes)
	m.net = newNetwork(t, nodes)
	m.http = m.net.client()
	return m
}

// prepareLoopback is prepareMachines without namespaces, so that the network cannot be cut.
func prepareLoopback(t *testing.T, nodes int) *isolated {
	t.Helper()
	t.Parallel()
	m := &isolated{machines: &machines{t: t, seed: *tier3Seed, nodes: make([]*process, nodes), owners: replicas, http: client}}
	if m.seed == 0 {
		m.seed = rand.Uint64()
	}
	t.Logf("seed %d", m.seed)
	dir := t.TempDir()
	for i := range nodes {
		m.dirs = append(m.dirs, filepath.Join(dir, fmt.Sprint("n", i+1)))
	}
	m.begin(0)
	return m
}

// serve starts node i on its machine, with intervals that suit a short test.
func (m *isolated) serve(i int, args ...string) {
	m.t.Helper()
	args = append([]string{
		"--gossip-interval", "200ms", "--layout-delay", "500ms", "--anti-entropy-interval", "2s",
		"--partitions", "64", "--log-level", "warn",
	}, args...)
	listen, seed := hostAddr(i)+":7171", hostAddr(0)+":7171"
	if m.net == nil {
		listen = ownHost() + ":0"
	}
	if m.net == nil && i > 0 {
		seed = m.nodes[0].Addr
	}
	if i > 0 {
		args = append(args, "--join", seed)
	}
	p := newProcess(m.t, fmt.Sprint("n", i+1), m.dirs[i], args...)
	if p.http = m.http; m.net != nil {
		p.Spawn = m.net.hosts[i].start
	}
	p.start(listen)
	m.nodes[i] = p
}

// dial connects a client to a node.
func (m *isolated) dial(p *process) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(m.t.Context(), answerGrace)
	defer cancel()
	if m.net == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", p.Addr)
	}
	return m.net.dial(ctx, p.Addr)
}

// pause stops the process of node i until the returned function is called.
func (m *isolated) pause(i int) (undo func()) {
	m.t.Helper()
	suspendAll(m.t, m.nodes[i:i+1])
	return func() {
		m.t.Helper()
		resumeAll(m.t, m.nodes[i:i+1])
	}
}

// shutDown stops node i in order, with SIGTERM.
func (m *isolated) shutDown(i int) {
	m.t.Helper()
	m.t.Logf("n%d stops in order", i+1)
	ctx, cancel := context.WithTimeout(m.t.Context(), patience)
	defer cancel()
	if err := m.nodes[i].Process().Stop(ctx, syscall.SIGTERM); err != nil {
		m.t.Fatal(err)
	}
}

// TestTier3AnyFault causes random faults one after another while clients of HTTP and of Redis work, for -tier3.minutes. Where
// it cannot create namespaces, the nodes run on loopback, and the network is not cut.
func TestTier3AnyFault(t *testing.T) {
	prepare := prepareMachines
	if err := probeNamespaces(); err != nil || *tier3Loopback {
		t.Logf("the nodes run on loopback: %v", cmp.Or(err, errors.New("the flag -tier3.loopback is set")))
		prepare = prepareLoopback
	}
	m := prepare(t, 5)
	m.serveAll("--redis-database-0", "ordinary")
	rng := rand.New(rand.NewPCG(m.seed, 99))
	end := time.Now().Add(time.Duration(*tier3Minutes * float64(time.Minute)))
	for round := 0; round == 0 || time.Now().Before(end) && !t.Failed(); round++ {
		m.begin(round)
		stop, redis := m.work(), m.startRedisClients(round)
		await := func(operations int) {
			m.awaitOps(operations)
			redis.awaitSteps(operations)
		}
		await(50)
		m.restartUnnoticed(rng, redis)
		for range 5 {
			undo := m.anyFault(rng)
			await(10 + rng.IntN(60))
			if rng.IntN(3) == 0 { // the fault outlasts the timeouts and the failure detection
				redis.awaitSteps(1000)
			}
			undo()
			await(30 + rng.IntN(60))
		}
		redis.stop()
		stop()
		m.check()
		redis.check()
	}
}

// restartUnnoticed restarts a node of a healthy cluster in order. No command of Redis may fail at another node because of the stop.
// A machine that stalls for seconds fails commands too, so the test fails only if that happens in several stops in a row.
func (m *isolated) restartUnnoticed(rng *rand.Rand, redis *redisClients) {
	m.t.Helper()
	const tries = 3
	for _, i := range rng.Perm(len(m.nodes))[:tries] { // a node that has just started gets few forwards
		awaitSettled(m.nodes)
		failures := redis.failuresDuring(func() { m.shutDown(i) })
		m.nodes[i].restart()
		if delete(failures, m.nodes[i].ID); len(failures) == 0 {
			return
		}
		m.t.Logf("commands have failed at other nodes: %v", failures)
	}
	m.t.Errorf("%d orderly stops in a row have failed commands at other nodes", tries)
}

// anyFault starts a random fault and returns a function that ends it.
func (m *isolated) anyFault(rng *rand.Rand) (undo func()) {
	some := rng.Perm(len(m.nodes))[:1+rng.IntN(2)]
	if m.net != nil && rng.IntN(2) == 0 {
		m.anyCut(rng, some)
		return m.net.heal
	}
	switch rng.IntN(3) {
	case 0:
		m.t.Logf("n%d is paused", some[0]+1)
		return m.pause(some[0])
	case 1:
		m.t.Logf("nodes with the indexes %v are killed", some)
		for _, i := range some {
			m.nodes[i].kill()
		}
	default:
		for _, i := range some {
			m.shutDown(i)
		}
	}
	return func() {
		for _, i := range some {
			m.nodes[i].restart()
		}
	}
}

// anyCut cuts the network around some nodes, in one direction, or between all nodes.
func (m *isolated) anyCut(rng *rand.Rand, some []int) {
	switch rng.IntN(3) {
	case 0:
		m.t.Logf("nodes with the indexes %v are cut off", some)
		m.net.split(some...)
	case 1:
		from := some[0]
		for to := range m.nodes {
			if to != from && rng.IntN(2) == 0 {
				m.t.Logf("packets from n%d to n%d are dropped", from+1, to+1)
				m.net.cut(from, to)
			}
		}
	default:
		m.t.Log("all nodes are cut off from each other")
		for i := range m.nodes {
			m.net.split(i)
		}
	}
}

// TestTier3Hints cuts one node off while clients write. After the partition heals, hints alone
// must bring it up to date, and none may be left.
func TestTier3Hints(t *testing.T) {
	m := newMachines(t, 4, "--anti-entropy-interval", "0s")
	stop := m.work()
	m.awaitOps(100)
	m.net.split(3)
	m.awaitOps(150)
	untilRarely(t, "hints for the node that is cut off", func() error {
		kept := 0.0
		for _, p := range m.others(3) {
			kept += max(0, p.metric(`dynamo_hints_pending{target="n4"}`))
		}
		return unless(kept > 0, "there are none")
	})
	stop()
	m.net.heal()
	m.check()
	delivered := uint64(0)
	for _, p := range m.others(3) {
		s, err := p.status()
		if err != nil {
			t.Fatal(err)
		}
		delivered += s.Hints.Delivered
	}
	if delivered == 0 {
		t.Error("the replicas are equal, but no hint was delivered")
	}
}

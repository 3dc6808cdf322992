//go:build upgrade

package cluster

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

// `make upgrade` runs tests of clusters with nodes of the latest release and of the working tree. The tests in
// upgrade_refusal_test.go also run older releases.

// upgrade is a cluster whose nodes change their release while clients work. The clients only use
// the initial nodes, so that others can join.
type upgrade struct {
	*machines
	all     []*process // all nodes in the order of their first start
	running []string   // the release of each of them, or how it has ended
	weights map[int]string
	args    []string
	events  []event // starts and ends of nodes

	// The clients are nil until startClients.
	writers *writers
	guarded *guardedClients
	rows    *rowClients
	growing *growingKeys
}

// How a node has ended.
const (
	nodeKilled  = "killed"
	nodeStopped = "stopped"
)

// upgradeEngines are the storage engines of the nodes, so that the test covers the data formats
// of all of them.
var upgradeEngines = []string{"pebble", "lss", "bolt", "badger", "pebble", "lss"}

// newUpgrade starts a cluster of one release.
func newUpgrade(t *testing.T, nodes int, p program, args ...string) *upgrade {
	t.Helper()
	m := &machines{t: t, seed: *tier3Seed, http: client, owners: replicas}
	if m.seed == 0 {
		m.seed = rand.Uint64()
	}
	t.Logf("seed %d", m.seed)
	m.begin(0)
	u := &upgrade{machines: m, weights: map[int]string{}, args: append([]string{
		"--gossip-interval", "200ms", "--layout-delay", "500ms", "--anti-entropy-interval", "2s", "--partitions", "64",
		"--circuit-breaker-reset-timeout", "500ms", "--log-level", "warn",
		"--request-timeout", apiTimeout.String(), "--peer-timeout", patientPeer.String(),
	}, args...)}
	t.Cleanup(func() {
		t.Logf("the nodes, with the numbers of the operations in other histories:\n%s", u.timeline(nil))
	})
	dir := t.TempDir()
	for i := range upgradeEngines {
		m.dirs = append(m.dirs, filepath.Join(dir, fmt.Sprint("n", i+1)))
	}
	for i := range nodes {
		u.start(i, p)
	}
	m.nodes = slices.Clone(u.all)
	u.awaitStable()
	return u
}

// nodeArgs returns the settings of a node.
func (u *upgrade) nodeArgs(i int) []string {
	args := append([]string{"--engine", upgradeEngines[i]}, u.args...) // a test may choose another engine
	if i == 1 {
		args = append(args, "--transport", "http") // nodes can have different transports
	}
	if w := u.weights[i]; w != "" {
		args = append(args, "--weight", w)
	}
	for n, other := range u.all {
		if n != i {
			args = append(args, "--join", other.Addr)
		}
	}
	return args
}

// start starts a node with a program, for the first time or at its old address.
func (u *upgrade) start(i int, run program) {
	u.t.Helper()
	id, args := fmt.Sprint("n", i+1), u.nodeArgs(i)
	if i < len(u.all) {
		p := u.all[i]
		p.Program, p.Args = run.path, serveArgs(id, p.data, args)
		p.restart()
	} else {
		p := newProcess(u.t, id, u.dirs[i], args...)
		p.Program = run.path
		p.start(firstAddr(i))
		u.all, u.running = append(u.all, p), append(u.running, "")
	}
	u.running[i] = run.release
	if u.writers != nil {
		u.writers.forgetChanges()
	}
	u.note(id + " starts")
}

// firstAddr returns where a node listens at its first start. Each node has its own IP address, as on separate machines.
func firstAddr(i int) string { return fmt.Sprintf("127.0.0.%d:0", i+1) }

// restart shuts a node down, starts it with another program, and waits until the cluster is stable.
func (u *upgrade) restart(i int, run program) {
	u.t.Helper()
	u.end(i, false)
	u.start(i, run)
	u.awaitStable()
}

// end stops or kills a node.
func (u *upgrade) end(i int, kill bool) {
	u.t.Helper()
	p := u.all[i]
	if kill {
		p.kill()
		u.running[i] = nodeKilled
	} else {
		if err := p.Stop(u.t.Context()); err != nil {
			u.t.Fatalf("with %s: %v", u.mix(), err)
		}
		u.running[i] = nodeStopped
	}
	u.note(p.ID + " has ended")
}

// mix lists the release of each node, for messages.
func (u *upgrade) mix() string {
	var each []string
	for i, release := range u.running {
		each = append(each, fmt.Sprintf("n%d %s", i+1, release))
	}
	return strings.Join(each, ", ")
}

// note adds the present mix of releases to the events.
func (u *upgrade) note(what string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.events = append(u.events, event{time.Now(), fmt.Sprintf("%s before operation %d: %s", what, u.log.Len(), u.mix())})
}

// timeline lists a history together with the events of the cluster.
func (u *upgrade) timeline(history []event) string {
	u.mu.Lock()
	defer u.mu.Unlock()
	all := slices.Concat(u.events, history)
	slices.SortStableFunc(all, func(a, b event) int { return a.at.Compare(b.at) })
	var b strings.Builder
	for _, e := range all {
		fmt.Fprintf(&b, "%8.3fs %s\n", e.at.Sub(all[0].at).Seconds(), e.text)
	}
	return b.String()
}

// retry repeats a step until it succeeds. After the time limit it returns the last error.
func (u *upgrade) retry(what string, step func() error) error {
	if err := eventually.Within(u.t.Context(), patience, eventually.Pause, step); err != nil {
		return fmt.Errorf("with %s: still waiting for %s: %w", u.mix(), what, err)
	}
	return nil
}

// until repeats a step until it succeeds. After the time limit it fails the test with the last error.
func (u *upgrade) until(what string, step func() error) {
	u.t.Helper()
	if err := u.retry(what, step); err != nil {
		u.t.Fatal(err)
	}
}

// awaitStable waits until every node considers all members alive with closed breakers, and each of them
// has partitions in a stable layout. Guarded keys must have reached their owners.
func (u *upgrade) awaitStable() {
	u.t.Helper()
	for _, p := range u.all {
		u.until(p.ID+" to see a stable cluster", func() error {
			s, err := p.status()
			if err != nil {
				return err
			}
			stable := testclient.Unsettled(&s, len(u.all)) == nil && s.UnownedPartitions == 0
			stable = stable && (s.Guarded == nil || !s.Guarded.Changing && s.Guarded.Unavailable == 0)
			for _, m := range s.Members {
				stable = stable && (m.Breaker == "" || m.Breaker == "closed")
			}
			if !stable {
				return fmt.Errorf("the status is %+v", s)
			}
			return nil
		})
	}
}

// partitions returns how many partitions a node has.
func (u *upgrade) partitions(i int) int {
	s, err := u.all[i].status()
	if err != nil {
		return 0
	}
	for _, m := range s.Members {
		if m.ID == u.all[i].ID {
			return m.Partitions
		}
	}
	return 0
}

// replace stops or kills a node, and restarts it with another program and the same data. Clients continue
// to write meanwhile.
func (u *upgrade) replace(i int, p program, kill bool) {
	u.t.Helper()
	u.end(i, kill)
	u.awaitOps(100)
	u.writers.check() // without the node
	u.guarded.check()
	u.rows.checkRanges()
	u.start(i, p)
	u.settle()
}

// replaceHeavier is replace with twice the weight, so that the node gets more partitions.
func (u *upgrade) replaceHeavier(i int, p program) {
	u.t.Helper()
	before := u.partitions(i)
	u.weights[i] = "2"
	u.replace(i, p, false)
	u.until(u.all[i].ID+" to get more partitions", func() error {
		if now := u.partitions(i); now <= before {
			return fmt.Errorf("it has %d, and had %d", now, before)
		}
		return nil
	})
	u.settle()
}

// join starts a new node.
func (u *upgrade) join(p program) {
	u.t.Helper()
	u.start(len(u.all), p)
	u.settle()
}

// settle waits until the cluster is stable, and tests it with the present mix of releases.
func (u *upgrade) settle() {
	u.t.Helper()
	u.awaitStable()
	u.testAllNodes()
	u.awaitOps(50)
	u.writers.awaitChanges()
	u.writers.check()
	u.guarded.check()
	u.guarded.change()
	u.rows.awaitChanges()
	u.rows.checkRanges()
	u.rows.checkWatches()
	u.growing.grow()
	u.growing.check()
}

const fallbackLimit = 2

// limitFallbacks sets a limit of fallbacks, which each later layout must keep.
func (u *upgrade) limitFallbacks() {
	u.t.Helper()
	u.until("the limit of fallbacks to be accepted", func() error {
		_, err := u.all[0].api().Want(u.t.Context(), http.StatusOK, http.MethodPost, fmt.Sprint("/v1/layout/fallbacks?limit=", fallbackLimit), nil, nil)
		return err
	})
	u.awaitFallbackLimit()
	u.awaitStable()
}

// awaitFallbackLimit waits until the layout of each node has that limit.
func (u *upgrade) awaitFallbackLimit() {
	u.t.Helper()
	for _, p := range u.all {
		u.until(p.ID+" to limit fallbacks", func() error {
			s, err := p.status()
			if err == nil && s.Layout.Fallbacks != fallbackLimit {
				err = fmt.Errorf("its layout is %+v", s.Layout)
			}
			return err
		})
	}
}

// clientSettings are the settings that the clients of startClients need. Those of Redis share their keys with the other interfaces.
var clientSettings = []string{"--quorum", "strict", "--redis-database-0", "ordinary"}

// startClients starts the clients of guarded keys, rows, counters, sets and maps. Nodes must have clientSettings.
func (u *upgrade) startClients() {
	u.t.Helper()
	u.startGuarded()
	u.startRows()
	u.growing = newGrowingKeys(u)
	u.startWriters()
}

// checkClients stops the writers, and checks their keys, the guarded keys and the history of the locks for the last time.
func (u *upgrade) checkClients() {
	u.t.Helper()
	u.writers.stop()
	u.writers.check()
	u.guarded.check()
	u.guarded.locks.check()
}

// TestUpgrade upgrades a cluster of the latest release node by node, and downgrades it again, while
// clients work. In each direction, one node is killed instead of stopped, a node joins, and a new weight
// moves partitions. The way back begins within the ten minutes after which the nodes would agree on the new format.
// Clients use only what the release knows, because a request that needs a newer format would end that time.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	both := build(t, latestProgram, presentProgram)
	old, present := both[0], both[1]
	u := newUpgrade(t, 4, old, clientSettings...)
	u.limitFallbacks()
	u.startClients()
	u.whileClientsWork(func() {
		u.awaitOps(200)
		u.settle()
		u.replace(0, present, false)
		u.replace(1, present, true)
		u.testRepair()
		u.join(present)
		u.replaceHeavier(2, present)
		u.replace(3, present, false)
	})
	u.whileClientsWork(func() {
		u.replace(3, old, true)
		u.join(old)
		u.replaceHeavier(0, old)
		u.testRepair()
		u.replace(4, old, false)
		u.replace(1, old, false)
		u.replace(2, old, false)
	})
	u.awaitFallbackLimit()
	u.checkClients()
}

// TestUpgradeAgreement upgrades a cluster of the latest release, and lets its members agree on the new format while clients
// work. Afterwards a member cannot go back to that release, and a node of that release cannot join.
func TestUpgradeAgreement(t *testing.T) {
	t.Parallel()
	both := build(t, latestProgram, quickPresentProgram)
	old, present := both[0], both[1]
	u := newUpgrade(t, replicas, old, clientSettings...)
	u.startClients()
	u.whileClientsWork(func() {
		for i := range u.all {
			u.replace(i, present, false)
		}
		u.awaitAgreement()
		u.settle()

		u.end(1, false) // not a node with pebble, whose directory could have a newer format too
		wantMessage(t, u.refusal(1, old), "this release is too old for the cluster")
		u.start(1, present)
		u.wantRefusedJoiner(old)
		u.settle()
	})
	u.checkClients()
}

// wantRefusedJoiner starts a new node with an older program. The members must refuse it, and its status must say why.
func (u *upgrade) wantRefusedJoiner(old program) {
	u.t.Helper()
	i := len(u.all)
	p := newProcess(u.t, fmt.Sprint("n", i+1), u.dirs[i], u.nodeArgs(i)...)
	p.Program = old.path
	if err := p.Start(u.t.Context(), firstAddr(i)); err != nil {
		u.t.Fatal(err)
	}
	defer p.Close()
	u.until(p.ID+" to be refused", func() error {
		s, err := p.status()
		if err != nil {
			return err
		}
		return unless(strings.Contains(s.WaitsFor, "too old"), "it waits for %q", s.WaitsFor)
	})
}

// awaitAgreement waits until each node has logged that the members have agreed on a newer format.
func (u *upgrade) awaitAgreement() {
	u.t.Helper()
	for _, p := range u.all {
		u.until(p.ID+" to agree on the format", func() error {
			return unless(strings.Contains(p.Process().Stderr(), "the members have agreed on a format"), "its log does not say so")
		})
	}
}

// whileClientsWork takes some steps while clients read and write plain values, and then checks all that
// these clients have done so far.
func (u *upgrade) whileClientsWork(steps func()) {
	u.t.Helper()
	stop := u.useValues()
	steps()
	stop()
	u.note("clients of plain values have stopped")
	clients := u.nodes
	u.nodes = u.all // nodes that have joined have replicas too
	u.check()
	u.nodes = clients
	u.note("their operations are checked")
}

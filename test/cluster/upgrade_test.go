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

// `make upgrade` runs tests of clusters with nodes of older releases and of the working tree.

// upgrade is a cluster whose nodes change their release while clients work. The clients only use
// the initial nodes, so that others can join.
type upgrade struct {
	*machines
	all     []*process // all nodes in the order of their first start
	running []string   // the release of each of them, or how it has ended
	weights map[int]string
	args    []string
	events  []event         // starts and ends of nodes
	writers *writers        // nil if the release does not know what they use
	guarded *guardedClients // nil if the release does not know guarded keys
	rows    *rowClients     // nil if the release does not know rows
	growing *growingKeys    // nil if the release does not know summaries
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

// start starts a node with a program, for the first time or at its old address.
func (u *upgrade) start(i int, run program) {
	u.t.Helper()
	id := fmt.Sprint("n", i+1)
	args := append(slices.Clone(u.args), "--engine", upgradeEngines[i])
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
	if i < len(u.all) {
		p := u.all[i]
		p.Program, p.Args = run.path, serveArgs(id, p.data, args)
		p.restart()
	} else {
		p := newProcess(u.t, id, u.dirs[i], args...)
		p.Program = run.path
		p.start(fmt.Sprintf("127.0.0.%d:0", i+1)) // each node has its own address, as on separate machines
		u.all, u.running = append(u.all, p), append(u.running, "")
	}
	u.running[i] = run.release
	if u.writers != nil {
		u.writers.forgetChanges()
	}
	u.note(id + " starts")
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
	if u.writers != nil {
		u.writers.check() // without the node
	}
	if u.guarded != nil {
		u.guarded.check()
	}
	if u.rows != nil {
		u.rows.checkRanges()
	}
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
	if u.writers != nil {
		u.writers.awaitChanges()
		u.writers.check()
	}
	if u.guarded != nil {
		u.guarded.check()
		u.guarded.change()
	}
	if u.rows != nil {
		u.rows.awaitChanges()
		u.rows.checkRanges()
		u.rows.checkWatches()
	}
	if u.growing != nil {
		u.growing.grow()
		u.growing.check()
	}
}

// typedFormat is the format of messages since which nodes know counters, sets and maps. All releases with
// it also know values that expire, contexts that reads must cover, and clients of Redis.
const typedFormat = 6

const (
	fallbacksFormat = 15 // the format of messages since which nodes can limit fallbacks
	fallbackLimit   = 2
)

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

// format returns the latest format of messages that a node can read (contributing/formats.md).
func (u *upgrade) format(p *process) int {
	u.t.Helper()
	var hello struct{ Format int }
	if err := p.api().JSON(u.t.Context(), http.MethodGet, "/rpc/hello", nil, &hello); err != nil {
		u.t.Fatal(err)
	}
	return hello.Format
}

// upgradeAndBack upgrades a cluster of an older release node by node, and downgrades it again, while
// clients work. In each direction, one node is killed instead of stopped, a node joins, and a new weight
// moves partitions. The way back begins within the ten minutes after which the nodes would agree on the new format.
// Clients use only what the older release knows, because a request that needs a newer format would end that time.
func upgradeAndBack(t *testing.T, oldProgram programBuild) {
	t.Parallel()
	both := build(t, oldProgram, presentProgram)
	old, present := both[0], both[1]
	u := newUpgrade(t, 4, old, "--quorum", "strict")
	format := u.format(u.all[0])
	if format >= fallbacksFormat {
		u.limitFallbacks()
	}
	if format >= guardedFormat {
		u.startGuarded()
	}
	if format >= rowsFormat {
		u.startRows()
	}
	if format >= summariesFormat {
		u.growing = newGrowingKeys(u)
	}
	if format >= typedFormat {
		u.startWriters()
	} else {
		t.Logf("nodes of %s read messages of format %d, so clients only use plain values", u.running[0], format)
	}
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
	if format >= fallbacksFormat {
		u.awaitFallbackLimit()
	}
	if u.writers != nil {
		u.writers.stop()
		u.writers.check()
	}
	if u.guarded != nil {
		u.guarded.check()
		u.guarded.locks.check()
	}
}

// whileClientsWork takes some steps while clients read and write plain values, and then checks all that
// these clients have done so far.
func (u *upgrade) whileClientsWork(steps func()) {
	u.t.Helper()
	stop := u.useValues(u.writers != nil)
	steps()
	stop()
	u.note("clients of plain values have stopped")
	clients := u.nodes
	u.nodes = u.all // nodes that have joined have replicas too
	u.check()
	u.nodes = clients
	u.note("their operations are checked")
}

// TestUpgrade upgrades a cluster of the latest release, and downgrades it.
func TestUpgrade(t *testing.T) { upgradeAndBack(t, latestProgram) }

// TestUpgradeFromSeventh does the same with the seventh release, which has no caches and no provisional disks.
func TestUpgradeFromSeventh(t *testing.T) { upgradeAndBack(t, seventhProgram) }

// TestUpgradeFromSixth does the same with the sixth release, which has no lines of decisions and no large transactions.
func TestUpgradeFromSixth(t *testing.T) { upgradeAndBack(t, sixthProgram) }

// TestUpgradeFromFifth does the same with the fifth release, which has no sorted sets and no log in front of pebble.
func TestUpgradeFromFifth(t *testing.T) { upgradeAndBack(t, fifthProgram) }

// TestUpgradeFromFourth does the same with the fourth release, which has no hidden lives and no limit of fallbacks.
func TestUpgradeFromFourth(t *testing.T) { upgradeAndBack(t, fourthProgram) }

// TestUpgradeFromThird does the same with the third release, which has no rows.
func TestUpgradeFromThird(t *testing.T) { upgradeAndBack(t, thirdProgram) }

// TestUpgradeFromSecond does the same with the second release, which has no guarded keys.
func TestUpgradeFromSecond(t *testing.T) { upgradeAndBack(t, secondProgram) }

// TestUpgradeFromFirst does the same with the first release.
func TestUpgradeFromFirst(t *testing.T) { upgradeAndBack(t, firstProgram) }

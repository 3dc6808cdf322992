//go:build tier3

package cluster

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestTier3Kill kills and restarts each node in turn, and then two at once, while clients work.
func TestTier3Kill(t *testing.T) {
	m := newMachines(t, 5)
	stop := m.work()
	for _, gone := range [][]int{{0}, {1}, {2}, {3}, {4}, {1, 2}} {
		m.awaitOps(50)
		for _, i := range gone {
			m.nodes[i].kill()
		}
		m.awaitOps(100)
		for _, i := range gone {
			m.nodes[i].restart()
		}
	}
	m.awaitOps(100)
	stop()
	m.check()
}

// smallDisk is the size of a small disk in bytes. It has space for a store, which preallocates 70
// MiB for each of its logs, and a few large values. Values of largeValue bytes use up the
// preallocated space.
const (
	smallDisk  = 384 << 20
	largeValue = 900 << 10
)

// smallHost is the index of the machine with a small disk.
const smallHost = 2

// onSmallDisk starts three nodes. The last one has a small disk; ballast is the path of a file
// that can fill it.
func onSmallDisk(t *testing.T, args ...string) (m *isolated, small *process, ballast string) {
	t.Helper()
	m = prepareMachines(t, 3)
	folder := t.TempDir()
	mounted := filepath.Join(folder, "disk")
	if err := os.Mkdir(mounted, 0o700); err != nil {
		t.Fatal(err)
	}
	m.net.must(m.net.hosts[smallHost].mountImage(filepath.Join(folder, "image"), mounted, smallDisk))
	m.dirs[smallHost] = filepath.Join(mounted, "n3")
	m.serveAll(args...)
	return m, m.nodes[smallHost], filepath.Join(mounted, "ballast")
}

// awaitSpace waits until the node reports this state of its storage space.
func (p *process) awaitSpace(want string) {
	p.t.Helper()
	until(p.t, "the space of "+p.ID+" to be "+want, func() error {
		s, err := p.status()
		if err != nil {
			return err
		}
		return unless(s.Room.State == want, "it is %+v", s.Room)
	})
}

// TestTier3FullDisk fills the disk of a node with another file. No process may end, and only
// writes that need the full node may fail. The node must serve reads, and catch up when the disk
// has space again.
func TestTier3FullDisk(t *testing.T) {
	m, small, ballast := onSmallDisk(t)
	small.awaitSpace("plenty")
	stop := m.work()
	m.awaitOps(200)
	m.net.must(m.net.hosts[smallHost].fill(ballast))
	small.awaitSpace("full")
	probe := m.prober()
	for i := range 300 {
		at := m.nodes[i%len(m.nodes)]
		if err := probe.put(at, fmt.Sprint("meanwhile-", i%20), nil, false, 1000); err != nil {
			t.Errorf("a put through %s: %v", at.ID, err)
		}
		if err := probe.read(small, fmt.Sprint("meanwhile-", i%20), false); err != nil {
			t.Errorf("a get through the full node: %v", err)
		}
	}
	const all = "/v1/kv/all?quorum=strict&w=3&timeout=1m"
	a, err := small.do(http.MethodPut, all, []byte("v"))
	if err != nil || a.Status != http.StatusInsufficientStorage || !strings.Contains(string(a.Body), `"storage_full"`) {
		t.Errorf("a put with W=3: %d %s, %v", a.Status, a.Body, err)
	}
	m.awaitOps(200)
	for _, p := range m.nodes {
		if err := p.Process().Err(); err != nil {
			t.Fatal(err)
		}
	}
	m.net.must(m.net.hosts[smallHost].remove(ballast))
	small.awaitSpace("plenty")
	m.awaitOps(100)
	stop()
	m.check()
}

// TestTier3DiskRunsFull lets nodes write until a disk is completely full. The node must stop and
// report why, and so must a restart on the full disk. No acknowledged write may be lost, the
// other nodes must continue, and the node must start again when the disk has space.
func TestTier3DiskRunsFull(t *testing.T) {
	const noSpace, advice = "no space left on device", "the disk is full: free some disk space"
	for engine, says := range map[string]struct {
		stopping []string // one of these texts
		starting string
	}{
		"pebble": {[]string{noSpace}, advice},
		"lss":    {[]string{noSpace}, advice},
		// bolt can start within its existing file, and stops when the file must grow.
		"bolt": {[]string{noSpace}, noSpace},
		// badger checks the free space before a transaction. Its logs are memory-mapped: if the
		// disk fills up between checks, the operating system ends the process with a fault. That
		// is a reason to keep the space limits enabled.
		"badger": {[]string{noSpace, "unexpected fault address"}, advice},
	} {
		t.Run(engine, func(t *testing.T) { testDiskRunsFull(t, engine, says.stopping, says.starting) })
	}
}

func testDiskRunsFull(t *testing.T, engine string, stopping []string, starting string) {
	m, full, ballast := onSmallDisk(t, "--room-enabled=false", "--engine", engine)
	stop := m.work()
	m.awaitOps(200)
	m.net.must(m.net.hosts[smallHost].fill(ballast))
	probe := m.caller(tier3Clients)
	ends := func(what string, why ...string) {
		t.Helper()
		until(t, what+" to end", func() error {
			err := probe.put(m.nodes[0], "large", probe.last["large"], false, largeValue)
			return unless(full.Process().Err() != nil, "it runs; the last put returns %v", err)
		})
		code, said := full.Process().Wait(), full.Process().Stderr()
		if code == 0 || !slices.ContainsFunc(why, func(w string) bool { return strings.Contains(said, w) }) {
			t.Errorf("%s ends with code %d and the output %s", what, code, said)
		}
	}
	ends("a node whose disk is full", stopping...)
	_ = full.Restart(t.Context()) // it may end before it listens
	ends("a start on a full disk", starting)
	m.awaitOps(200)
	m.net.must(m.net.hosts[smallHost].remove(ballast))
	full.restart()
	m.awaitOps(100)
	stop()
	m.check()
}

//go:build long

package compat

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/machine/handoff"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// TestStoppedClusters starts the present program on the disks of clusters whose nodes have all stopped. This is how operators
// upgrade a release that cannot be in one cluster with it. In each cluster n1 and n2 have hints for n3, and half of the clusters
// were stopped during a layout change. The exception is the cluster that was killed during transactions.
func TestStoppedClusters(t *testing.T) {
	long.Only(t)
	t.Parallel()
	for _, c := range []struct{ commit, archive, order string }{
		{released.FirstCommit, "pebble", "n3,n2,n1"},
		{released.FirstCommit, released.LayoutChangeArchive, "n2,n3,n1"},
		{released.ThirdCommit, "pebble", "n2,n3,n1"},
		{released.ThirdCommit, released.LayoutChangeArchive, "n3,n1,n2"},
		{released.EighthCommit, "pebble", "n3,n1,n2"},
		{released.EighthCommit, released.LayoutChangeArchive, "n1,n2,n3"},
		{released.NinthCommit, "pebble", "n2,n1,n3"},
		{released.NinthCommit, released.LayoutChangeArchive, "n3,n1,n2"},
		{released.LatestCommit(), released.ClusterTransactionsArchive, "n1,n2,n3"},
		{released.LatestCommit(), released.ClusterTransactionsArchive, "n3,n2,n1"},
		{released.LatestCommit(), "pebble", "n1,n3,n2"},
		{released.LatestCommit(), released.LayoutChangeArchive, "n3,n2,n1"},
	} {
		release := released.Short(c.commit)
		t.Run(release+"/"+c.archive+"/"+c.order, func(t *testing.T) {
			s := &openedStore{t: t, release: release, store: released.Store{Name: c.archive, Engine: "pebble"}, dir: t.TempDir()}
			if !unpack(t, release, c.archive, s.dir) {
				t.Fatalf("%s has no archive %s", dataOf(release), c.archive)
			}
			order := strings.Split(c.order, ",")
			if c.archive == released.ClusterTransactionsArchive {
				s.testKilledInTransactions(order)
			} else {
				s.testStopped(order)
			}
		})
	}
}

// testStopped starts the nodes in an order and checks what they store. It then starts them in the opposite order, and checks
// what clients can read and write.
func (s *openedStore) testStopped(order []string) {
	var err error
	s.keys, err = released.ReadKeys(s.dir)
	s.fatal(err)
	s.guarded = guardedOf(s.t, s.release, s.dir)
	if !slices.ContainsFunc(s.keys, func(k released.Key) bool { return len(k.Hint) > 0 }) {
		s.t.Fatal("the recorded data has no hints")
	}

	if s.gainsReplica() {
		// n1 and n2 both own the keys that were written during the change, so they have only markers for n3. Markers expire, and
		// anti-entropy is off. The nodes therefore start at a time when the markers are still valid, however old the recording is.
		s.clockLag = s.hintAge() - handoff.MarkerAge/2
	}
	s.open(order...)
	s.awaitComplete()
	s.compareAllOwners()
	s.expireGuarded()
	s.stop()
	s.countGuardedCopies()
	s.stopAfterFaults()

	s.clockLag = 0
	slices.Reverse(order)
	s.open(order...)
	s.awaitComplete()
	s.testKeys()
	s.testGuarded()
	s.writeNewKinds()
	s.stop()
	s.examine(order...)
}

// hintAge returns the age of the oldest recorded hint.
func (s *openedStore) hintAge() (age time.Duration) {
	s.t.Helper()
	for i := range s.keys {
		for _, text := range s.keys[i].Hint {
			var hint struct{ Owners []struct{ Since time.Time } }
			s.fatal(json.Unmarshal(text, &hint))
			for _, owner := range hint.Owners {
				if !owner.Since.IsZero() {
					age = max(age, time.Since(owner.Since))
				}
			}
		}
	}
	return age
}

// setClockBack gives a node that is not started a wall clock that is behind the real one.
func setClockBack(n *dynamo.Node, lag time.Duration) error {
	began := time.Now()
	elapsed := func() time.Duration { return time.Since(began) }
	o := testaccess.Options(n)
	o.Runtime.Clocks = runtime.Clocks{
		Now: func() (wall, awake time.Duration) {
			awake = elapsed()
			return time.Duration(began.UnixNano()) - lag + awake, awake
		},
		Awake: elapsed,
		Boot:  elapsed,
	}
	return testaccess.Reconfigure(n, o)
}

// awaitComplete waits until all nodes see a stable layout, have delivered their hints, and have caught up on guarded keys.
func (s *openedStore) awaitComplete() {
	s.t.Helper()
	for _, n := range s.nodes {
		s.fatal(released.AwaitStatus(s.t.Context(), procs.Cluster{{ID: n.ID(), Addr: n.Addr()}}, "to have all its data",
			func(status *nodestatus.Status) bool {
				guardedBehind := status.Guarded != nil && len(status.Guarded.Behind) > 0
				return s.isSettled(status) && status.Layout.Replicas == s.replicas() && !guardedBehind
			}))
	}
}

// isSettled reports whether a node sees a stable cluster, and has reached all peers. After a start, a peer counts as alive at its
// old address, where requests fail.
func (s *openedStore) isSettled(status *nodestatus.Status) bool {
	return released.Stable(status, len(s.nodes)) && status.Reachable == len(s.nodes)-1
}

// expireGuarded reads the guarded keys that do not exist, because owners may store an expired value until somebody reads it.
// It leaves the other keys alone, because a read would repair their copies.
func (s *openedStore) expireGuarded() {
	s.t.Helper()
	for i := range s.guarded.Keys {
		if k := &s.guarded.Keys[i]; k.Version == 0 {
			_, err := k.Read(s.t.Context(), s.nodes[0].Addr())
			s.fatal(err)
		}
	}
}

// countGuardedCopies checks that the stopped nodes store a copy of each guarded value for each of its owners.
func (s *openedStore) countGuardedCopies() {
	s.t.Helper()
	var stored, want uint64
	for i := range s.guarded.Keys {
		if s.guarded.Keys[i].Version != 0 {
			want += uint64(s.replicas())
		}
	}
	for _, report := range s.examine("n1", "n2", "n3") {
		stored += report.Guarded.Keys
	}
	if stored < want {
		s.errorf("the nodes store %d copies of guarded values; want %d", stored, want)
	}
}

// writeNewKinds writes kinds of data that the first releases lacked, and reads them through another node.
func (s *openedStore) writeNewKinds() {
	s.t.Helper()
	for i, c := range []struct{ method, write, body, read, want string }{
		{http.MethodPut, "/v1/rows/new?row=1", "a new row", "/v1/rows/new?row=1", "a new row"},
		{http.MethodPut, "/v1/guarded/new?db=4", "a new guarded value", "/v1/guarded/new?db=4", "a new guarded value"},
		{http.MethodPost, "/v1/counters/new?ttl=1h", `{"add":7}`, "/v1/ttl/new", `"ttl_ms"`},
		{http.MethodPost, "/v1/counters/new", `{"add":5}`, "/v1/counters/new", `"value":12`},
	} {
		writer, reader := s.nodes[i%len(s.nodes)], s.nodes[(i+1)%len(s.nodes)]
		written, err := testclient.At(writer.Addr()).Do(s.t.Context(), c.method, c.write, []byte(c.body), nil)
		s.fatal(err)
		if written.Status != http.StatusOK && written.Status != http.StatusNoContent {
			s.errorf("%s %s through %s: status %d: %s", c.method, c.write, writer.ID(), written.Status, written.Body)
			continue
		}
		read, err := testclient.At(reader.Addr()).Want(s.t.Context(), http.StatusOK, http.MethodGet, c.read, nil, nil)
		s.fatal(err)
		if !strings.Contains(string(read.Body), c.want) {
			s.errorf("GET %s through %s returns %s; want %s", c.read, reader.ID(), read.Body, c.want)
		}
	}
}

//go:build long

package compat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/ops/doctor"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// TestUnfinishedTransactions starts a node that was killed during transactions across guarded keys. It must finish those that
// have committed and abort the others, as its release does, and then accept writes of all keys.
func TestUnfinishedTransactions(t *testing.T) {
	t.Parallel()
	testSingleNodes(t, released.TransactionsArchive)
	testSingleNodes(t, released.LargeTransactionsArchive)
}

// TestForcedDecision opens the directory of a node whose operator has accepted the loss of all voters.
func TestForcedDecision(t *testing.T) {
	t.Parallel()
	testSingleNodes(t, released.ForcedDecisionArchive)
}

// TestLargeValues opens the directory of a node with guarded values above 1 MiB. They must be readable with the default
// limit for new values.
func TestLargeValues(t *testing.T) {
	t.Parallel()
	testSingleNodes(t, released.LargeValuesArchive)
}

// TestCache opens the directory of a node with a cache index. The index must count the recorded keys, and a node without the limit
// must still have them.
func TestCache(t *testing.T) {
	t.Parallel()
	testSingleNodes(t, released.CacheArchive)
	for _, release := range releases(t) {
		dir := t.TempDir()
		if unpack(t, release, released.CacheArchive, dir) {
			t.Run(release+"/index", func(t *testing.T) { testCacheIndex(t, release, dir) })
		}
	}
}

func testCacheIndex(t *testing.T, release, dir string) {
	n, err := released.StartAlone(t.Context(), program(t), dir, released.LargeCacheLimit)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	cache, err := released.AwaitCacheWithinLimit(t.Context(), n)
	if err != nil {
		t.Fatal(err)
	}
	kept := slices.DeleteFunc(guardedOf(t, release, dir).Keys, func(k released.GuardedKey) bool { return k.Version == 0 })
	if cache.Keys != uint64(len(kept)) {
		t.Errorf("the cache counts %d keys; it had %d", cache.Keys, len(kept))
	}
}

// testSingleNodes reads and changes the guarded keys in one archive of each release.
func testSingleNodes(t *testing.T, archive string) {
	for _, release := range releases(t) {
		dir := t.TempDir()
		if unpack(t, release, archive, dir) {
			t.Run(release+"/"+archive, func(t *testing.T) { testSingleNode(t, release, dir) })
		}
	}
}

func testSingleNode(t *testing.T, release, dir string) {
	n, err := released.StartAlone(t.Context(), program(t), dir)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	keys := guardedOf(t, release, dir).Keys
	for i := range keys {
		k := &keys[i]
		k.Highest = 0 // the release has given out these versions on a copy of the directory
		now, err := k.Read(t.Context(), n.Addr)
		if err != nil {
			t.Fatal(err)
		}
		if changed := guardedChanged(k, &now); changed != "" {
			t.Errorf("%s: %s", k, changed)
		}
		if err := changeGuarded(t.Context(), n.Addr, n.Addr, &now); err != nil {
			t.Errorf("%s: %v", k, err)
		}
	}
}

// guardedOf returns the guarded keys of an unpacked archive. Releases that know guarded keys must have recorded some.
func guardedOf(t *testing.T, release, dir string) released.Guarded {
	t.Helper()
	if !released.HasGuarded(release) {
		return released.Guarded{}
	}
	g, err := released.ReadGuarded(dir)
	if err != nil || len(g.Keys) == 0 {
		t.Fatalf("release %s has no recorded guarded keys: %v", release, err)
	}
	return g
}

// compareStoredGuarded compares the guard and the numbers of guarded records of n1 with the recorded ones. Reads would
// not show that one owner has lost a record, because they repair it.
func (s *openedStore) compareStoredGuarded(n1 *doctor.Report) {
	s.t.Helper()
	if len(s.guarded.Keys) == 0 {
		return
	}
	now, err := json.Marshal(n1.Guarded)
	s.fatal(err)
	if lost := missing(s.guarded.Stored, now); lost != "" {
		s.errorf("the guarded records of n1: %s", lost)
	}
}

// testGuarded checks that the guarded keys have their recorded contents, versions and voters, and then changes them.
func (s *openedStore) testGuarded() {
	s.t.Helper()
	ctx, keys := s.t.Context(), s.guarded.Keys
	addr := func(i int) string { return s.nodes[i%len(s.nodes)].Addr() }
	for i := range keys {
		k := &keys[i]
		now, err := k.Read(ctx, addr(i))
		s.fatal(err)
		if changed := guardedChanged(k, &now); changed != "" {
			s.errorf("%s: %s", k, changed)
		}
		if now.Version != k.Version {
			s.errorf("%s: its version was %d and is %d", k, k.Version, now.Version)
		}
		voters, err := k.ReadVoters(ctx, addr(i))
		s.fatal(err)
		same := slices.Equal(voters, k.Voters)
		if s.gainsReplica() {
			replaced := slices.ContainsFunc(k.Voters, func(v string) bool { return !slices.Contains(voters, v) })
			same = !replaced && len(voters) == s.replicas()
		}
		if !same {
			s.errorf("%s: its voters were %q and are %q", k, k.Voters, voters)
		}
	}
	s.stopAfterFaults()
	s.fatal(compareGuardedLists(ctx, addr(0), keys))
	for i := range keys {
		if err := changeGuarded(ctx, addr(i+1), addr(i+2), &keys[i]); err != nil {
			s.errorf("%s: %v", &keys[i], err)
		}
	}
}

// guardedChanged says how the type or the content of a guarded key differs now, or returns an empty string.
func guardedChanged(k, now *released.GuardedKey) string {
	if k.Type != now.Type {
		return fmt.Sprintf("its type was %q and is %q", k.Type, now.Type)
	}
	return k.Changed(&now.Content)
}

// compareGuardedLists checks that each database lists exactly those of the keys that exist.
func compareGuardedLists(ctx context.Context, addr string, keys []released.GuardedKey) error {
	existing := make(map[int][]string)
	for i := range keys {
		if k := &keys[i]; k.Version != 0 {
			existing[k.Database] = append(existing[k.Database], string(k.Key))
		}
	}
	for database, want := range existing {
		listed, err := released.ListGuarded(ctx, addr, database)
		if err != nil {
			return err
		}
		slices.Sort(listed)
		if slices.Sort(want); !slices.Equal(listed, want) {
			return fmt.Errorf("database %d lists the guarded keys %.64q; it had %.64q", database, listed, want)
		}
	}
	return nil
}

// changeGuarded puts a value through two nodes, each time if the key has its recorded version. Only the first put may
// win, and its version must be higher than all that the release gave out, because they are fencing tokens.
func changeGuarded(ctx context.Context, addr, other string, k *released.GuardedKey) error {
	won, err := k.WriteIf(ctx, addr, k.Version, http.MethodPut, "", []byte("new"))
	if err != nil {
		return err
	}
	if won <= k.Highest {
		return fmt.Errorf("a put with the old version got the version %d, where 0 means that it has lost; the key has had %d", won, k.Highest)
	}
	again, err := k.WriteIf(ctx, other, k.Version, http.MethodPut, "", []byte("late"))
	if err != nil {
		return err
	}
	if again != 0 {
		return errors.New("two puts with the old version have won")
	}
	now, err := k.Read(ctx, other)
	if err != nil {
		return err
	}
	want := released.Content{Values: [][]byte{[]byte("new")}}
	if changed := want.Changed(&now.Content); changed != "" || now.Version != won {
		return fmt.Errorf("after a put with version %d it has version %d; %s", won, now.Version, changed)
	}
	return nil
}

// compareRestoredGuarded checks that the guarded keys of a backup have their contents, and higher versions than before.
// It returns how many of them exist.
func compareRestoredGuarded(t *testing.T, addr string, keys []released.GuardedKey) (exist int) {
	t.Helper()
	for i := range keys {
		k := &keys[i]
		now, err := k.Read(t.Context(), addr)
		if err != nil {
			t.Fatal(err)
		}
		if changed := guardedChanged(k, &now); changed != "" {
			t.Errorf("%s: %s", k, changed)
		}
		if k.Version == 0 {
			continue
		}
		if exist++; now.Version <= k.Version {
			t.Errorf("%s: its version was %d, and is only %d after the restore", k, k.Version, now.Version)
		}
	}
	if err := compareGuardedLists(t.Context(), addr, keys); err != nil {
		t.Error(err)
	}
	return exist
}

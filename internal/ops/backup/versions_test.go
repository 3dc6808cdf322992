package backup_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

func (c *cluster) setGuard(number uint64) {
	c.status.Guard = decision.NewGuard(number, false, decision.NewGroup(c.status.Layouts.Live, nil))
}

// guardAfter returns the number of the guard above which a restoration raises the versions of a new cluster, or 0.
func guardAfter(t *testing.T, o *backup.RestoreOptions) uint64 {
	t.Helper()
	to := newCluster(t, 2, 1)
	to.restore(o)
	return core.Ballot(to.above).Guard()
}

func streamOf(t *testing.T, path string) *bytes.Reader {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return bytes.NewReader(b)
}

// The backups have no guarded key, because all locks are released.
func TestRestoreRaisesVersions(t *testing.T) {
	from, dir := newCluster(t, 1, 1), t.TempDir()
	never, full, later := filepath.Join(dir, "never"), filepath.Join(dir, "full"), filepath.Join(dir, "later")
	from.overwrite("key", "value")
	from.take(never)
	from.setGuard(5)
	from.take(full)
	from.setGuard(50)
	from.take(later, full)
	for name, c := range map[string]struct {
		options backup.RestoreOptions
		want    uint64
	}{
		"a file":                {backup.RestoreOptions{Paths: []string{full}}, 5 + 1023},
		"a chain":               {backup.RestoreOptions{Paths: []string{full, later}}, 50 + 1023},
		"a stream":              {backup.RestoreOptions{In: streamOf(t, full)}, 5 + 1023},
		"a prefix":              {backup.RestoreOptions{Paths: []string{full}, Prefix: []byte("lock/")}, 5 + 1023},
		"a dry run":             {backup.RestoreOptions{Paths: []string{full}, DryRun: true}, 0},
		"without guarded keys":  {backup.RestoreOptions{Paths: []string{full}, SkipGuarded: true}, 0},
		"there never were some": {backup.RestoreOptions{Paths: []string{never}}, 0},
		"the same, as a stream": {backup.RestoreOptions{In: streamOf(t, never)}, 0},
	} {
		if got := guardAfter(t, &c.options); got != c.want {
			t.Errorf("%s: the versions go on above the guard %d; want %d", name, got, c.want)
		}
	}
	same := newCluster(t, 1, 1)
	same.setGuard(50)
	same.nodes = backup.NewNodes(new(same.nodestatus()), same.status.Members[0].Addr, nodehttp.Options{}, func(string) {})
	defer same.nodes.Close()
	if same.restore(&backup.RestoreOptions{Paths: []string{full, later}}); same.above != 0 {
		t.Errorf("the cluster of the backup has skipped to %d", same.above)
	}
}

// An older release writes no highest version. Then any key counts, also one that has expired or that a later file deletes.
func TestRestoreRaisesVersionsOfOlderBackups(t *testing.T) {
	from, dir := newCluster(t, 1, 1), t.TempDir()
	take := func(path string, since ...string) {
		t.Helper()
		st := from.nodestatus()
		st.Guarded.HighestVersion = 0
		if _, err := backup.Take(t.Context(), &backup.TakeOptions{Nodes: from.nodes, Status: &st, Path: path, Since: since, Progress: func(backup.Progress) {}}); err != nil {
			t.Fatal(err)
		}
	}
	full, later := filepath.Join(dir, "full"), filepath.Join(dir, "later")
	from.setGuard(9)
	from.guarded[guardedKey(1, "lock")] = clientop.GuardedValue{Type: types.Value, Expires: 1, Version: uint64(core.FirstBallot(7)) + 1}
	take(full)
	clear(from.guarded)
	take(later, full)
	for _, o := range []*backup.RestoreOptions{{Paths: []string{full, later}}, {In: streamOf(t, full)}} {
		if got := guardAfter(t, o); got != 7+1023 {
			t.Errorf("with the files %q, the versions go on above the guard %d", o.Paths, got)
		}
	}
}

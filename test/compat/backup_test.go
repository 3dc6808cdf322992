//go:build long

package compat

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// TestBackups restores the backups of each release into a new cluster. The first release had none.
func TestBackups(t *testing.T) {
	long.Only(t)
	t.Parallel()
	for _, release := range releases(t) {
		dir := t.TempDir()
		if unpack(t, release, "backup", dir) {
			t.Run(release, func(t *testing.T) { testBackup(t, release, dir) })
		}
	}
}

func testBackup(t *testing.T, release, dir string) {
	keys, err := released.ReadKeys(dir)
	if err != nil {
		t.Fatal(err)
	}
	database0 := "ordinary" // as in the cluster of the backup
	if released.HasGuardedZero(release) {
		database0 = "guarded"
	}
	c := released.NewCluster(program(t), t.TempDir(), "--engine", "memory", "--redis-database-0", database0)
	defer c.Close()
	if err := released.Start(t.Context(), c, procs.AnyPort); err != nil {
		t.Fatal(err)
	}
	run := func(args ...string) (result struct{ Written, Present int }) {
		t.Helper()
		out, err := released.Run(t.Context(), program(t), args...)
		if err == nil {
			err = json.Unmarshal([]byte(out), &result)
		}
		if err != nil {
			t.Fatalf("release %s, backup: %v", release, err)
		}
		return result
	}
	files, streamed := []string{filepath.Join(dir, released.FullBackup), filepath.Join(dir, released.LaterBackup)}, filepath.Join(dir, released.StreamedBackup)
	if released.HasGuarded(release) {
		files = append(files, filepath.Join(dir, released.GuardedBackup), filepath.Join(dir, released.LaterGuardedBackup))
	}
	if released.HasRows(release) {
		files = append(files, filepath.Join(dir, released.RowsBackup), filepath.Join(dir, released.LaterRowsBackup))
	}
	run(append([]string{"backup", "--check", "--json"}, files...)...)
	written := run(append([]string{"restore", "--addr", c[0].Addr, "--json"}, files...)...).Written
	exist := compareRestoredGuarded(t, c[1].Addr, guardedOf(t, release, dir).Keys)
	rows := 0
	for i := range keys {
		k := &keys[i]
		now, err := released.Read(t.Context(), c[i%len(c)].Addr, k.Type, k.Name)
		if err != nil {
			t.Fatal(err)
		}
		if changed := k.Changed(&now); changed != "" {
			t.Errorf("release %s, backup: %s: %s", release, k, changed)
		}
		switch {
		case !exists(k):
		case k.IsRow():
			rows++
		default:
			exist++
		}
	}
	if err := compareCollections(t.Context(), release, c[2].Addr, keys); err != nil {
		t.Errorf("release %s, backup: %v", release, err)
	}
	if written != exist+rows {
		t.Errorf("release %s, backup: %d keys were restored; %d had values", release, written, exist+rows)
	}
	if again := run("restore", streamed, "--addr", c[0].Addr, "--json"); again.Written != 0 || again.Present != exist {
		t.Errorf("release %s, backup: the one from standard output has other values: %+v", release, again)
	}
}

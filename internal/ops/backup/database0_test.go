package backup_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

func TestCheckDatabase0(t *testing.T) {
	byDefault := nodestatus.RedisDatabase0{Meaning: "guarded", Decided: true}
	chosen := func(meaning string) nodestatus.RedisDatabase0 {
		return nodestatus.RedisDatabase0{Meaning: meaning, Decided: true, Explicit: true}
	}
	for _, test := range []struct {
		source  string
		cluster nodestatus.RedisDatabase0
		want    string // a part of the error
	}{
		{"guarded", byDefault, ""},
		{"2", chosen("2"), ""},
		{"", chosen("ordinary"), ""},
		{"", chosen("guarded"), ""},
		{"ordinary", nodestatus.RedisDatabase0{}, ""},
		{"", byDefault, "dynamo layout set --redis-database-0 ordinary"},
		{"2", byDefault, "dynamo layout set --redis-database-0 2"},
		{"ordinary", chosen("guarded"), "add --redis-database-0 guarded"},
		{"guarded", chosen("ordinary"), "dynamo layout set --redis-database-0 guarded"},
		{"guarded", nodestatus.RedisDatabase0{}, "upgrade this cluster first"},
	} {
		err := backup.CheckDatabase0(test.source, test.cluster)
		if errors.Is(err, backup.ErrInvalid) != (test.want != "") || !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestRestoreOfGuardedDatabase0(t *testing.T) {
	from := newCluster(t, 1, 2)
	from.status.Database0 = decision.Database0{Number: 1, Meaning: decision.Guarded}
	from.overwrite("a", "ordinary")
	from.overwrite("b", "ordinary")
	from.putGuarded(kvstore.GuardedZero, "a", text("of the default URL"))
	path := filepath.Join(t.TempDir(), "all")
	if info := from.take(path); info.RedisDatabase0 != "guarded" || formatOf(t, path) != 5 {
		t.Fatalf("the backup is %+v in format %d", info, formatOf(t, path))
	}
	for name, test := range map[string]struct {
		meaning string // in the other cluster
		options backup.RestoreOptions
		written uint64 // 0: the restore is refused
	}{
		"same meaning":     {"guarded", backup.RestoreOptions{}, 3},
		"other meaning":    {"ordinary", backup.RestoreOptions{}, 0},
		"overridden":       {"ordinary", backup.RestoreOptions{Database0: "ordinary"}, 3},
		"database 0":       {"guarded", backup.RestoreOptions{Database: new(kvstore.DatabaseNumber(0))}, 1},
		"database 100":     {"ordinary", backup.RestoreOptions{Database: new(kvstore.RedisOrdinary)}, 2},
		"skipping guarded": {"ordinary", backup.RestoreOptions{SkipGuarded: true}, 2},
	} {
		to, o := newCluster(t, 2, 2), test.options
		to.nodes.Database0.Meaning = test.meaning
		o.Nodes, o.Paths, o.Progress = to.nodes, []string{path}, func(uint64, int64, int64) {}
		r, err := backup.Restore(t.Context(), &o)
		if r.Written != test.written || errors.Is(err, backup.ErrInvalid) != (test.written == 0) {
			t.Errorf("%s: %d keys are written, %v; want %d", name, r.Written, err, test.written)
		}
		if slices.Contains(to.said, backup.SkipWarning) != o.SkipGuarded {
			t.Errorf("%s: the warnings are %q", name, to.said)
		}
	}
}

package backup_test

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// doGuarded executes a request for guarded keys. The caller holds c.mu.
func (c *cluster) doGuarded(q *clientop.Request) clientop.Result {
	if q.Op == clientop.OpGuardedList && c.noMajority > 0 {
		c.noMajority--
		return clientop.Result{Code: contract.CodeNoMajority}
	}
	if q.Op == clientop.OpGuardedList {
		return clientop.Result{Code: contract.CodeOK, GuardedPage: c.listGuarded(q)}
	}
	key, w := string(kvstore.NewGuardedKey(q.Guarded.Database, q.Key).Data()), q.Guarded.Write
	v := c.guarded[key]
	switch {
	case q.Op == clientop.OpGuardedGet && v.Exists():
		return clientop.Result{Code: contract.CodeOK, Guarded: &v}
	case q.Op == clientop.OpGuardedGet:
		return clientop.Result{Code: contract.CodeNotFound, Guarded: &v}
	}
	if !w.Value.Exists() {
		c.above = max(c.above, w.Above)
	}
	if value, ok := c.meanwhile[q.Key.String()]; ok {
		v = clientop.GuardedValue{Type: types.Value, Data: []byte(value), Version: v.Version + 1}
		c.guarded[key] = v
	}
	if !w.Holds(&v) {
		return clientop.Result{Code: contract.CodeConditionFailed, Guarded: &v}
	}
	w.Value.Version = max(v.Version, w.Above) + 1
	c.guarded[key] = w.Value
	if c.lost > 0 {
		c.lost--
		return clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}
	}
	return clientop.Result{Code: contract.CodeOK, Guarded: &clientop.GuardedValue{Version: w.Value.Version}}
}

func (c *cluster) listGuarded(q *clientop.Request) *clientop.GuardedPage {
	page := &clientop.GuardedPage{Done: true}
	for _, stored := range slices.Sorted(maps.Keys(c.guarded)) {
		key := kvstore.GuardedKeyAt([]byte(stored))
		if key.Position() < q.Range.First || key.Position() > q.Range.Last || key.Compare(q.Guarded.After) <= 0 {
			continue
		}
		if len(page.Items) == c.page {
			page.Done, page.Through = false, page.Items[c.page-1].Key
			break
		}
		page.Items = append(page.Items, clientop.GuardedItem{Key: key, Value: c.guarded[stored]})
	}
	return page
}

func guardedKey(database kvstore.Database, key string) string {
	return string(kvstore.NewGuardedKey(database, kvstore.NewKey(key)).Data())
}

// putGuarded writes a guarded key, and gives the cluster a guard.
func (c *cluster) putGuarded(database kvstore.Database, key string, v clientop.GuardedValue) {
	c.mu.Lock()
	defer c.mu.Unlock()
	v.Version = 1<<60 + c.guarded[guardedKey(database, key)].Version%1000 + 1
	c.guarded[guardedKey(database, key)] = v
	if c.status.Guard == nil {
		c.status.Guard = decision.NewGuard(1, false, decision.NewGroup(c.status.Layouts.Live, nil))
	}
}

func text(s string) clientop.GuardedValue {
	return clientop.GuardedValue{Type: types.Value, Data: []byte(s)}
}

// fillGuarded writes guarded keys of all kinds, also with the names of ordinary ones.
func (c *cluster) fillGuarded() {
	for i := range 60 {
		c.putGuarded(kvstore.Database(1+i%15), fmt.Sprint("key-", i/2), text(fmt.Sprint("guarded-", i)))
	}
	c.putGuarded(1, "\xff\x00", clientop.GuardedValue{Type: types.Value})
	c.putGuarded(2, "set", clientop.GuardedValue{Type: types.Set, Data: []byte("only Redis reads this")})
	c.putGuarded(3, "map", clientop.GuardedValue{Type: types.Map, Data: []byte{1}, Expires: time.Now().Add(time.Hour).UnixNano()})
	for i := range 4 {
		c.putGuarded(kvstore.Database(4+i), "large", clientop.GuardedValue{Type: types.Value, Data: make([]byte, clientop.SmallGuardedBytes)})
	}
}

// wantRestored checks that got has the guarded keys of want, with higher versions.
func wantRestored(t *testing.T, want, got *cluster) {
	t.Helper()
	if diff := cmp.Diff(want.guarded, got.guarded, cmpopts.IgnoreFields(clientop.GuardedValue{}, "Version"), cmp.Comparer(bytes.Equal)); diff != "" {
		t.Error(diff)
	}
	for key, v := range got.guarded {
		if before := want.guarded[key].Version; v.Version <= before {
			t.Errorf("%s has the version %d, and had %d", kvstore.GuardedKeyAt([]byte(key)), v.Version, before)
		}
	}
}

// formatOf returns the version of the format that a backup says it has.
func formatOf(t *testing.T, path string) byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b[18]
}

func TestGuardedKeysAreRestored(t *testing.T) {
	from, to := newCluster(t, 1, 4), newCluster(t, 2, 2)
	from.fill()
	from.fillGuarded()
	path := filepath.Join(t.TempDir(), "all")
	from.failed = 2
	info := from.take(path)
	if n := uint64(len(from.guarded)); info.Guarded != n || info.Keys != n+uint64(len(from.values())) || formatOf(t, path) != 3 {
		t.Errorf("the backup is %+v in format %d; want %d guarded keys", info, formatOf(t, path), n)
	}
	if r, err := backup.Check(t.Context(), []string{path}, func(int64, int64) {}); err != nil || len(r.Damage) > 0 || r.Files[0].Guarded != info.Guarded {
		t.Errorf("the check: %+v, %v", r, err)
	}
	wantCounts(t, to.restore(&backup.RestoreOptions{Paths: []string{path}, DryRun: true}), info.Keys, 0, 0)
	wantCounts(t, to.restore(&backup.RestoreOptions{Paths: []string{path}, SkipGuarded: true}), info.Keys-info.Guarded, 0, 0)
	if n := to.count(clientop.OpGuardedGet) + to.count(clientop.OpGuardedWrite); n > 0 {
		t.Errorf("a cluster without a guard has got %d requests for guarded keys", n)
	}
	wantCounts(t, to.restore(&backup.RestoreOptions{Paths: []string{path}}), info.Guarded, info.Keys-info.Guarded, 0)
	wantCounts(t, to.restore(&backup.RestoreOptions{Paths: []string{path}, Replace: true}), 0, info.Keys, 0)
	wantEqual(t, from, to)
	wantRestored(t, from, to)
}

func TestRestoreKeepsLocks(t *testing.T) {
	from, to := newCluster(t, 1, 2), newCluster(t, 2, 2)
	for _, key := range []string{"held", "taken meanwhile", "free"} {
		from.putGuarded(1, key, text("old"))
	}
	from.putGuarded(1, "ended", clientop.GuardedValue{Type: types.Value, Expires: 1})
	paths := []string{filepath.Join(t.TempDir(), "all")}
	from.take(paths[0])
	want := func(values map[string]string) {
		t.Helper()
		for key, value := range values {
			if got := string(to.guarded[guardedKey(1, key)].Data); got != value {
				t.Errorf("%s has %q; want %q", key, got, value)
			}
		}
	}
	to.putGuarded(1, "held", text("new"))
	to.meanwhile, to.lost = map[string]string{"taken meanwhile": "new"}, 1
	wantCounts(t, to.restore(&backup.RestoreOptions{Paths: paths}), 1, 2, 1)
	want(map[string]string{"held": "new", "taken meanwhile": "new", "free": "old"})
	wantCounts(t, to.restore(&backup.RestoreOptions{Paths: paths, Replace: true}), 1, 2, 1)
	want(map[string]string{"held": "old", "taken meanwhile": "new", "free": "old"})
}

// The long keys need several lists of known keys, which end among the ordinary and among the guarded keys.
func TestLaterBackupsOfGuardedKeys(t *testing.T) {
	from, to := newCluster(t, 1, 1), newCluster(t, 2, 2)
	from.page = 50
	long := func(i int) string { return fmt.Sprint(strings.Repeat("k", id.MaxKeyBytes-3), i) }
	for i := range 300 {
		from.overwrite(long(i), "ordinary")
		from.putGuarded(2, long(i), text("first"))
	}
	paths := []string{filepath.Join(t.TempDir(), "all"), filepath.Join(t.TempDir(), "same"), filepath.Join(t.TempDir(), "later")}
	from.take(paths[0])
	if info := from.take(paths[1], paths[0]); info.Keys+info.Gone != 0 {
		t.Errorf("nothing has changed, and the backup is %+v", info)
	}
	for i := range 20 {
		from.overwrite(long(i), "changed")
		from.putGuarded(2, long(i), text("second"))
		from.putGuarded(1, long(i), text("new"))
		delete(from.guarded, guardedKey(2, long(100+i)))
	}
	if info := from.take(paths[2], paths[:2]...); info.Keys != 60 || info.Guarded != 40 || info.Gone != 20 {
		t.Errorf("the later backup is %+v", info)
	}
	wantCounts(t, to.restore(&backup.RestoreOptions{Paths: paths}), 600, 0, 0)
	wantEqual(t, from, to)
	wantRestored(t, from, to)
}

func TestBackupsWithoutGuardedKeysKeepTheirFormat(t *testing.T) {
	c, dir := newCluster(t, 1, 2), t.TempDir()
	c.overwrite("key", "value")
	c.take(filepath.Join(dir, "never"))
	if n := c.count(clientop.OpGuardedList); n > 0 {
		t.Errorf("a cluster without a guard has listed guarded keys %d times", n)
	}
	c.putGuarded(1, "lock", text("held"))
	st := c.nodestatus()
	o := &backup.TakeOptions{Nodes: c.nodes, Status: &st, Path: filepath.Join(dir, "skipped"), SkipGuarded: true, Progress: func(backup.Progress) {}}
	if _, err := backup.Take(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	clear(c.guarded)
	c.take(filepath.Join(dir, "deleted"))
	for _, name := range []string{"never", "skipped", "deleted"} {
		if got := formatOf(t, filepath.Join(dir, name)); got != 1 {
			t.Errorf("%s has the format %d", name, got)
		}
	}
}

func TestBackupWithoutMajorityNamesTheWayOut(t *testing.T) {
	c := newCluster(t, 1, 2)
	c.putGuarded(1, "lock", text("held"))
	c.noMajority = 1
	c.take(filepath.Join(t.TempDir(), "backup"))
	if len(c.said) != 1 || !strings.Contains(c.said[0], "--skip-guarded") {
		t.Errorf("the backup says %q", c.said)
	}
}

func TestGuardedKeysInStreams(t *testing.T) {
	from, to := newCluster(t, 1, 2), newCluster(t, 2, 2)
	before := from.nodestatus()
	from.putGuarded(1, "lock", text("held"))
	o := &backup.TakeOptions{Nodes: from.nodes, Status: &before, Out: io.Discard, Progress: func(backup.Progress) {}}
	if _, err := backup.Take(t.Context(), o); err == nil || !strings.Contains(err.Error(), "first guarded keys during the backup") {
		t.Errorf("a stream that has begun in an older format: %v", err)
	}
	var out bytes.Buffer
	o.Status, o.Out = new(from.nodestatus()), &out
	if _, err := backup.Take(t.Context(), o); err != nil || out.Bytes()[18] != 3 {
		t.Fatalf("the stream has the format %d: %v", out.Bytes()[18], err)
	}
	wantCounts(t, to.restore(&backup.RestoreOptions{In: &out}), 1, 0, 0)
	wantRestored(t, from, to)
}

func TestOlderProgramsGetNoPartialBackup(t *testing.T) {
	c := newCluster(t, 1, 1)
	c.putGuarded(1, "lock", text("held"))
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+c.status.Members[0].Addr+backup.Path+"?partition=0", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set(backup.FormatHeader, "2")
	r.Close = true
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	if body, err := io.ReadAll(answer.Body); err != nil || !strings.Contains(string(body), "the cluster has guarded keys, which this program cannot back up") {
		t.Errorf("the answer is %d %q, %v", answer.StatusCode, body, err)
	}
}

func TestHashKeepsItsOrderOnceTheMembersHaveAgreed(t *testing.T) {
	fields := []types.Field{{Name: []byte("z")}, {Name: []byte("a")}}
	inserted := kinds.EncodeHash(fields)
	from, to := newCluster(t, 1, 2), newCluster(t, 2, 2)
	from.putGuarded(1, "hash", clientop.GuardedValue{Type: types.Map, Data: inserted})
	path := filepath.Join(t.TempDir(), "all")
	from.take(path)
	restore := func(replace bool, written uint64, want []byte) {
		t.Helper()
		result := to.restore(&backup.RestoreOptions{Paths: []string{path}, Replace: replace})
		if got := to.guarded[guardedKey(1, "hash")].Data; result.Written != written || result.Different > 0 || !bytes.Equal(got, want) {
			t.Fatalf("the result is %+v, and the hash %q; want %q", result, got, want)
		}
	}
	sorted := kinds.EncodeFields(kinds.SortFields(fields))
	restore(false, 1, sorted)
	to.status.Decisions.Format = uint32(core.FormatInsertionOrder)
	to.connect(t)
	restore(false, 0, sorted)
	restore(true, 1, inserted)
}

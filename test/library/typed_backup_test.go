//go:build long || race || simbugs

package library

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// getFrom returns the answer of a node.
func getFrom(t *testing.T, n *dynamo.Node, path string) (status int, body []byte) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addr()+path, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	client := testnode.HTTP(t)
	answer, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	if body, err = io.ReadAll(answer.Body); err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, body
}

// nodesOf returns what dynamo backup and dynamo restore need to use a node.
func nodesOf(t *testing.T, n *dynamo.Node) (*backup.Nodes, *nodestatus.Status) {
	t.Helper()
	_, body := getFrom(t, n, "/v1/status")
	var st nodestatus.Status
	if err := json.Unmarshal(body, &st); err != nil {
		t.Fatal(err)
	}
	nodes := backup.NewNodes(&st, n.Addr(), nodehttp.Options{Dial: testnode.Dialer(t)}, func(line string) { t.Log(line) })
	t.Cleanup(nodes.Close)
	return nodes, &st
}

// Counters, sets and maps have the same content after a backup and its restoration into another cluster, which has
// other types at some keys.
func TestBackupOfTypes(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		from, to, ctx := testnode.StartAlone(t), testnode.Start(t, "n2", testnode.Config(1)), t.Context()
		members := make([]string, 300) // more than a key may have siblings
		for i := range members {
			members[i] = strings.Repeat("m", i+1)
		}
		_, err := from.Counter("visits").Add(ctx, 7)
		_, counted := from.Map("user").Add(ctx, "visits", 3)
		if err := errors.Join(err, counted, from.Set("basket").Add(ctx, members...), from.Map("user").Put(ctx, "name", []byte("Ada"))); err != nil {
			t.Fatal(err)
		}
		files := []string{filepath.Join(t.TempDir(), "full.bak"), filepath.Join(t.TempDir(), "later.bak")}
		nodes, st := nodesOf(t, from)
		take := func(path string, since ...string) backup.Info {
			t.Helper()
			info, err := backup.Take(ctx, &backup.TakeOptions{Nodes: nodes, Status: st, Path: path, Since: since, Progress: func(backup.Progress) {}})
			if err != nil {
				t.Fatal(err)
			}
			return info
		}
		if info := take(files[0]); info.Keys != 3 {
			t.Errorf("the backup has %d keys", info.Keys)
		}
		if err := from.Set("basket").Remove(ctx, members[:2]...); err != nil {
			t.Fatal(err)
		}
		if info := take(files[1], files[0]); info.Keys != 1 {
			t.Errorf("the later backup has %d keys", info.Keys)
		}
		if r, err := backup.Check(ctx, files, func(int64, int64) {}); err != nil || len(r.Damage) > 0 {
			t.Errorf("the files are damaged: %+v, %v", r, err)
		}
		// The other cluster has counters where the backup has a set and a map.
		_, first := to.Counter("basket").Add(ctx, 5)
		_, second := to.Map("user").Add(ctx, "visits", 5)
		_, third := to.Counter("user2").Add(ctx, 5)
		if err := errors.Join(first, second, third); err != nil {
			t.Fatal(err)
		}
		into, _ := nodesOf(t, to)
		for round, written := range []uint64{3, 0} {
			r, err := backup.Restore(ctx, &backup.RestoreOptions{Nodes: into, Paths: files, Replace: true, Progress: func(uint64, int64, int64) {}})
			if err != nil || r.Written != written || r.Present != 3-written || len(r.Failed) > 0 {
				t.Fatalf("round %d: %+v, %v", round, r, err)
			}
		}
		visits, err := to.Counter("visits").Add(ctx, 1)
		if visits != 8 || err != nil {
			t.Errorf("the counter continues at %d, %v", visits, err)
		}
		basket, err := to.Set("basket").Members(ctx)
		if !slices.Equal(basket, members[2:]) || err != nil {
			t.Errorf("the set has %d members, %v", len(basket), err)
		}
		again, err := to.Map("user").Add(ctx, "visits", 1)
		user, readErr := to.Map("user").All(ctx)
		if diff := cmp.Diff(map[string][]byte{"name": []byte("Ada"), "visits": []byte("4")}, user); diff != "" || again != 4 || err != nil || readErr != nil {
			t.Errorf("the map (-want +got), with %d, %v, %v:\n%s", again, err, readErr, diff)
		}
		keys, err := keysOf(to.Keys(ctx, ""))
		slices.Sort(keys)
		if !slices.Equal(keys, []string{"basket", "user", "user2", "visits"}) || err != nil {
			t.Errorf("the keys are %q, %v", keys, err)
		}
	})
}

// A released program cannot store sets, so a node tells it.
func TestReleasedProgramsDoNotGetSets(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.Start(t, "n1", func() *dynamo.Config { c := testnode.Config(1); c.Partitions = 1; return c }())
		if _, err := n.Counter("visits", dynamo.WithTimeout(time.Minute)).Add(t.Context(), 7); err != nil {
			t.Fatal(err)
		}
		if status, _ := getFrom(t, n, "/v1/backup?partition=0"); status != http.StatusOK {
			t.Errorf("a backup with a counter has the status %d", status)
		}
		if err := n.Set("basket").Add(t.Context(), "tea"); err != nil {
			t.Fatal(err)
		}
		if status, body := getFrom(t, n, "/v1/backup?partition=0"); status != http.StatusNotImplemented || !strings.Contains(string(body), "use a newer one") {
			t.Errorf("a backup with a set: %d %s", status, body)
		}
	})
}

// keysOf returns the keys of a list until its error or its end.
func keysOf(list iter.Seq2[string, error]) (keys []string, err error) {
	for key, err := range list {
		if err != nil {
			return keys, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// With few partitions, counters, sets and maps are restored in slices. They can be changed afterwards.
func TestTypesInSlices(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		const keys = 50
		config := testnode.Config(1)
		config.Partitions = 16
		from, to, ctx := testnode.Start(t, "n1", config), testnode.Start(t, "n2", config), t.Context()
		fill := func(n *dynamo.Node, i int, member string) (sum int64) {
			sum, err := n.Counter(fmt.Sprint("counter", i)).Add(ctx, 7)
			if err := errors.Join(err, n.Set(fmt.Sprint("set", i)).Add(ctx, member), n.Map(fmt.Sprint("map", i)).Put(ctx, member, nil)); err != nil {
				t.Fatal(err)
			}
			return sum
		}
		for i := range keys * config.Partitions / 3 {
			fill(from, i, "a")
		}
		path := filepath.Join(t.TempDir(), "full.bak")
		nodes, st := nodesOf(t, from)
		info, err := backup.Take(ctx, &backup.TakeOptions{Nodes: nodes, Status: st, Path: path, Progress: func(backup.Progress) {}})
		if err != nil {
			t.Fatal(err)
		}
		into, _ := nodesOf(t, to)
		for round, written := range []uint64{info.Keys, 0} {
			r, err := backup.Restore(ctx, &backup.RestoreOptions{Nodes: into, Paths: []string{path}, Replace: true, Progress: func(uint64, int64, int64) {}})
			if err != nil || r.Written != written || r.Present != info.Keys-written {
				t.Fatalf("restore %d: %+v, %v", round, r, err)
			}
		}
		for i := range keys {
			sum := fill(to, i, "b")
			members, err := to.Set(fmt.Sprint("set", i)).Members(ctx)
			if err != nil || sum != 14 || !slices.Equal(members, []string{"a", "b"}) {
				t.Fatalf("counter %d is %d, and its set has %q: %v", i, sum, members, err)
			}
		}
	})
}

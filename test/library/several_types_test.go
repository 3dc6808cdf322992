//go:build long || race || simbugs

package library

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/ops/bench/resp"
	"github.com/dynamo-kv/dynamo/internal/ops/jsonl"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// threeTypes is the content of a key that clients have created as a counter, a set and a map. The map is the newest.
const threeTypes = `"siblings":[{"value":"7","timestamp":"2020-01-01T00:00:00Z"},` +
	`{"members":["admin"],"expires":"2100-01-01T00:00:00Z","timestamp":"2020-01-02T00:00:00Z"},` +
	`{"fields":{"name":"Ada"},"timestamp":"2020-01-03T00:00:00Z"}]`

// startWithThreeTypes starts a node whose key "user" has threeTypes.
func startWithThreeTypes(t *testing.T) *dynamo.Node {
	t.Helper()
	config := testnode.Config(1)
	config.RedisConditions = dynamo.RedisConditionsLocal
	n := testnode.Start(t, "n1", config)
	nodes, _ := nodesOf(t, n)
	line := strings.NewReader(`{"key":"user",` + threeTypes + `}`)
	if r, err := jsonl.Import(t.Context(), &jsonl.ImportOptions{Nodes: nodes, Database0: "guarded", Progress: func(uint64, int64) {}}, line); err != nil || r.Written != 1 {
		t.Fatalf("the import: %+v, %v", r, err)
	}
	return n
}

func TestSeveralTypesSurviveBackupAndExport(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		from, to, ctx := startWithThreeTypes(t), testnode.Start(t, "n2", testnode.Config(1)), t.Context()
		nodes, st := nodesOf(t, from)
		path := filepath.Join(t.TempDir(), "full.bak")
		must(backup.Take(ctx, &backup.TakeOptions{Nodes: nodes, Status: st, Path: path, Progress: func(backup.Progress) {}}))(t)
		nodes, st = nodesOf(t, to)
		for _, written := range []uint64{1, 0} {
			r := must(backup.Restore(ctx, &backup.RestoreOptions{Nodes: nodes, Paths: []string{path}, Replace: true, Progress: func(uint64, int64, int64) {}}))(t)
			if r.Written != written {
				t.Errorf("the restore: %+v, want %d written", r, written)
			}
		}
		var lines bytes.Buffer
		read := func(each func(*backup.Block) error) (int, error) {
			return backup.ReadRecords(ctx, nodes, st, nil, true, each)
		}
		must(jsonl.Export(&jsonl.ExportOptions{Read: read, Progress: func(backup.Progress) {}}, &lines))(t)
		if !strings.Contains(lines.String(), threeTypes) {
			t.Errorf("the export is %s", &lines)
		}
	})
}

func TestEachInterfaceSeesItsType(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n, ctx := startWithThreeTypes(t), t.Context()
		c := must(client.New(ctx, []string{n.Addr()}, clientConfig(t)))(t)
		defer c.Close()
		for name, members := range map[string][]string{"node": must(n.Set("user").Members(ctx))(t), "client": must(c.Set("user").Members(ctx))(t)} {
			if !slices.Equal(members, []string{"admin"}) {
				t.Errorf("the %s finds the members %q", name, members)
			}
		}
		for path, want := range map[string]string{"kv": "7", "counters": "7", "sets": "admin", "maps": "Ada"} {
			if status, body := getFrom(t, n, "/v1/"+path+"/user"); status != 200 || !strings.Contains(string(body), want) {
				t.Errorf("/v1/%s answers %d %s", path, status, body)
			}
		}
		dial := testnode.Dialer(t)
		db := resp.New([]string{n.Addr()}, int(kvstore.RedisOrdinary), 1, dial, credentials.Credentials{})
		defer db.Close()
		for _, step := range []struct {
			command []any
			want    string
		}{
			{[]any{"TYPE", "user"}, "hash"},
			{[]any{"GET", "user"}, "7"},
			{[]any{"SCARD", "user"}, "1"},
			{[]any{"EVAL", "return redis.call('SMEMBERS', KEYS[1])[1]", "1", "user"}, "admin"},
			{[]any{"EVAL", "redis.call('SADD', KEYS[1], 'guest') return redis.call('SCARD', KEYS[1])", "1", "user"}, "2"},
			{[]any{"HSETNX", "user", "name", "Eve"}, "0"},
			{[]any{"HGET", "user", "name"}, "Ada"},
			{[]any{"INCR", "user"}, "8"},
			{[]any{"RENAME", "user", "other"}, "several types"},
			{[]any{"DEL", "user"}, "1"},
			{[]any{"TYPE", "user"}, "none"},
		} {
			reply, err := db.Command(ctx, step.command...)
			if got := fmt.Sprintf("%s %v", reply, err); !strings.Contains(got, step.want) {
				t.Errorf("%v: %s, want %s", step.command, got, step.want)
			}
		}
	})
}

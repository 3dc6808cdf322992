//go:build long

package benchmark

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// An application has the keys of YCSB and of the jobs. No mode changes them, or writes a key without keyPrefix.
func TestOnlyOwnKeysChange(t *testing.T) {
	testnode.UseSockets(t, "the command dials TCP")
	node := testnode.StartAlone(t)
	names := []string{bench.DefaultPrefix}
	modes := []string{"--op put", "--op put --protocol http", "--op put --rate 50% --warmup 10ms"}
	for _, w := range bench.Workloads() {
		modes = append(modes, "--workload "+w.Name, "--protocol http --workload "+w.Name)
	}
	for _, job := range bench.Jobs() {
		names = append(names, job.Prefix)
		modes = append(modes, "--job "+job.Name, "--db 2 --job "+job.Name)
	}
	for _, name := range slices.Compact(names) {
		key := fmt.Sprintf("%s%012d", name, 0)
		if _, err := node.Put(t.Context(), key, []byte("1"), nil); err != nil {
			t.Fatal(err)
		}
		if _, err := node.Guarded(key, dynamo.WithDatabase(2)).Put(t.Context(), []byte("1")); err != nil {
			t.Fatal(err)
		}
	}
	before := otherKeys(t, node)
	for _, mode := range modes {
		for _, phase := range []string{"--phase load", "--phase run --clean"} {
			cmd := newBench()
			cmd.SetOut(io.Discard)
			cmd.SetArgs(strings.Fields(fmt.Sprintln(mode, phase, "--addr", node.Addr(), "--keys 3 --concurrency 1 --duration 100ms --timeout 1m")))
			if err := cmd.ExecuteContext(t.Context()); err != nil {
				t.Fatalf("%s %s: %v", mode, phase, err)
			}
			if after := otherKeys(t, node); !slices.Equal(after, before) {
				t.Fatalf("%s %s changes the keys\n%q\nto\n%q", mode, phase, before, after)
			}
		}
	}
}

// otherKeys describes the keys without keyPrefix, so that any write or delete shows.
func otherKeys(t *testing.T, node *dynamo.Node) (all []string) {
	t.Helper()
	note := func(e dynamo.Entry, err error) bool {
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(e.Key, keyPrefix) {
			all = append(all, fmt.Sprint(e.Key, " ", e.Context.Token(), e.Version, e.Expires))
		}
		return true
	}
	node.Entries(t.Context(), "")(note)
	node.GuardedEntries(t.Context(), "", dynamo.WithDatabase(2))(note)
	slices.Sort(all)
	return all
}

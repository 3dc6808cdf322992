//go:build long

package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// migrate runs `dynamo migrate` and returns its exit code and output.
func migrate(t *testing.T, args ...string) (int, string) {
	t.Helper()
	path := mustBinary(t)
	out, err := exec.CommandContext(t.Context(), path, append([]string{"migrate"}, args...)...).CombinedOutput()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return exit.ExitCode(), string(out)
	}
	if err != nil {
		t.Fatal(err)
	}
	return 0, string(out)
}

// rolling is a cluster whose nodes move to other storage engines one after another.
type rolling struct {
	t     *testing.T
	nodes []*process
	want  map[string]string // expected values by key; empty for deleted keys
}

func newRolling(t *testing.T, engine string) *rolling {
	r := &rolling{t: t, want: make(map[string]string)}
	r.nodes = startNodes(t, 3, "--engine", engine, "--anti-entropy-interval", "1s", "--circuit-breaker-reset-timeout", "500ms")
	return r
}

// awaitStable waits until all nodes consider each other alive and there are no hints.
func (r *rolling) awaitStable() {
	r.t.Helper()
	awaitSettled(r.nodes)
	awaitNoHints(r.t, r.nodes)
}

// write puts keys through node a and deletes every fifth of them through node b.
func (r *rolling) write(prefix string, keys, w int, a, b *process) {
	r.t.Helper()
	query := fmt.Sprint("?overwrite=true&w=", w)
	each(r.t, keys, func(i int) error {
		key := fmt.Sprint(prefix, "/", i)
		code, body, err := a.put(key, "value of "+key, query)
		if err == nil && code == http.StatusNoContent && i%5 == 0 {
			var answer answer
			answer, err = b.do(http.MethodDelete, "/v1/kv/"+key+query, nil)
			code, body = answer.Status, string(answer.Body)
		}
		if err == nil && code != http.StatusNoContent {
			err = fmt.Errorf("%s: status %d: %s", key, code, body)
		}
		return err
	})
	for i := range keys {
		key := fmt.Sprint(prefix, "/", i)
		if r.want[key] = "value of " + key; i%5 == 0 {
			r.want[key] = ""
		}
	}
}

// check reads every key through one node.
func (r *rolling) check(p *process) {
	r.t.Helper()
	keys := make([]string, 0, len(r.want))
	for key := range r.want {
		keys = append(keys, key)
	}
	each(r.t, len(keys), func(i int) error {
		code, body, _, err := p.get(keys[i], "")
		want, wantCode := r.want[keys[i]], http.StatusOK
		if want == "" {
			wantCode = http.StatusNotFound
		}
		if err == nil && (code != wantCode || want != "" && body != want) {
			err = fmt.Errorf("%s through %s is %d %q, want %d %q", keys[i], p.ID, code, body, wantCode, want)
		}
		return err
	})
}

// move stops a node, migrates its data and restarts it with the new engine. It calls meanwhile
// while the node is stopped.
func (r *rolling) move(i int, engine string, meanwhile func()) {
	r.t.Helper()
	p, dir := r.nodes[i], r.nodes[i].data
	if code, out := migrate(r.t, dir, "--to", engine); code != 4 || !strings.Contains(out, "in use") {
		r.t.Errorf("the migration of %s while it runs ends with code %d: %s", p.ID, code, out)
	}
	if err := p.Stop(r.t.Context()); err != nil {
		r.t.Fatal(err)
	}
	before, err := os.ReadFile(filepath.Join(dir, "identity.json"))
	if err != nil {
		r.t.Fatal(err)
	}
	meanwhile()
	if code, out := migrate(r.t, dir, "--to", engine); code != 0 || !strings.Contains(out, "Start the node with --engine "+engine) {
		r.t.Fatalf("the migration of %s to %s ends with code %d: %s", p.ID, engine, code, out)
	}
	was := p.Args[slices.Index(p.Args, "--engine")+1]
	p.Args[slices.Index(p.Args, "--engine")+1] = engine
	after, err := os.ReadFile(filepath.Join(dir, "identity.json"))
	format := regexp.MustCompile(`"format": \d+`) // engines have different ones
	before, after = format.ReplaceAll(before, nil), format.ReplaceAll(after, nil)
	if want := bytes.Replace(before, []byte(was), []byte(engine), 1); err != nil || !bytes.Equal(after, want) {
		r.t.Errorf("the identity of %s has changed from %s to %s (%v)", p.ID, before, after, err)
	}
	p.restart()
}

// TestRollingMigration moves the nodes of a cluster from lss to three other engines, one after
// another. All keys must stay readable through every node. There are no writes during the first
// move, so the moved node must load its saved hash trees, and anti-entropy must find no
// differences. Clients write during the other moves.
func TestRollingMigration(t *testing.T) {
	t.Parallel()
	r := newRolling(t, "lss")
	r.write("first", 200, 3, r.nodes[0], r.nodes[1]) // W=3, so that no write is pending afterwards
	r.awaitStable()
	r.move(2, "pebble", func() {})
	r.awaitStable()
	// Only check the moved node: the other nodes may have compared partitions during the writes
	// and found differences.
	const pairs, compared, differing = "dynamo_antientropy_pairs", "dynamo_antientropy_pairs_compared", "dynamo_antientropy_partitions_differing_total"
	untilRarely(t, "the moved node to compare all partitions with the other owners", func() error {
		all, done := r.nodes[2].metric(pairs), r.nodes[2].metric(compared)
		return unless(all > 0 && all == done, "it has compared %v of %v", done, all)
	})
	if n := r.nodes[2].metric(differing); n != 0 {
		t.Errorf("the moved node has found differences in %v partitions", n)
	}
	if loaded := r.nodes[2].metric(`dynamo_hash_trees_total{source="loaded"}`); loaded <= 0 {
		t.Errorf("the node has loaded %v hash trees", loaded)
	}
	if wrong := r.nodes[2].metric(`dynamo_hash_trees_total{source="wrong"}`); wrong > 0 {
		t.Errorf("%v hash trees were wrong", wrong)
	}
	for _, p := range r.nodes {
		r.check(p)
	}
	for i, engine := range []string{"badger", "bolt"} {
		others := []*process{r.nodes[1-i], r.nodes[2]}
		r.move(i, engine, func() {
			r.write("without-"+engine, 100, 2, others[0], others[1])
			for _, p := range others {
				r.check(p)
			}
		})
		r.awaitStable()
		for _, p := range r.nodes {
			r.check(p)
		}
	}
}

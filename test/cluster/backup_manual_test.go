//go:build long

package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	compiled "github.com/dynamo-kv/dynamo/test/internal/program"
)

// run runs a command line of the manual against the node, and returns its standard output.
func (p *process) run(dir, command string) string {
	p.t.Helper()
	out, err := p.try(dir, command)
	if err != nil {
		p.t.Fatal(err)
	}
	return out
}

// try is run for other goroutines than that of the test. The program is in the path.
func (p *process) try(dir, command string) (string, error) {
	path, err := binary()
	if err != nil {
		return "", err
	}
	cmd := shell(p.t, command, []string{filepath.Dir(path)}, "DYNAMO_ADDR="+p.Addr)
	cmd.Dir = dir
	if p.Spawn == nil {
		return compiled.Output(cmd)
	}
	// Outside the node's network namespace, its address may belong to another machine.
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := p.Spawn(cmd); err != nil {
		return "", err
	}
	if err := cmd.Wait(); err != nil {
		return stdout.String(), fmt.Errorf("%s: %w\n%s", command, err, &stderr)
	}
	return stdout.String(), nil
}

// backupCommands returns the commands of the guide and of docs/backup.md before, in and after the steps for deleted keys.
func backupCommands(t *testing.T) (before, steps, after []string) {
	t.Helper()
	var pages []byte
	for _, name := range []string{"guide/backups.md", "backup.md"} {
		page, err := os.ReadFile(filepath.Join("..", "..", "docs", name))
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, page...)
	}
	commands := func(text string) (out []string) {
		for _, m := range regexp.MustCompile("(?m)(?:`|^ *\\$ )(dynamo (?:backup|restore) [^`\n]+)").FindAllStringSubmatch(text, -1) {
			out = append(out, m[1])
		}
		return out
	}
	first, rest, _ := strings.Cut(string(pages), "\n## Bring back deleted keys\n")
	section, last, _ := strings.Cut(rest, "\n## ")
	before, steps, after = commands(first), commands(section), commands(last)
	if len(before) < 2 || len(steps) != 2 || len(after) < 5 {
		t.Fatalf("%q, %q and %q are found", before, steps, after)
	}
	return before, steps, after
}

// runNightly runs the script for nightly backups. It must make one backup, and delete only files that are too old.
func runNightly(t *testing.T, at *process) {
	t.Helper()
	dir := t.TempDir()
	for name, days := range map[string]int{"old.bak": 32, "recent.bak": 29} {
		path, then := filepath.Join(dir, name), time.Now().AddDate(0, 0, -days)
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chtimes(path, then, then)); err != nil {
			t.Fatal(err)
		}
	}
	script := codeIn(t, manualSections(t, "guide/backups.md")["Back up each night"], 2)[0]
	at.run(dir, strings.Replace(script, "/var/backups/dynamo", ".", 1))
	if left := at.run(dir, "ls"); !regexp.MustCompile(`^\d{4}-\d\d-\d\d\.bak\nrecent\.bak\n$`).MatchString(left) {
		t.Errorf("after the nightly backup, the folder has %q", left)
	}
}

// deleteAll deletes n keys as dynamo delete does.
func deleteAll(t *testing.T, nodes []*process, n int, key func(i int) string) {
	t.Helper()
	each(t, n, func(i int) error {
		a, err := nodes[i%len(nodes)].do(http.MethodDelete, "/v1/kv/"+key(i)+"?overwrite=true", nil)
		if err == nil && a.Status != http.StatusNoContent {
			err = fmt.Errorf("status %d: %s", a.Status, a.Body)
		}
		return err
	})
}

// TestBackupManual runs each command for backups while clients read and write. A thousand keys are
// deleted by mistake, and the steps of the manual bring them back.
func TestBackupManual(t *testing.T) {
	t.Parallel()
	const keys = 1000
	nodes := startNodes(t, 3)
	to := &balanced{nodes: nodes}
	load := startSteady(t, 50, to)
	key := func(i int) string { return fmt.Sprint("cart/", i) }
	each(t, keys, func(i int) error { return to.put(key(i), fmt.Sprint("value ", i)) })

	dir := t.TempDir()
	runNightly(t, nodes[0])
	before, steps, after := backupCommands(t)
	for _, command := range before {
		nodes[0].run(dir, strings.ReplaceAll(command, "10.0.0.1:7171", nodes[1].Addr))
	}
	deleteAll(t, nodes, keys, key)
	for i, want := range []string{"1000 keys would be written\n", "1000 keys written\n"} {
		if out := nodes[0].run(dir, steps[i]); out != want {
			t.Errorf("%s prints %q; want %q", steps[i], out, want)
		}
	}
	each(t, keys, func(i int) error { return to.want(key(i), fmt.Sprint("value ", i)) })
	for _, command := range after {
		if strings.HasPrefix(command, "dynamo restore") && !strings.Contains(command, "--keep") && !strings.Contains(command, "--replace") {
			command += " --keep" // the clients have changed keys since the backup
		}
		nodes[0].run(dir, command)
	}
	load.awaitRequests(100)
	load.end()
}

// fillAllKinds writes keys with siblings, binary names, empty values and expiries, and returns them.
func fillAllKinds(t *testing.T, nodes []*process) (keys []string) {
	t.Helper()
	const each16th = 16
	for i := range 40 * each16th {
		keys = append(keys, fmt.Sprintf("key %d", i))
		if i%each16th == 0 {
			keys[i] = fmt.Sprintf("\xff\x00/\r\n%d", i)
		}
	}
	each(t, len(keys), func(i int) error {
		siblings, query, value := 1, "", fmt.Sprint("value ", i)
		switch i % each16th {
		case 1:
			siblings = 3
		case 2:
			query = "?ttl=1h"
		case 3:
			value = ""
		case 4:
			siblings, query, value = 2, "?ttl=2h", string(bytes.Repeat([]byte{0, 255}, 100*i))
		}
		for n := range siblings { // without a context each is a sibling
			code, body, err := nodes[(i+n)%len(nodes)].put(keys[i], value+strings.Repeat("+", n), query)
			if err == nil && code != http.StatusNoContent {
				err = fmt.Errorf("status %d: %s", code, body)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return keys
}

// TestBackupIntoAnotherCluster restores a backup of five nodes into three with another engine and another
// number of partitions.
func TestBackupIntoAnotherCluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	five := startNodes(t, 5)
	keys := fillAllKinds(t, five)
	want := map[string][]string{}
	for _, key := range keys {
		want[key] = five[1].read(key)
	}
	five[2].run(dir, "dynamo backup full.bak")
	for _, p := range five {
		p.kill()
	}

	engine := "lss"
	if durableEngine() == engine {
		engine = "pebble"
	}
	three := startNodes(t, 3, "--engine", engine, "--partitions", "16")
	three[0].run(dir, "dynamo restore full.bak")
	got := map[string][]string{}
	for _, key := range keys {
		got[key] = three[1].read(key)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	if n := three[2].run(dir, "dynamo keys --count"); strings.TrimSpace(n) != fmt.Sprint(len(keys)) {
		t.Errorf("the cluster has %s keys; want %d", n, len(keys))
	}
}

// TestRestoreBesideWrites restores deleted keys while clients write them again. No value of a client may be
// lost, and the others are those of the backup.
func TestRestoreBesideWrites(t *testing.T) {
	t.Parallel()
	const keys = 1000
	dir := t.TempDir()
	nodes := startNodes(t, 3)
	key := func(i int) string { return fmt.Sprint("key-", i) }
	to := &balanced{nodes: nodes}
	each(t, keys, func(i int) error { return to.put(key(i), "old") })
	nodes[0].run(dir, "dynamo backup full.bak")
	deleteAll(t, nodes, keys, key)
	restored := make(chan error, 1)
	go func() {
		_, err := nodes[1].try(dir, "dynamo restore full.bak --keep")
		restored <- err
	}()
	each(t, keys, func(i int) error {
		code, body, err := nodes[2].put(key(i), "new", "")
		if err == nil && code != http.StatusNoContent {
			err = fmt.Errorf("status %d: %s", code, body)
		}
		return err
	})
	if err := <-restored; err != nil {
		t.Fatal(err)
	}
	for i := range keys {
		var values []string
		for _, v := range nodes[0].read(key(i)) {
			values = append(values, v[:3])
		}
		slices.Sort(values)
		values = slices.Compact(values) // there may be two equal ones: see readContext
		if !slices.Equal(values, []string{"new"}) && !slices.Equal(values, []string{"new", "old"}) {
			t.Fatalf("%s has %q", key(i), values)
		}
	}
}

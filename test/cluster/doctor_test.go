//go:build long

package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// diagnosed has the fields of a doctor's report that the test checks.
type diagnosed struct {
	Healthy bool     `json:"healthy"`
	Worst   string   `json:"worst"`
	Notes   []string `json:"notes"`
	Trees   struct{ Saved, Equal int }
	Damage  []struct {
		Key  string `json:"key"`
		Cost string `json:"cost"`
	} `json:"damage"`
}

// doctor runs `dynamo doctor` on a data directory.
func doctor(t *testing.T, dir string) (report diagnosed, code int) {
	t.Helper()
	path := mustBinary(t)
	out, err := exec.CommandContext(t.Context(), path, "doctor", dir, "--json").Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		code = exit.ExitCode()
	} else if err != nil {
		t.Fatal(err)
	}
	if code > 1 {
		t.Fatalf("doctor: exit code %d: %s", code, exit.Stderr)
	}
	if err := json.Unmarshal(out, &report); err != nil {
		t.Fatalf("doctor prints %q: %v", out, err)
	}
	return report, code
}

// flipStored flips a bit of a stored value in the segments of an lss store.
func flipStored(t *testing.T, dir, value string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "lss", "*.seg"))
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		at := bytes.Index(b, []byte(value))
		if at < 0 {
			continue
		}
		found++
		b[at+len(value)/2] ^= 4
		if err := os.WriteFile(file, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if found == 0 {
		t.Fatal("the value is not on the disk")
	}
}

// repaired returns the number of keys that anti-entropy has repaired on the node.
func (p *process) repaired() uint64 {
	s, err := p.status()
	if err != nil {
		return 0
	}
	return s.AntiEntropy.Repaired
}

// TestDamageIsFoundAndRepaired damages a value on the disk of a node, first after a kill and then
// after a clean shutdown. The doctor must report the damaged key, anti-entropy must restore it,
// and the doctor must then report a healthy directory. After a clean shutdown the node
// reads no log, and only notices the damage when the key is read, so the test reads it.
func TestDamageIsFoundAndRepaired(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3, "--engine", "lss", "--anti-entropy-interval", "200ms")
	a, b, c := nodes[0], nodes[1], nodes[2]
	for _, round := range []struct {
		name, key, value string
		stop             func()
		read             bool
	}{
		{"killed", "a key", "a value that is not to be lost", c.kill, false},
		{"stopped", "another key", "a second value, to be kept too", c.stop, true},
	} {
		// After a kill, a damaged last batch looks like an incomplete one, so write another key.
		for _, write := range [][2]string{{round.key, round.value}, {round.key + " after it", "a value"}} {
			if code, body, err := a.put(write[0], write[1], "?overwrite=true&w=3"); err != nil || code != 204 {
				t.Fatalf("put: %d %s %v", code, body, err)
			}
		}
		round.stop()
		if r, code := doctor(t, c.data); code != 0 || !r.Healthy {
			t.Fatalf("%s, before the damage: exit code %d, %+v", round.name, code, r)
		}
		flipStored(t, c.data, round.value)
		r, code := doctor(t, c.data)
		if code != 1 || len(r.Damage) != 1 || r.Damage[0].Key != `"`+round.key+`"` || r.Worst != "record" {
			t.Fatalf("%s, with a byte flipped: exit code %d, %+v; want the record of %q lost", round.name, code, r, round.key)
		}
		before := a.repaired() + b.repaired()
		c.restart()
		awaitSettled(nodes)
		if round.read {
			c.inspect(round.key)
		}
		until(t, "anti-entropy to repair "+round.key, func() error {
			return unless(a.repaired()+b.repaired()-before+c.repaired() > 0, "no node has repaired a key")
		})
		until(t, "the repaired key", func() error { return c.lacks(round.key, round.value) })
		c.stop()
		if r, code := doctor(t, c.data); code != 0 || !r.Healthy {
			t.Fatalf("%s, after anti-entropy: exit code %d, %+v; want a healthy directory", round.name, code, r)
		}
		c.restart()
		awaitSettled(nodes)
		if err := c.lacks(round.key, round.value); err != nil {
			t.Errorf("%s: %v", round.name, err)
		}
	}
}

// The doctor and the next start both add the journal to the checkpoints of a killed node.
func TestHashTreesSurviveAKill(t *testing.T) {
	t.Parallel()
	for _, engine := range []string{"pebble", "lss", "bolt", "badger"} {
		p := startNodes(t, 1, "--engine", engine, "--partitions", "16", "--n", "1", "--r", "1", "--w", "1")[0]
		until(t, "the hash trees", func() error {
			return unless(p.metric(`dynamo_hash_trees_total{source="built"}`) == 16, "some are missing")
		})
		through := &balanced{nodes: []*process{p}}
		each(t, 300, func(i int) error { return through.put(fmt.Sprint("key-", i), "a value") })
		p.kill()
		if engine != "badger" { // it cannot be read before it has recovered
			if r, code := doctor(t, p.data); code != 0 || r.Trees.Saved != 16 || r.Trees.Equal != 16 {
				t.Fatalf("%s: exit code %d, %+v; want 16 trees that match", engine, code, r)
			}
		}
		p.restart()
		until(t, engine+" to load all trees", func() error {
			loaded := p.metric(`dynamo_hash_trees_total{source="loaded"}`)
			return unless(loaded == 16, "it has loaded %v", loaded)
		})
		p.stop()
	}
}

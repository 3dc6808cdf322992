//go:build long

package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// refilled is a cluster of three nodes under load, whose nodes come back empty.
type refilled struct {
	t       *testing.T
	nodes   []*process
	through *balanced
	load    *load
}

const refillKeys = 300

func refillKey(i int) string { return fmt.Sprint("key-", i) }

// startRefilled starts the cluster, writes keys, and starts the load. Anti-entropy is so rare that it does not bring back
// the data.
func startRefilled(t *testing.T, args ...string) *refilled {
	t.Helper()
	nodes := startNodes(t, 3, append(args, "--anti-entropy-interval", "1h", "--log-level", "info")...)
	nodes[0].Args = append(nodes[0].Args, "--join", nodes[1].Addr)
	c := &refilled{t: t, nodes: nodes, through: &balanced{nodes: nodes}}
	each(t, refillKeys, func(i int) error { return c.through.put(refillKey(i), fmt.Sprint("value ", i)) })
	c.load = startSteady(t, 100, c.through)
	return c
}

// restartEmpty stops a node, deletes its data, and starts it. It does not wait until the node serves.
func (c *refilled) restartEmpty(i int) {
	c.t.Helper()
	p := c.nodes[i]
	others := slices.Concat(c.nodes[:i], c.nodes[i+1:])
	for _, other := range others {
		other.awaitMembers(len(c.nodes))
	}
	c.through.use(others...) // a load balancer would see /health
	p.stop()
	if err := os.RemoveAll(p.data); err != nil {
		c.t.Fatal(err)
	}
	p.restart()
}

// check ends the load, and checks that each node has all keys on its own disk and has logged its refill.
func (c *refilled) check() {
	c.t.Helper()
	c.load.end()
	for _, p := range c.nodes {
		c.checkKeysOn(p)
		if out := p.run("", "dynamo status --check"); strings.Contains(out, "data may be lost") {
			c.t.Errorf("the status of %s is\n%s", p.ID, out)
		}
		until(c.t, p.ID+" to log the end of its refill", func() error {
			return unless(strings.Contains(p.Process().Stderr(), "the refill of the disk has ended"), "it has not")
		})
	}
	each(c.t, refillKeys, func(i int) error { return c.through.want(refillKey(i), fmt.Sprint("value ", i)) })
}

// checkKeysOn checks that a node has all keys on its own disk.
func (c *refilled) checkKeysOn(p *process) {
	c.t.Helper()
	each(c.t, refillKeys, func(i int) error {
		a, err := p.do(http.MethodGet, "/v1/explain/"+refillKey(i)+"?own=true", nil)
		if err != nil {
			return err
		}
		return unless(strings.Contains(string(a.Body), `"digest"`), "%s has %s", p.ID, a.Body)
	})
}

// TestDisksReplacedInTurn replaces all three disks, each as soon as its node may stop. No request fails, and no key is lost.
func TestDisksReplacedInTurn(t *testing.T) {
	t.Parallel()
	c := startRefilled(t)
	for i, p := range c.nodes {
		p.awaitMayStop(p)
		c.restartEmpty(i)
	}
	c.nodes[0].run("", "dynamo layout --wait") // n1 may not know of the last disk yet
	c.check()
}

// TestGuideReplacesDisk replaces a working disk with the commands of the guide. No request fails, and no key is lost.
func TestGuideReplacesDisk(t *testing.T) {
	t.Parallel()
	c := startRefilled(t)
	script := codeIn(t, manualSections(t, "guide/cluster.md")["Replace a disk"], 2)[0]
	before, rest, _ := strings.Cut(script, "\n# Stop n3")
	_, after, found := strings.Cut(rest, "\n")
	if !found {
		t.Fatalf("the guide does not stop n3: %s", script)
	}
	c.nodes[0].run("", before)
	c.restartEmpty(2)
	c.nodes[0].awaitMembers(len(c.nodes))
	c.nodes[0].run("", after)
	c.load.end()
	c.checkKeysOn(c.nodes[2])
}

// TestRollingRestartInMemory restarts nodes with the engine memory by the script of the guide. No request fails, and no key
// is lost.
func TestRollingRestartInMemory(t *testing.T) {
	t.Parallel()
	c := startRefilled(t, "--engine", "memory")
	section := manualSections(t, "guide/cluster.md")["Restart the nodes"]
	// In place of ssh, the script prints a line and waits for the test.
	script := fmt.Sprintf("a1=%s a2=%s a3=%s\nssh() { echo restart; read done; }\n", c.nodes[0].Addr, c.nodes[1].Addr, c.nodes[2].Addr) +
		strings.NewReplacer("10.0.0.$i:7171", `$(eval echo \$a$i)`, "10.0.0.3:7171", "$a3").Replace(codeIn(t, section, 1)[0])
	cmd := shell(t, script, []string{filepath.Dir(mustBinary(t))})
	var stderr strings.Builder
	cmd.Stderr = &stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	restarted := 0
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if lines.Text() == "restart" {
			c.restartEmpty(restarted)
			restarted++
			_, _ = io.WriteString(in, "\n") // Wait reports a script that has ended
		}
	}
	if err := cmd.Wait(); err != nil || restarted != len(c.nodes) {
		t.Fatalf("the script has restarted %d nodes: %v\n%s", restarted, err, stderr.String())
	}
	c.check()
}

// TestRefillWaitsForDeadOwner checks what an operator sees of a refill that cannot end, and follows the advice.
func TestRefillWaitsForDeadOwner(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3, "--engine", "memory")
	n1, n2, n3 := nodes[0], nodes[1], nodes[2]
	through := &balanced{nodes: nodes}
	each(t, refillKeys, func(i int) error { return through.put(refillKey(i), "value") })
	n2.stop()
	n3.stop()
	n3.restart()
	const waits = "n3 is refilling its disk: 64 of 64 partitions left"
	untilRarely(t, "n1 to show the refill", func() error {
		out := n1.run("", "dynamo status")
		return unless(strings.Contains(out, waits) && strings.Contains(out, "it is waiting for n2") && strings.Contains(out, "strict quorums fail"), "%s", out)
	})
	n3.awaitMetric("dynamo_refill_partitions_pending", 64)
	for query, want := range map[string]int{"": http.StatusOK, "?filled=true": http.StatusServiceUnavailable} {
		until(t, "the health of n3", func() error {
			a, err := n3.do(http.MethodGet, "/health"+query, nil)
			return errors.Join(err, unless(a.Status == want && strings.Contains(string(a.Body), `"refill"`), "%s: %d %s", query, a.Status, a.Body))
		})
	}
	if out := n1.run(t.TempDir(), "dynamo backup full.bak --partial 2>&1"); !strings.Contains(out, "warning: the backup may lack keys") {
		t.Errorf("the backup does not warn: %s", out)
	}

	advised := regexp.MustCompile(`'(dynamo remove [^']+)'`).FindStringSubmatch(n1.run("", "dynamo status"))
	if advised == nil {
		t.Fatal("the status advises no removal")
	}
	n1.run("", advised[1])
	n1.run("", "dynamo layout --wait")
	if out := n1.run("", "dynamo status --check"); strings.Contains(out, "is refilling") {
		t.Errorf("after the removal, the status is\n%s", out)
	}
}

// TestLossOfAllVoters restarts the only voter with an empty disk beside a spare node. It checks what an operator sees, and
// follows the advice.
func TestLossOfAllVoters(t *testing.T) {
	t.Parallel()
	n1 := startNode(t, "n1", nil, "--engine", "memory")
	spare := startNode(t, "spare", []*process{n1}, "--spare")
	untilRarely(t, "the spare to join", func() error {
		st, err := spare.status()
		return errors.Join(err, unless(st.Serving && st.Reachable == 1, "it waits for %q", st.WaitsFor))
	})
	spare.run("", "dynamo put lock ann --guarded")
	n1.kill()
	n1.Args = append(n1.Args, "--join", spare.Addr)
	n1.restart()
	n1.awaitMetric("dynamo_voters_lost", 1)
	awaitStatus := func(method, path string, want int) {
		t.Helper()
		untilRarely(t, method+" "+path, func() error {
			a, err := n1.do(method, path, nil)
			return errors.Join(err, unless(a.Status == want, "%d %s", a.Status, a.Body))
		})
	}
	awaitStatus(http.MethodGet, "/health", http.StatusOK)
	n1.run("", "dynamo put cart milk && dynamo get cart && ! dynamo get cart --quorum strict")
	if out := n1.run("", "dynamo status"); !strings.Contains(out, "first start or reconnect the other members") {
		t.Errorf("the status is\n%s", out)
	}
	untilRarely(t, "the warning", func() error {
		out := n1.run("", "! dynamo layout accept-loss 2>&1")
		return unless(strings.Contains(out, "creates a second cluster"), "%s", out)
	})

	n1.run("", "dynamo layout accept-loss --force && dynamo layout --wait")
	awaitStatus(http.MethodGet, "/health?filled=true", http.StatusOK)
	spare.awaitMetric("dynamo_voters_lost", 0)
	n1.run("", "dynamo get cart --quorum strict && dynamo put lock bob --guarded")
}

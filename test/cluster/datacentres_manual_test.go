//go:build long

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// startDatacentre starts the nodes of a datacentre. They join a cluster, if there is one.
func startDatacentre(t *testing.T, name string, join []*process, ids ...string) (nodes []*process) {
	t.Helper()
	for _, id := range ids {
		nodes = append(nodes, startNode(t, id, join, "--datacentre", name))
		if join == nil {
			join = nodes[:1:1]
		}
	}
	return nodes
}

// manualSections returns the sections of a page by their headings.
func manualSections(t *testing.T, page string) map[string]string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", page))
	if err != nil {
		t.Fatal(err)
	}
	sections := map[string]string{}
	for part := range strings.SplitSeq(string(text), "\n## ") {
		heading, content, _ := strings.Cut(part, "\n")
		sections[heading] = content
	}
	return sections
}

// datacentreManual runs the commands of a section of docs/datacentres.md at a node.
type datacentreManual struct {
	t        *testing.T
	sections map[string]string
}

// run runs n commands and returns their outputs.
func (m *datacentreManual) run(heading string, n int, at *process) (outputs []string) {
	m.t.Helper()
	commands := regexp.MustCompile("(?m)(?:`|^ *\\$ )(dynamo (?:layout|remove|put|get)[^`\n]*)").FindAllStringSubmatch(m.sections[heading], -1)
	if len(commands) != n {
		m.t.Fatalf("the section %q has the commands %q; want %d", heading, commands, n)
	}
	for _, c := range commands {
		outputs = append(outputs, at.run(m.t.TempDir(), c[1]))
	}
	return outputs
}

// datacentreTable returns the first table in the output of dynamo layout, without the spaces for the widest cells.
func datacentreTable(output string) string {
	_, rest, _ := strings.Cut(output, "DATACENTRE")
	rest, _, _ = strings.Cut(rest, "\n\n")
	return strings.Join(strings.Fields(rest), " ")
}

// TestDatacentresManual runs the commands of docs/datacentres.md while clients in eu read and write: a cluster is
// divided, gets a third datacentre, and loses one.
func TestDatacentresManual(t *testing.T) {
	t.Parallel()
	manual := datacentreManual{t, manualSections(t, "datacentres.md")}
	eu := startDatacentre(t, "eu", nil, "n1", "n2", "n3")
	us := startDatacentre(t, "us", eu[:1], "n4", "n5", "n6")
	awaitSettled(slices.Concat(eu, us))
	to := &balanced{nodes: eu}
	load := startSteady(t, 50, to)
	each(t, 100, func(i int) error { return to.put(fmt.Sprint("key-", i), "v") })

	shown := manual.run("Set it up", 2, eu[0])[1]
	_, documented, _ := strings.Cut(manual.sections["Set it up"], "$ dynamo layout\n")
	documented, _, _ = strings.Cut(documented, "…")
	if diff := cmp.Diff(datacentreTable(documented), datacentreTable(shown)); diff != "" {
		t.Errorf("dynamo layout (-documented +shown):\n%s", diff)
	}
	if out := manual.run("Choose a quorum", 2, us[0]); strings.TrimSpace(out[1]) != "tea" {
		t.Errorf("dynamo get prints %q", out[1])
	}

	ap := startDatacentre(t, "ap", eu[:1], "n7", "n8", "n9")
	for _, p := range ap {
		eu[0].awaitState(p.ID, "joining") // until the cluster gets copies in ap
	}
	manual.run("Add a datacentre", 1, eu[0])
	each(t, 100, func(i int) error {
		code, body, _, err := ap[i%3].get(fmt.Sprint("key-", i), "?quorum=strict")
		if err == nil && (code != 200 || body != "v") {
			err = fmt.Errorf("key-%d in ap: status %d, %q", i, code, body)
		}
		return err
	})

	for _, p := range us {
		p.kill()
	}
	untilRarely(t, "a hint for us, whose nodes are dead", func() error {
		status := eu[0].run(t.TempDir(), "dynamo status")
		return unless(strings.Contains(status, " for datacentre us\n") && strings.Contains(status, "no node in datacentre us answers"), "dynamo status prints %s", status)
	})
	eu[0].run(t.TempDir(), "dynamo remove --datacentre us --force --wait")
	if out := eu[0].run(t.TempDir(), "dynamo layout"); strings.Contains(out, "us ") || !strings.Contains(out, "ap ") {
		t.Errorf("without us, dynamo layout prints\n%s", out)
	}
	load.awaitRequests(50)
	load.end()
}

package manual

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// examples returns the functions of examples_test.go by their names.
func examples() map[string]func(*machine) error {
	return map[string]func(*machine) error{
		"readmeClient": readmeClient, "readmeNode": readmeNode,
		"clientPut": clientPut, "clientUpdate": clientUpdate, "clientTypes": clientTypes, "clientSession": clientSession,
		"clientKeys": clientKeys, "clientLock": clientLock, "clientChange": clientChange, "clientOutcome": clientOutcome,
		"embeddedAlone": embeddedAlone, "embeddedCluster": embeddedCluster, "embeddedTLS": embeddedTLS,
		"embeddedMetrics": embeddedMetrics, "embeddedRows": embeddedRows,
		"countExactly": countExactly, "applicationFixture": applicationFixture, "applicationExpiry": applicationExpiry,
	}
}

// TestGoExamples runs each Go example of the manual from an empty state, and again on the state that it has left.
func TestGoExamples(t *testing.T) {
	unused := copies(t)
	var running sync.WaitGroup
	defer running.Wait()
	for _, p := range pages(t) {
		if p.path == "docs/sentinel.md" { // its example needs go-redis, so the module test/redis runs it
			continue
		}
		blocks, _ := p.split()
		for _, b := range blocks {
			if b.language != "go" {
				continue
			}
			code := strings.Join(strings.Fields(b.text), " ")
			name := unused[code]
			delete(unused, code)
			run := examples()[name]
			if run == nil {
				t.Errorf("%s:%d: no test runs this example; copy it into a function of examples_test.go, and list that in examples", p.path, b.line)
				continue
			}
			running.Go(func() { // all at once, because they mostly wait
				t.Run(name, func(t *testing.T) {
					m := newMachine(t)
					for m.round = 1; m.round <= 2; m.round++ {
						if err := run(m); err != nil {
							t.Fatalf("%s:%d: run %d: %v", p.path, b.line, m.round, err)
						}
					}
				})
			})
		}
	}
	for _, name := range unused {
		t.Errorf("the manual does not have the example of %s", name)
	}
}

// copies returns the names of the functions of examples_test.go by the text of their examples, with single spaces.
func copies(t *testing.T) map[string]string {
	t.Helper()
	source, err := os.ReadFile("examples_test.go")
	if err != nil {
		t.Fatal(err)
	}
	additions := regexp.MustCompile(`m\.here\(("[^"]*")\)|.*// not in the manual`)
	names := map[string]string{}
	for _, m := range regexp.MustCompile(`(?s)\nfunc (\w+).*?\t// begin\n(.*?)\t// end\n`).FindAllStringSubmatch(string(source), -1) {
		names[strings.Join(strings.Fields(additions.ReplaceAllString(m[2], "$1")), " ")] = m[1]
	}
	return names
}

// machine is the state of one example, which both of its runs share.
type machine struct {
	t      *testing.T
	round  int // 1 or 2
	dir    string
	nodes  []*dynamo.Node
	listen string // the address in the manual on which the example listens although other nodes run

	cacheLimit string // of the nodes that cluster starts
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	testnode.UseSockets(t, "the manual's examples start nodes and clients as users do")
	return &machine{t: t, dir: t.TempDir()}
}

// here returns what this machine has in place of a path or an address of the manual.
func (m *machine) here(text string) string {
	switch {
	case strings.HasPrefix(text, "./"):
		return m.dir
	case strings.HasPrefix(text, "/etc/"):
		return filepath.Join(m.dir, filepath.Base(text))
	case len(m.nodes) == 0 || text == m.listen:
		return "127.0.0.1:0"
	}
	return m.nodes[0].Addr()
}

// quickConfig returns the settings of a node in memory, in a cluster with this number of copies.
func quickConfig(copies int) *dynamo.Config {
	cfg := testnode.Config(copies)
	cfg.Datacentre, cfg.LayoutDelay = "eu", 0
	return cfg
}

// add starts a node, which joins the others.
func (m *machine) add(id string, cfg *dynamo.Config) *dynamo.Node {
	m.t.Helper()
	node := testnode.Start(m.t, id, cfg)
	if len(m.nodes) > 0 {
		if err := node.Join([]string{m.nodes[0].Addr()}); err != nil {
			m.t.Fatal(err)
		}
	}
	m.nodes = append(m.nodes, node)
	return node
}

// cluster returns the nodes n1, n2 and so on. It starts them in the first run.
func (m *machine) cluster(size int) []*dynamo.Node {
	m.t.Helper()
	if len(m.nodes) > 0 {
		return m.nodes
	}
	for i := range size {
		config := quickConfig(1)
		config.CacheLimit = m.cacheLimit
		m.add(fmt.Sprint("n", i+1), config)
	}
	for _, node := range slices.Backward(m.nodes) {
		if err := node.AwaitLayout(m.t.Context(), nil); err != nil {
			m.t.Fatal(err)
		}
	}
	return m.nodes
}

// client returns a client of a cluster of one node.
func (m *machine) client() *client.Client {
	m.t.Helper()
	c, err := client.New(m.t.Context(), []string{m.cluster(1)[0].Addr()}, nil)
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(c.Close)
	return c
}

// merge is the function that the manual leaves to its reader. Each call adds a letter.
func merge(siblings []client.Version) (value []byte) {
	for _, s := range siblings {
		value = append(value, s.Data...)
	}
	return append(value, 'x')
}

// cart returns the result of one merge in each run so far.
func (m *machine) cart() string { return strings.Repeat("x", m.round) }

// storesCart returns an error unless the cluster has only this value for the key "cart".
func (m *machine) storesCart(want string) error {
	result, err := m.nodes[0].Get(m.t.Context(), "cart")
	return errors.Join(err, hasOnly(result, want))
}

// hasOnly returns an error unless a read has found only this value.
func hasOnly(result *client.GetResult, want string) error {
	if result == nil || len(result.Values) != 1 {
		return fmt.Errorf("the result is %+v; want one value", result)
	}
	return equal(string(result.Values[0].Data), want)
}

func equal(got, want string) error {
	if got != want {
		return fmt.Errorf("got %q; want %q", got, want)
	}
	return nil
}

// printer stands for the packages fmt and log, and keeps what an example prints.
type printer struct{ strings.Builder }

func (p *printer) Println(text string) { p.Printf("%s", text) }

func (p *printer) Printf(format string, args ...any) {
	p.WriteString(fmt.Sprintf(format, args...) + "\n")
}

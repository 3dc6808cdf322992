//go:build clients

package clients

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/test/internal/program"
)

var (
	clients = flag.String("clients", "go,python,asyncio,node", "the clients to test; there is also chromium")
	dynamo  = flag.String("clients.program", "../../bin/dynamo", "the program of the nodes, which may be the previous release")
)

// installed is a folder outside the repository, with the installed packages and the drivers. Its parent has the frameworks.
var installed string

const install = `
"$0/pack" 0.0.1 .
python3 -m pip install --quiet --disable-pip-version-check --no-index --target site ./*.whl
echo '{}' >package.json
npm install --offline --no-audit --no-fund ./*.tgz
cp "$0"/python/test/*.py "$0"/typescript/test/*.[cm]js .
ln -s "$0"/python/.frameworks ../frameworks
ln -s "$0"/python/.sources ../sources
ln -s "$0"/typescript/test/node_modules ..`

func TestMain(m *testing.M) {
	flag.Parse()
	code, err := runInstalled(context.Background(), m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

func runInstalled(ctx context.Context, m *testing.M) (code int, err error) {
	parent, err := os.MkdirTemp("", "dynamo-clients-")
	if err != nil {
		return 1, err
	}
	defer func() { _ = os.RemoveAll(parent) }() // it is a temporary folder
	installed = filepath.Join(parent, "app")
	if err := prepare(ctx); err != nil {
		return 1, err
	}
	return m.Run(), nil
}

func prepare(ctx context.Context) error {
	sources, err := filepath.Abs("../../clients")
	if err != nil {
		return err
	}
	if *dynamo, err = filepath.Abs(*dynamo); err != nil {
		return err
	}
	if err := os.Mkdir(installed, 0o700); err != nil {
		return err
	}
	_, err = program.Output(command(ctx, "sh", "-ec", install, sources))
	return err
}

func TestCases(t *testing.T) {
	t.Parallel()
	for _, text := range strings.Split(read(t, "testdata/cases.txt"), "\n== ")[1:] {
		lines := strings.Split(text, "\n")
		t.Run(lines[0], func(t *testing.T) {
			t.Parallel()
			runCase(t, startCluster(t, lines[0] == "users"), lines[1:])
		})
	}
}

func runCase(t *testing.T, c *cluster, lines []string) {
	var drivers []driver
	for name := range strings.SplitSeq(*clients, ",") {
		drivers = append(drivers, startDriver(t, c, name))
	}
	runLines(t, c, drivers, append([]string{"connect"}, lines...))
}

func runLines(t *testing.T, c *cluster, drivers []driver, lines []string) {
	var loads []*load
	for _, line := range lines {
		fault, isFault := strings.CutPrefix(line, "! ")
		fault, underLoad := strings.CutSuffix(fault, " under load")
		switch {
		case line == "" || line[0] == '#':
		case line == "! replicate":
			must(t, soon(t.Context(), func() error { return c.replicate(t.Context()) }))
		case line == "! notice":
			must(t, soon(t.Context(), func() error { return c.noticeFault(t.Context()) }))
		case underLoad:
			loads = runLoads(t, c, drivers, fault)
		case isFault:
			must(t, c.inject(fault))
		default:
			must(t, each(drivers, func(d driver) error { return d.expect(t.Context(), line) }))
		}
		if line == "! heal" {
			must(t, each(loads, func(l *load) error { return l.checkCounter(t.Context(), 3) }))
		}
	}
}

// The first example of each client's page prints what its comments say.
func TestManual(t *testing.T) {
	t.Parallel()
	for name, page := range map[string]string{"python": "python", "node": "typescript", "chromium": "typescript"} {
		if !strings.Contains(*clients, name) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, false)
			_, code, _ := strings.Cut(read(t, "../../docs/"+page+".md"), "```"+page+"\n")
			code, _, _ = strings.Cut(code, "```")
			code = strings.NewReplacer("127.0.0.1:7171", c.Addrs[0], "127.0.0.1:7172", c.Addrs[1], "127.0.0.1:7173", c.Addrs[2]).Replace(code)
			var want []byte
			for line := range strings.Lines(code) {
				_, printed, _ := strings.Cut(line, " prints ")
				want = append(want, printed...)
			}
			if got := c.runExample(t, name, code); got != string(want) || got == "" {
				t.Errorf("the example prints\n%s\nwant\n%s", got, want)
			}
		})
	}
}

func (c *cluster) runExample(t *testing.T, name, code string) string {
	switch name {
	case "python":
		return run(t, "python3", "-c", code)
	case "node":
		return run(t, "node", "--input-type=module", "--eval", code)
	}
	printed := make(chan []byte, 1)
	c.routes.HandleFunc("POST /printed", func(_ http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body) // a part fails the test
		printed <- text
	})
	p := c.openPage(t, `let body = ""; console.log = (...all) => { body += all.join(" ") + "\n" };`+code+`fetch("/printed", {method: "POST", body});`)
	select {
	case text := <-printed:
		return string(text)
	case <-time.After(patience):
		return p.Stderr()
	}
}

// The clients' own tests cover answers that real nodes do not give on demand.
func TestScriptedAnswers(t *testing.T) {
	t.Parallel()
	run(t, "python3", "-m", "unittest", "test_answers", "test_attempts", "test_connections", "test_order")
	run(t, "node", "order.test.mjs")
	run(t, "node", "answers.test.mjs")
	run(t, "node", "attempts.test.mjs")
	run(t, "node", "connections.test.mjs")
}

// Further tests of the clients need nodes, but have no counterpart in Go.
func TestWithNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, false)
	c.run(t, "python3", "-m", "unittest", "test_calls", "test_locks", "test_fork", "test_adapters")
	c.run(t, "node", "nodes.test.mjs")
	c.run(t, "node", "adapters.test.mjs")
	c.run(t, "../node_modules/.bin/jest", "--cacheDirectory", t.TempDir(), "require.test.cjs")
}

// run runs a program that finds the nodes in the variable DYNAMO_ADDR.
func (c *cluster) run(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, append([]string{"env", "DYNAMO_ADDR=" + strings.Join(c.Addrs, ",")}, args...)...)
}

// each calls f for all elements at once.
func each[T any](all []T, f func(T) error) error {
	errs := make([]error, len(all))
	var running sync.WaitGroup
	for i, element := range all {
		running.Go(func() { errs[i] = f(element) })
	}
	running.Wait()
	return errors.Join(errs...)
}

func run(t *testing.T, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	out, err := program.Output(command(ctx, args...))
	if err != nil {
		t.Fatal(err, out)
	}
	return out
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

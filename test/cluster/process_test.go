//go:build long

package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/conform"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
	compiled "github.com/dynamo-kv/dynamo/test/internal/program"
)

// programs is the folder for the programs that the tests build.
var programs string

// binary builds the program of the working tree, once for all tests, and returns its path.
var binary = sync.OnceValues(func() (string, error) { return compiled.Build(context.Background(), programs) })

// mustBinary is binary for the goroutine of a test.
func mustBinary(tb testing.TB) string {
	tb.Helper()
	path, err := binary()
	if err != nil {
		tb.Fatal(err)
	}
	return path
}

func TestMain(m *testing.M) {
	code, err := 0, error(nil)
	if command, ok := ownCommands[filepath.Base(os.Args[0])]; ok {
		err = command(os.Args[1:], os.Stdin, os.Stdout)
	} else {
		code, err = runTests(m)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(code)
}

// runTests runs twice as many tests at once as there are cores, unless the flag -parallel says another number,
// because they mostly wait.
func runTests(m *testing.M) (code int, err error) {
	flag.Parse()
	chosen := false
	flag.Visit(func(f *flag.Flag) { chosen = chosen || f.Name == "test.parallel" })
	if !chosen {
		if err := flag.Set("test.parallel", strconv.Itoa(2*runtime.GOMAXPROCS(0))); err != nil {
			return 0, err
		}
	}
	if programs, err = os.MkdirTemp("", "dynamo-test"); err != nil {
		return 0, err
	}
	if err := os.Setenv("DYNAMO_PROFILE", "off"); err != nil { // commands must not use the profile of this user
		return 0, err
	}
	code = checker.Tests(m).Run()
	return code, os.RemoveAll(programs)
}

// process is a node of a test. Without a Program it runs that of the working tree.
type process struct {
	procs.Node
	t    *testing.T
	data string       // its folder
	http *http.Client // can reach the node
}

// newProcess returns a node that has not started yet, and is killed at the end of the test.
func newProcess(t *testing.T, id, data string, args ...string) *process {
	p := &process{t: t, data: data, http: client}
	p.ID, p.Args = id, serveArgs(id, data, args)
	t.Cleanup(p.end)
	return p
}

func serveArgs(id, data string, more []string) []string {
	return append([]string{"serve", "--id", id, "--data", data}, more...)
}

// shortTest has settings for processes, unless a test chooses others: changes of the cluster take less
// time than by default, and requests have long timeouts, because the machine may stall for a while.
func shortTest() map[string]string {
	return map[string]string{
		"--gossip-interval": "200ms", "--layout-delay": "200ms", "--partitions": "64",
		"--request-timeout": patientRequest.String(), "--peer-timeout": patientPeer.String(),
		"--engine": durableEngine(), // because tests restart killed processes
	}
}

// serve starts a node as a process and returns when it listens.
func serve(t *testing.T, id, listen, data string, args ...string) *process {
	t.Helper()
	for flag, value := range shortTest() {
		if !slices.Contains(args, flag) {
			args = append(args, flag, value)
		}
	}
	p := newProcess(t, id, data, args...)
	p.http = checkedClient
	p.start(listen)
	return p
}

// end kills the process at the end of a test, and shows the output of its last run if the test has failed.
func (p *process) end() {
	p.Close()
	if p.t.Failed() && p.Process() != nil {
		p.t.Logf("the output of %s at %s:\n%s", p.ID, p.Addr, p.Process().Stderr())
	}
}

// ownHost returns an IP address for a node, as on a separate machine, if the system has more than
// 127.0.0.1. Then nobody else can get the node's port while it is down.
func ownHost() string {
	if !manyHosts() {
		return "127.0.0.1"
	}
	const hosts = 250
	pid, n := os.Getpid(), int(lastHost.Add(1))
	return fmt.Sprintf("127.%d.%d.%d", 1+pid/hosts%hosts, 1+pid%hosts, 1+n%hosts)
}

var lastHost atomic.Int32

var manyHosts = sync.OnceValue(func() bool {
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp", "127.1.1.1:0")
	return err == nil && l.Close() == nil
})

// startNode starts a node that joins others, if there are some.
func startNode(t *testing.T, id string, join []*process, args ...string) *process {
	t.Helper()
	args = slices.Clone(args)
	for _, p := range join {
		args = append(args, "--join", p.Addr)
	}
	return serve(t, id, ownHost()+":0", t.TempDir(), args...)
}

// startNodes starts a cluster of the nodes n1, n2 and so on, and waits until each sees it settled.
func startNodes(t *testing.T, size int, args ...string) (nodes []*process) {
	t.Helper()
	for i := range size {
		nodes = append(nodes, startNode(t, fmt.Sprint("n", i+1), nodes[:min(1, i)], args...))
	}
	awaitSettled(nodes)
	return nodes
}

// awaitSettled waits until each of these nodes sees a settled cluster of them.
func awaitSettled(nodes []*process) {
	for _, p := range nodes {
		p.t.Helper()
		p.awaitMembers(len(nodes))
	}
}

// start starts the process and waits until it listens. While the node was down, another process may
// have got its port. Then it waits until that has ended.
func (p *process) start(listen string) {
	p.t.Helper()
	if p.Program == "" {
		p.Program = mustBinary(p.t)
	}
	until(p.t, p.ID+" to listen on "+listen, func() error {
		err := p.Start(p.t.Context(), listen)
		if err != nil && !strings.Contains(err.Error(), "address already in use") {
			p.t.Fatalf("%s does not start: %v", p.ID, err)
		}
		return err
	})
}

// kill kills the process with SIGKILL.
func (p *process) kill() { p.Close() }

// stop shuts the node down with SIGTERM.
func (p *process) stop() {
	p.t.Helper()
	signalAll(p.t, []*process{p}, syscall.SIGTERM)
	p.Process().Wait()
}

// signalAll sends a signal to processes.
func signalAll(t *testing.T, nodes []*process, signal syscall.Signal) {
	t.Helper()
	for _, p := range nodes {
		if err := p.Process().Signal(signal); err != nil {
			t.Fatal(err)
		}
	}
}

// suspendAll suspends processes.
func suspendAll(t *testing.T, nodes []*process) {
	t.Helper()
	for _, p := range nodes {
		if err := p.Suspend(); err != nil {
			t.Fatal(err)
		}
	}
}

// resumeAll resumes suspended processes.
func resumeAll(t *testing.T, nodes []*process) {
	t.Helper()
	for _, p := range nodes {
		if err := p.Resume(); err != nil {
			t.Fatal(err)
		}
	}
}

// restart starts the process again at its old address.
func (p *process) restart() { p.start(p.Addr) }

// api returns a client for the node.
func (p *process) api() testclient.Client { return testclient.Client{Addr: p.Addr, HTTP: p.http} }

func (p *process) status() (nodestatus.Status, error) { return p.api().Status(p.t.Context()) }

// awaitMembers waits until the node sees a settled cluster of n members.
func (p *process) awaitMembers(n int) {
	p.t.Helper()
	until(p.t, fmt.Sprintf("%s to see a settled cluster of %d members", p.ID, n), func() error {
		s, err := p.status()
		if err != nil {
			return err
		}
		return testclient.Unsettled(&s, n)
	})
}

var client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}, Timeout: 2 * patientRequest}

// checker compares the requests of checkedClient, and their answers, with the OpenAPI description of the working tree.
var checker conform.Checker

var checkedClient = &http.Client{Transport: checker.Transport(client.Transport.(*http.Transport)), Timeout: client.Timeout}

// answer is the response to an HTTP request.
type answer nodehttp.Answer

func (p *process) do(method, path string, body []byte) (answer, error) {
	return p.doWithin(p.t.Context(), method, path, body, nil)
}

// doWithin is do with a context and headers.
func (p *process) doWithin(ctx context.Context, method, path string, body []byte, header map[string]string) (answer, error) {
	a, err := p.api().Do(ctx, method, path, body, header)
	return answer(a), err
}

// answerGrace is how much longer a client waits than the timeout that it asks for, because a paused
// process sends no response.
const answerGrace = 2 * time.Second

// request sends a request with a timeout.
func (p *process) request(timeout time.Duration, method, path string, body []byte, header map[string]string) (answer, error) {
	ctx, cancel := context.WithTimeout(p.t.Context(), timeout+answerGrace)
	defer cancel()
	return p.doWithin(ctx, method, path, body, header)
}

// found returns the values and the clock in the response to a read.
func (a *answer) found() (values [][]byte, c version.Clock, err error) {
	switch a.Status {
	case http.StatusOK:
		values = [][]byte{a.Body}
	case http.StatusMultipleChoices:
		var body struct{ Siblings []struct{ Data []byte } }
		if err := json.Unmarshal(a.Body, &body); err != nil {
			return nil, c, err
		}
		for _, s := range body.Siblings {
			values = append(values, s.Data)
		}
	case http.StatusNotFound:
	default:
		return nil, c, fmt.Errorf("status %d: %s", a.Status, a.Body)
	}
	c, err = a.clock()
	return values, c, err
}

// clock returns the clock in the context of a response.
func (a *answer) clock() (version.Clock, error) {
	token := a.Header.Get("Dynamo-Context")
	if token == "" {
		return version.Clock{}, nil
	}
	c, err := version.ParseContext(token)
	return c.Clock, err
}

func (p *process) put(key, value, query string) (int, string, error) {
	a, err := p.do(http.MethodPut, "/v1/kv/"+url.PathEscape(key)+query, []byte(value))
	if err != nil || a.Status != http.StatusNoContent {
		return a.Status, string(a.Body), err
	}
	return a.Status, a.Header.Get("Dynamo-Context"), nil
}

// get returns the status, the value and the context of a key. Equal siblings count as one value: see
// readContext.
func (p *process) get(key, query string) (int, string, string, error) {
	a, err := p.do(http.MethodGet, "/v1/kv/"+url.PathEscape(key)+query, nil)
	if err != nil {
		return 0, "", "", err
	}
	if a.Status == http.StatusMultipleChoices {
		values, _, err := a.found()
		if err != nil {
			return 0, "", "", err
		}
		if !slices.ContainsFunc(values, func(v []byte) bool { return !bytes.Equal(v, values[0]) }) {
			a.Status, a.Body = http.StatusOK, values[0]
		}
	}
	return a.Status, string(a.Body), a.Header.Get("Dynamo-Context"), nil
}

// each calls f for 0 to n-1 from 16 goroutines. It fails the test with the first error.
func each(t *testing.T, n int, f func(i int) error) {
	t.Helper()
	eachBy(t, 16, n, f)
}

// eachBy does the same with a number of goroutines.
func eachBy(t *testing.T, workers, n int, f func(i int) error) {
	t.Helper()
	errs := make(chan error, workers)
	for w := range workers {
		go func() {
			for i := w; i < n; i += workers {
				if err := f(i); err != nil {
					errs <- fmt.Errorf("number %d: %w", i, err)
					return
				}
			}
			errs <- nil
		}()
	}
	var first error
	for range workers {
		if err := <-errs; err != nil && first == nil {
			first = err
		}
	}
	if first != nil {
		t.Fatal(first)
	}
}

// TestThreeProcessesSurviveAKill checks that all acknowledged writes are readable through every
// node while one of three nodes is dead, and after it has returned. With two dead nodes, a put with
// W=2 fails, and the error has the number of acknowledgements and the outcome.
func TestThreeProcessesSurviveAKill(t *testing.T) {
	t.Parallel()
	const keys, some = 1000, 100
	nodes := startNodes(t, 3)
	a, b, c := nodes[0], nodes[1], nodes[2]
	key := func(i int) string { return "key/" + strconv.Itoa(i) }
	expect := func(p *process, from, to int, value string) {
		t.Helper()
		each(t, to-from, func(i int) error {
			code, body, _, err := p.get(key(from+i), "")
			if err == nil && (code != http.StatusOK || body != value+strconv.Itoa(from+i)) {
				err = fmt.Errorf("%s answers %d %q", p.ID, code, body)
			}
			return err
		})
	}
	write := func(p *process, from, to int, value string) {
		t.Helper()
		each(t, to-from, func(i int) error {
			code, body, err := p.put(key(from+i), value+strconv.Itoa(from+i), "?overwrite=true")
			if err == nil && code != http.StatusNoContent {
				err = fmt.Errorf("%s answers %d %q", p.ID, code, body)
			}
			return err
		})
	}
	write(a, 0, keys, "one-")
	expect(b, 0, keys, "one-")
	expect(c, 0, keys, "one-")

	c.kill()
	write(a, 0, some, "two-")
	write(b, keys, keys+some, "two-")
	expect(a, 0, some, "two-")
	expect(b, some, keys, "one-")
	expect(a, keys, keys+some, "two-")

	c.restart()
	awaitSettled(nodes)
	for _, p := range nodes {
		expect(p, 0, some, "two-")
		expect(p, some, keys, "one-")
		expect(p, keys, keys+some, "two-")
	}

	b.kill()
	c.kill()
	code, body, err := a.put("k", "v", "?w=2&overwrite=true")
	if err != nil {
		t.Fatal(err)
	}
	var answer struct {
		Error struct {
			Code         string
			Required     int
			Acknowledged int
			Outcome      string
		}
	}
	if err := json.Unmarshal([]byte(body), &answer); err != nil {
		t.Fatalf("%d %q: %v", code, body, err)
	}
	e := answer.Error
	if code != http.StatusServiceUnavailable && code != http.StatusGatewayTimeout || e.Required != 2 || e.Acknowledged > 1 || e.Outcome != "not_written" {
		t.Errorf("%d %s", code, body)
	}
}

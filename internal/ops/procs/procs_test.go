package procs

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

// nodeEnv makes this test program run as a fake node.
const nodeEnv = "PROCS_TEST_NODE"

func TestMain(m *testing.M) {
	if os.Getenv(nodeEnv) != "" {
		if err := fakeNode(os.Args); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	leaks.Main(m)
}

// fakeNode prints the messages of a node and answers requests for its status.
func fakeNode(args []string) error {
	value := func(flag string) string {
		i := slices.Index(args, flag)
		if i < 0 {
			return ""
		}
		return args[i+1]
	}
	if value("--engine") == "none" {
		return fmt.Errorf("there is no such engine")
	}
	if len(args) < 2 || args[0] != "dynamo" || args[1] != "serve" || os.Getenv("DYNAMO_ENGINE") != "" {
		return fmt.Errorf("unexpected arguments: %q", args)
	}
	if err := os.MkdirAll(value("--data"), 0o700); err != nil {
		return err
	}
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp", value("--listen"))
	if err != nil {
		return err
	}
	fmt.Printf("node %s listens on %s\n", value("--id"), l.Addr())
	fmt.Printf("node %s serves cluster 0123456789abcdef, layout 1\n", value("--id"))
	return http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"serving":true,"members":[{"partitions":8},{"partitions":8}],"layout":{"phase":"stable"}}`)
	}))
}

func config(t *testing.T, args ...string) Config {
	t.Helper()
	t.Setenv(nodeEnv, "1")
	t.Setenv("DYNAMO_ENGINE", "memory") // the nodes must not get it
	t.Setenv("TMPDIR", t.TempDir())
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return Config{Program: program, Name: "dynamo", Nodes: 2, Args: args}
}

// directories returns the directories of clusters that exist.
func directories(t *testing.T) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(os.TempDir(), "dynamo-bench-*"))
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func start(t *testing.T) *Temporary {
	t.Helper()
	c, err := StartTemporary(t.Context(), config(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Remove(); err != nil {
			t.Error(err)
		}
		if found := directories(t); len(found) > 0 {
			t.Errorf("%v was not removed", found)
		}
	})
	if err := c.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestCluster(t *testing.T) {
	c := start(t)
	if len(c.Addrs()) != 2 || c.Addrs()[0] == c.Addrs()[1] || c.Cluster[1].ID != "n2" {
		t.Errorf("the nodes listen on %q", c.Addrs())
	}
	if args := strings.Join(c.Cluster[1].Args, " "); !strings.Contains(args, "--join "+c.Addrs()[0]) {
		t.Errorf("the arguments of the second node are %s", args)
	}
	if len(directories(t)) != 1 {
		t.Error("the cluster has no directory")
	}
}

func TestRestart(t *testing.T) {
	c := start(t)
	n := c.Cluster[1]
	addr, first := n.Addr, n.Process()
	if err := n.Kill(); err != nil {
		t.Fatal(err)
	}
	if conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr); err == nil {
		_ = conn.Close()
		t.Error("a killed node still listens")
	}
	if err := n.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := n.Serves(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n.Addr != addr || n.Process() == first {
		t.Errorf("the address is %s after the restart, want %s", n.Addr, addr)
	}
}

func TestStartErrors(t *testing.T) {
	_, err := StartTemporary(t.Context(), config(t, "--engine", "none"))
	if err == nil || !strings.Contains(err.Error(), "node n1 has exited: there is no such engine") {
		t.Errorf("the error is %v", err)
	}
	if found := directories(t); len(found) > 0 {
		t.Errorf("%v was not removed", found)
	}
	c := config(t)
	c.Program = filepath.Join(t.TempDir(), "none")
	if _, err := StartTemporary(t.Context(), c); err == nil || !strings.Contains(err.Error(), "start node n1") {
		t.Errorf("the error is %v", err)
	}
}

func TestReadyIsCancelled(t *testing.T) {
	c := start(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := c.Ready(ctx); err == nil || !strings.Contains(err.Error(), "node n1 is not ready") {
		t.Errorf("the error is %v", err)
	}
}

func TestNotReady(t *testing.T) {
	var s nodestatus.Status
	s.WaitsFor = "the others"
	for _, step := range []struct {
		want   string
		change func()
	}{
		{"it waits for the others", func() { s.Serving = true }},
		{"0 of 1 nodes own partitions", func() { s.Members = append(s.Members, nodestatus.Member{Partitions: 1}) }},
		{"nodes are still copying partitions", func() { s.Layout.Phase = "stable" }},
		{"", func() {}},
	} {
		if got := notReady(&s, 1); got != step.want {
			t.Errorf("the reason is %q, want %q", got, step.want)
		}
		step.change()
	}
}

// script starts a shell.
func script(t *testing.T, commands string) *Process {
	t.Helper()
	p, err := Start("the shell", exec.CommandContext(t.Context(), "sh", "-c", commands), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}

func TestOutputOfExitedProcess(t *testing.T) {
	p := script(t, `printf 'port 1\nhalf a line'; echo fault >&2; exit 3`)
	if code := p.Wait(); code != 3 {
		t.Errorf("the exit code is %d", code)
	}
	if rest, err := p.Await(t.Context(), "port "); rest != "1" || err != nil {
		t.Errorf("the rest of the line is %q, %v", rest, err)
	}
	if _, err := p.Await(t.Context(), "half"); err == nil || err.Error() != "the shell has exited: fault" {
		t.Errorf("the error is %v", err)
	}
}

func TestStop(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for trap, want := range map[string]string{
		"exit 0":                 "<nil>",
		"echo fault >&2; exit 3": "the shell ended with exit status 3: fault",
		"":                       "the shell ended with signal: killed: ",
	} {
		p, ctx := script(t, "trap '"+trap+"' TERM; echo ready; while :; do :; done"), t.Context()
		if _, err := p.Await(ctx, "ready"); err != nil || p.Err() != nil {
			t.Fatal(err, p.Err())
		}
		if trap == "" {
			ctx = ended
		}
		if got := fmt.Sprint(p.Stop(ctx, syscall.SIGTERM)); got != want {
			t.Errorf("with the trap %q the error is %q, want %q", trap, got, want)
		}
	}
}

func TestOutputIsLimited(t *testing.T) {
	p := &Process{exited: make(chan struct{})}
	close(p.exited)
	for range 3 {
		if _, err := p.stderr.Write([]byte(strings.Repeat("abc", maxOutput/4))); err != nil {
			t.Fatal(err)
		}
	}
	if got := p.Stderr(); len(got) != maxOutput || !strings.HasPrefix(got, "abcabc") {
		t.Errorf("%d bytes are kept: %.20s", len(got), got)
	}
	if got := len(p.Err().Error()); got != len(" has exited: ")+maxInError {
		t.Errorf("the error has %d bytes", got)
	}
}

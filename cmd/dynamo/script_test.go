package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// patience limits each wait of a script. It is far longer than needed.
const patience = 3 * time.Minute

// gorace makes processes with the race detector exit at once. By default they wait a second
// for further races.
const gorace = "atexit_sleep_ms=0"

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"dynamo": func() {
		os.Args = patiently(os.Args)
		main()
	}})
}

// patiently increases the request timeout from two seconds to a minute, because scripts
// must also pass on a slow machine.
func patiently(args []string) []string {
	switch {
	case len(args) < 2 || slices.Contains(args, "--timeout"):
	case slices.Contains([]string{"put", "get", "delete", "keys", "explain"}, args[1]):
		return slices.Insert(args, 2, "--timeout", "1m")
	case len(args) > 2 && slices.Contains([]string{"counter", "set", "map", "ttl"}, args[1]):
		return slices.Insert(args, 3, "--timeout", "1m")
	}
	return args
}

// TestScripts runs testdata/*.txtar with real processes of this program. They can use the
// commands of testscript and these:
//
//	start NAME REGEXP ARGS...   runs dynamo ARGS until interrupt, crash or the end, and waits until its
//	                            output matches; sets a variable for each node in the output, from its ID to its address
//	unread NAME ARGS...         runs dynamo ARGS with closed output pipes
//	interrupt NAME              interrupts the process and checks that it exits with 0
//	ends NAME CODE              waits until the process and its children have ended, and checks the exit code; its
//	                            output becomes the last one
//	crash NAME                  kills the process
//	exits CODE ARGS...          runs dynamo ARGS and checks the exit code
//	eventually REGEXP ARGS...   runs dynamo ARGS until its output matches; the last output remains available
//	context VAR                 sets VAR to the context in the last standard output
//	version VAR                 sets VAR to the version in the last standard output
//	json PATH REGEXP            checks a value in the last standard output, which is one JSON object; PATH
//	                            has names with / between them
//	listener VAR                starts a server that is not a node, and sets VAR to its address
//	certificate NAME            writes a self-signed certificate for 127.0.0.1 to NAME.pem, and its key to NAME-key.pem
//
// The condition [long] is true with the build tag long.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir: "testdata",
		Condition: func(name string) (bool, error) {
			if name != "long" {
				return false, fmt.Errorf("unknown condition %q", name)
			}
			return long.On, nil
		},
		Setup: func(e *testscript.Env) error {
			e.Setenv("GORACE", gorace)
			e.Values[processesKey{}] = &processes{running: map[string]*process{}}
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"start":       cmdStart,
			"unread":      cmdUnread,
			"remove-last": removeLast,
			"interrupt":   cmdInterrupt,
			"ends":        cmdEnds,
			"crash":       cmdCrash,
			"exits":       cmdExits,
			"eventually":  cmdEventually,
			"context":     cmdField("context"),
			"version":     cmdField("version"),
			"json":        cmdJSON,
			"listener":    cmdListener,

			"certificate": cmdCertificate,
		},
	})
}

type processesKey struct{}

// processes has the processes that a script has started, by their names.
type processes struct{ running map[string]*process }

// process is one of them. A goroutine collects its output and ends with the process.
type process struct {
	cmd    *exec.Cmd
	stderr strings.Builder
	ended  chan struct{} // closed at the end of the output

	mu    sync.Mutex // guards the fields below
	lines []string
	more  chan struct{} // closed and replaced with each line
}

func processesOf(ts *testscript.TestScript) map[string]*process {
	return ts.Value(processesKey{}).(*processes).running
}

func cmdStart(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 3 {
		ts.Fatalf("usage: start NAME REGEXP ARGS...")
	}
	p := newProcess(ts, args[2:])
	p.cmd.Stderr = &p.stderr
	stdout, err := p.cmd.StdoutPipe()
	ts.Check(err)
	ts.Check(p.cmd.Start())
	p.collect(ts, args[0], stdout)
	for _, node := range p.await(ts, args[1]) {
		ts.Setenv(node.id, node.addr)
	}
}

// newProcess returns a process for dynamo ARGS that has not started.
func newProcess(ts *testscript.TestScript, args []string) *process {
	self, err := os.Executable()
	ts.Check(err)
	cmd := exec.CommandContext(context.Background(), self, args...)
	cmd.Args[0] = "dynamo"
	cmd.Dir = ts.MkAbs(".")
	cmd.Env = []string{"HOME=" + ts.Getenv("HOME"), "PATH=" + ts.Getenv("PATH"), "GORACE=" + gorace}
	return &process{cmd: cmd, ended: make(chan struct{}), more: make(chan struct{})}
}

// collect adds a process to the script and starts a goroutine that collects the lines of
// its output.
func (p *process) collect(ts *testscript.TestScript, name string, output io.Reader) {
	processesOf(ts)[name] = p
	ts.Defer(func() { _ = p.end(os.Kill) })
	go func() {
		defer close(p.ended)
		for s := bufio.NewScanner(output); s.Scan(); {
			p.mu.Lock()
			p.lines = append(p.lines, s.Text())
			close(p.more)
			p.more = make(chan struct{})
			p.mu.Unlock()
		}
	}()
}

// nodeAddr is the address of a node in the output of a process.
type nodeAddr struct{ id, addr string }

// await waits until the output matches. It returns the nodes in the lines up to the match,
// because further lines may or may not exist.
func (p *process) await(ts *testscript.TestScript, pattern string) []nodeAddr {
	re, err := regexp.Compile("(?m)" + pattern)
	ts.Check(err)
	timeout := time.After(patience)
	var nodes []nodeAddr
	text := ""
	for seen := 0; ; {
		p.mu.Lock()
		lines, more := p.lines[seen:], p.more
		p.mu.Unlock()
		for _, line := range lines {
			if m := listensLine().FindStringSubmatch(line); m != nil {
				nodes = append(nodes, nodeAddr{m[1], m[2]})
			}
			text += line + "\n"
			if re.MatchString(text) {
				return nodes
			}
		}
		seen += len(lines)
		select {
		case <-more:
		case <-p.ended:
			if seen < len(p.lines) { // the last lines have arrived together with the end
				continue
			}
			err := p.cmd.Wait()
			ts.Fatalf("the process ended (%v) before it printed %q:\n%s\n%s", err, pattern, text, p.stderr.String())
		case <-timeout:
			ts.Fatalf("the process has not printed %q:\n%s", pattern, text)
		}
	}
}

func listensLine() *regexp.Regexp { return regexp.MustCompile(`(n\d+) +(?:listens on |http://)(\S+)$`) }

// end sends a signal and waits for the end of the process.
func (p *process) end(signal os.Signal) error {
	if err := p.cmd.Process.Signal(signal); err != nil {
		return err
	}
	select {
	case <-p.ended:
	case <-time.After(patience):
		return errors.Join(errors.New("the process does not end"), p.cmd.Process.Kill())
	}
	return p.cmd.Wait()
}

func take(ts *testscript.TestScript, neg bool, args []string) *process {
	if neg || len(args) != 1 || processesOf(ts)[args[0]] == nil {
		ts.Fatalf("usage: interrupt|crash NAME, with the name of a running process")
	}
	p := processesOf(ts)[args[0]]
	delete(processesOf(ts), args[0])
	return p
}

func cmdInterrupt(ts *testscript.TestScript, neg bool, args []string) {
	p := take(ts, neg, args)
	if err := p.end(os.Interrupt); err != nil {
		ts.Fatalf("%s ended with %v:\n%s", args[0], err, p.stderr.String())
	}
	if out := p.stderr.String(); strings.Contains(out, "DATA RACE") {
		ts.Fatalf("%s", out)
	}
}

func cmdCrash(ts *testscript.TestScript, neg bool, args []string) {
	_ = take(ts, neg, args).end(os.Kill) // the signal causes an error
}

func cmdEnds(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 2 {
		ts.Fatalf("usage: ends NAME CODE")
	}
	p := take(ts, neg, args[:1])
	select {
	case <-p.ended:
	case <-time.After(patience):
		ts.Fatalf("%s does not end", args[0])
	}
	_ = p.cmd.Wait() // ProcessState has the result
	_, _ = io.WriteString(ts.Stdout(), strings.Join(p.lines, "\n"))
	_, _ = io.WriteString(ts.Stderr(), p.stderr.String())
	if got := strconv.Itoa(p.cmd.ProcessState.ExitCode()); got != args[1] {
		ts.Fatalf("exit code %s, want %s", got, args[1])
	}
}

func cmdExits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE ARGS...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	err = ts.Exec("dynamo", args[1:]...)
	got := 0
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit):
		got = exit.ExitCode()
	case err != nil:
		ts.Fatalf("%v", err)
	}
	if got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}

func cmdEventually(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: eventually REGEXP ARGS...")
	}
	re, err := regexp.Compile(args[0])
	ts.Check(err)
	ts.Check(eventually.Within(context.Background(), patience, 50*time.Millisecond, func() error {
		err := ts.Exec("dynamo", args[1:]...)
		if re.MatchString(ts.ReadFile("stdout")) || re.MatchString(ts.ReadFile("stderr")) {
			return nil
		}
		return errors.Join(fmt.Errorf("dynamo %s has not printed %q", strings.Join(args[1:], " "), args[0]), err)
	}))
}

// cmdField returns a command that sets a variable to a field of the JSON in the last standard output.
func cmdField(name string) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, neg bool, args []string) {
		if neg || len(args) != 1 {
			ts.Fatalf("usage: %s VAR", name)
		}
		m := regexp.MustCompile(`"` + name + `":"([^"]+)"`).FindStringSubmatch(ts.ReadFile("stdout"))
		if m == nil {
			ts.Fatalf("there is no %s on standard output", name)
		}
		ts.Setenv(args[0], m[1])
	}
}

func cmdJSON(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: json PATH REGEXP")
	}
	re, err := regexp.Compile(args[1])
	ts.Check(err)
	out := ts.ReadFile("stdout")
	var at any
	if err := json.Unmarshal([]byte(out), &at); err != nil {
		ts.Fatalf("standard output is not a JSON object: %v:\n%s", err, out)
	}
	for name := range strings.SplitSeq(args[0], "/") {
		object, _ := at.(map[string]any)
		value, ok := object[name]
		if !ok {
			ts.Fatalf("there is no %s (at %q) in:\n%s", args[0], name, out)
		}
		at = value
	}
	if text, err := json.Marshal(at); err != nil || !re.Match(text) {
		ts.Fatalf("%s is %s, not %q (%v)", args[0], text, args[1], err)
	}
}

func cmdListener(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: listener VAR")
	}
	srv := newStranger()
	ts.Defer(srv.Close)
	ts.Setenv(args[0], srv.Listener.Addr().String())
}

// cmdUnread runs dynamo ARGS. The other ends of its output pipes are closed.
func cmdUnread(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: unread NAME ARGS...")
	}
	p := newProcess(ts, args[1:])
	r, w, err := os.Pipe()
	ts.Check(err)
	ts.Check(r.Close())
	p.cmd.Stdout, p.cmd.Stderr = w, w
	alive, inherited, err := os.Pipe() // closes when the process ends
	ts.Check(err)
	p.cmd.ExtraFiles = []*os.File{inherited}
	ts.Check(p.cmd.Start())
	ts.Check(errors.Join(w.Close(), inherited.Close()))
	p.collect(ts, args[0], alive)
}

// removeLast removes the last file whose name matches a pattern: remove-last PATTERN.
func removeLast(ts *testscript.TestScript, _ bool, args []string) {
	paths, err := filepath.Glob(ts.MkAbs(args[0]))
	if len(paths) == 0 {
		ts.Fatalf("no file matches %s: %v", args[0], err)
	}
	ts.Check(os.Remove(paths[len(paths)-1]))
}

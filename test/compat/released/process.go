package released

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// patience is the time limit for waiting. It is much longer than any wait should take.
const patience = 5 * time.Minute

// Node is a running `dynamo serve`.
type Node struct {
	ID   string
	Addr string

	cmd    *exec.Cmd
	stderr bytes.Buffer // complete when exited is closed
	exited chan struct{}
}

// Serve starts a node and returns when it listens.
func Serve(program, id string, args ...string) (*Node, error) {
	n := &Node{ID: id, exited: make(chan struct{})}
	n.cmd = exec.Command(program, append([]string{"serve", "--id", id}, args...)...) //nolint:noctx // the caller ends it
	n.cmd.Stderr = &n.stderr
	stdout, err := n.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := n.cmd.Start(); err != nil {
		return nil, err
	}
	first := make(chan string, 1)
	go func() {
		defer close(n.exited)
		lines := bufio.NewReader(stdout)
		line, _ := lines.ReadString('\n') // a missing line is reported below
		first <- line
		_, _ = io.Copy(io.Discard, lines) // otherwise the pipe would fill up
		_ = n.cmd.Wait()
	}()
	line := <-first
	_, addr, ok := strings.Cut(strings.TrimSpace(line), "listens on ")
	if !ok {
		n.Kill()
		return nil, fmt.Errorf("node %s prints %q and %s", id, line, n.stderr.Bytes())
	}
	n.Addr = addr
	return n, nil
}

// Kill kills the process with SIGKILL.
func (n *Node) Kill() {
	_ = n.cmd.Process.Kill() // the process may have ended already
	<-n.exited
}

// Stop ends the process with a clean shutdown.
func (n *Node) Stop() error {
	if err := n.cmd.Process.Signal(os.Interrupt); err != nil {
		return err
	}
	<-n.exited
	if code := n.cmd.ProcessState.ExitCode(); code != 0 {
		return fmt.Errorf("node %s ended with code %d: %s", n.ID, code, n.stderr.Bytes())
	}
	return nil
}

// Response is the response to an HTTP request.
type Response struct {
	Code   int
	Header http.Header
	Body   []byte
}

// Request sends an HTTP request to a node.
func Request(ctx context.Context, addr, method, path string, body []byte, header map[string]string) (a Response, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+addr+path, bytes.NewReader(body))
	if err != nil {
		return a, err
	}
	for name, value := range header {
		req.Header.Set(name, value)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return a, err
	}
	defer func() { _ = res.Body.Close() }()
	a.Code, a.Header = res.StatusCode, res.Header
	a.Body, err = io.ReadAll(res.Body)
	return a, err
}

// Status has the fields of /v1/status that the tests use.
type Status struct {
	Serving         bool `json:"serving"`
	UnderReplicated bool `json:"under_replicated"`
	Leftovers       int  `json:"leftovers"`
	Members         []struct {
		ID     string `json:"id"`
		Status string `json:"status"`
	} `json:"members"`
	Layout struct {
		Phase string `json:"phase"`
	} `json:"layout"`
	AntiEntropy struct {
		Since *time.Time `json:"since"`
	} `json:"anti_entropy"`
	Hints struct {
		Pending []struct {
			Target string `json:"target"`
			Keys   int    `json:"keys"`
		} `json:"pending"`
	} `json:"hints"`
}

// StatusOf returns a node's status.
func StatusOf(ctx context.Context, addr string) (s Status, err error) {
	a, err := Request(ctx, addr, http.MethodGet, "/v1/status", nil, nil)
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal(a.Body, &s)
}

// Alive returns the number of members that the node considers alive.
func (s Status) Alive() (n int) {
	for _, m := range s.Members {
		if m.Status == "alive" {
			n++
		}
	}
	return n
}

// Stable reports whether the node sees that many members, all alive, with a stable layout and no
// hints.
func (s Status) Stable(nodes int) bool {
	return s.Serving && s.Alive() == nodes && len(s.Members) == nodes && !s.UnderReplicated &&
		s.Layout.Phase == "stable" && s.Leftovers == 0 && len(s.Hints.Pending) == 0
}

// Await polls until ok returns true.
func Await(ctx context.Context, what string, ok func() bool) error {
	err := eventually.Within(ctx, patience, eventually.Pause, func() error {
		if ok() {
			return nil
		}
		return errors.New("it is not so yet")
	})
	if err != nil {
		err = fmt.Errorf("still waiting for %s: %w", what, err)
	}
	return err
}

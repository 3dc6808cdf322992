//go:build clients

package clients

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
)

// fate is what a gate does with writes.
type fate int

const (
	answered   fate = iota // the node gets them, and its answers pass
	unanswered             // the node executes them alone, as if its network had failed just then, and the client gets no answer
	delayed                // the node gets them in release, and the client gets no answer
)

// deleteCase has a client write a key and delete it, while the first node is cut off from the others.
type deleteCase struct {
	fate  fate
	lines []string
	key   string // follows /v1/ttl/ in a URL
}

// A write of the Python or TypeScript client does not come back after that client's delete.
func TestDeletedStaysDeleted(t *testing.T) {
	t.Parallel()
	failing := []string{"connect 1", "sibling @ x => Unavailable unknown", "soon delete @"}
	for name, test := range map[string]deleteCase{
		"put":       {answered, []string{"sibling @ x", "delete @"}, "@?"},
		"overwrite": {unanswered, []string{"put @ x", "delete @"}, "@?"},
		"set":       {unanswered, []string{"sadd @ x", "delete @"}, "@?"},
		"row":       {unanswered, []string{"rput @ row x", "rdelete @ row"}, "@?row=row&"},
		"batch":     {unanswered, []string{"fill @ 2 1 => 2"}, "@1?"},
		"failed":    {unanswered, failing, "@?"},
		"late":      {delayed, failing, "@?"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test.run(t)
		})
	}
}

func (test deleteCase) run(t *testing.T) {
	c := startCluster(t, false)
	first := c.Addrs[0]
	g := startGate(t, first, test.fate)
	c.Addrs = append([]string{g.addr}, c.Addrs[1:]...)
	var drivers []driver
	isGo := func(name string) bool { return name == "go" } // it does not use HTTP
	for _, name := range slices.DeleteFunc(strings.Split(*clients, ","), isGo) {
		drivers = append(drivers, startDriver(t, c, name))
	}
	// expect reads a key from a number of replicas, through the first node.
	expect := func(key string, replicas int, want string) error {
		return each(drivers, func(d driver) error {
			target := fmt.Sprintf("http://%s/v1/ttl/%sr=%d", first, strings.ReplaceAll(key, "@", d.name), replicas)
			answer, err := visit(t.Context(), c.web.Client(), target)
			if !strings.HasPrefix(answer, want) {
				return errors.Join(err, fmt.Errorf("%s: got %q, want %q", target, answer, want))
			}
			return nil
		})
	}
	const found, missing = "{", "status 404"

	runLines(t, c, drivers, append([]string{"connect", "! cut"}, test.lines...))
	if test.fate != delayed {
		must(t, soon(t.Context(), func() error { return expect(test.key, 1, found) }))
	}
	c.network.Heal()
	must(t, soon(t.Context(), func() error { return expect("other?", 3, missing) }))
	g.release()
	must(t, expect(test.key, 3, missing))
}

// gate is a proxy between the clients and a node.
type gate struct {
	addr string
	node http.Handler
	fate fate

	mutex sync.Mutex // guards held
	held  []*http.Request
}

func startGate(t *testing.T, node string, f fate) *gate {
	t.Helper()
	g := &gate{node: httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node}), fate: f}
	server := httptest.NewServer(g)
	t.Cleanup(server.Close)
	g.addr = server.Listener.Addr().String()
	return g
}

func (g *gate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if g.fate == answered || r.Method == http.MethodGet || r.Method == http.MethodOptions {
		g.node.ServeHTTP(w, r)
		return
	}
	body, _ := io.ReadAll(r.Body) // the node refuses a part, which fails the test
	write := r.Clone(context.WithoutCancel(r.Context()))
	write.Body = io.NopCloser(bytes.NewReader(body))
	if g.fate == delayed {
		g.mutex.Lock()
		g.held = append(g.held, write)
		g.mutex.Unlock()
	} else {
		write.URL.RawQuery += "&r=1&w=1"
		g.node.ServeHTTP(httptest.NewRecorder(), write)
	}
	<-r.Context().Done()
}

// release passes the delayed writes on, and waits for the node's answers.
func (g *gate) release() {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	for _, write := range g.held {
		g.node.ServeHTTP(httptest.NewRecorder(), write)
	}
}

//go:build long || race || simbugs

package library

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// output collects a log, which several goroutines write.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(b)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// monitored returns c with a free port for monitoring, and the log that will name it.
func monitored(c *dynamo.Config) (*dynamo.Config, *output) {
	log := new(output)
	c.MonitorAddr, c.Logger = "127.0.0.1:0", slog.New(slog.NewTextHandler(log, nil))
	return c, log
}

// monitorAddr returns the address for monitoring in a node's log.
func monitorAddr(t *testing.T, log *output) string {
	t.Helper()
	found := regexp.MustCompile(`msg="probes and scrapers are served" .*addr=(\S+)`).FindAllStringSubmatch(log.String(), -1)
	if len(found) != 1 {
		t.Fatalf("the log names %d addresses for monitoring: %s", len(found), log)
	}
	return found[0][1]
}

// probe sends a request over a new connection, and returns the answer.
func probe(t *testing.T, c *http.Client, method, url string) (status int, body string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	r.Close = true
	resp, err := c.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	content, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(content)
}

// The address for monitoring needs no TLS when the others do, and serves nothing else.
func TestMonitor(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		cfg, log := monitored(testnode.Config(1))
		cfg.TLS = tlstest.Config(t)
		n := testnode.Start(t, "n1", cfg)
		testnode.AwaitReady(t, n)
		plain, secure := "http://"+monitorAddr(t, log), "https://"+n.Addr()
		for _, c := range []struct {
			method, url string
			status      int
			body        string
		}{
			{http.MethodGet, plain + "/live", http.StatusOK, `{"status":"working","node":"n1"}`},
			{http.MethodGet, secure + "/live", http.StatusOK, `{"status":"working","node":"n1"}`},
			{http.MethodGet, plain + "/health", http.StatusOK, `{"status":"serving","node":"n1"}`},
			{http.MethodGet, plain + "/health?peers=1", http.StatusServiceUnavailable, `"reachable":0`},
			{http.MethodGet, plain + "/metrics", http.StatusOK, "\ndynamo_serving 1\n"},
			{http.MethodHead, plain + "/live", http.StatusOK, ""},
			{http.MethodPost, plain + "/live", http.StatusMethodNotAllowed, "use GET, HEAD"},
			{http.MethodPost, plain + "/health", http.StatusMethodNotAllowed, "use GET, HEAD"},
			{http.MethodGet, plain + "/", http.StatusNotFound, "this address has only /health, /live, /metrics"},
			{http.MethodGet, plain + "/v1/status", http.StatusNotFound, `"code":"no_such_path"`},
			{http.MethodPut, plain + "/v1/kv/k", http.StatusNotFound, `"code":"no_such_path"`},
			{http.MethodGet, plain + "/rpc/hello", 0, ""},
		} {
			if c.status == 0 { // the connection of another node
				if got, err := fetch(t, httpsClient(t, nil), c.url); err == nil {
					t.Errorf("%s: %s", c.url, got)
				}
				continue
			}
			status, body := probe(t, httpsClient(t, cfg.TLS.Clone()), c.method, c.url)
			if status != c.status || !strings.Contains(body, c.body) {
				t.Errorf("%s %s: %d %s", c.method, c.url, status, body)
			}
			if strings.HasPrefix(body, "{") && !json.Valid([]byte(body)) {
				t.Errorf("%s %s: %q is not JSON", c.method, c.url, body)
			}
		}
	})
}

// Without metrics there is no such path.
func TestMonitorWithoutMetrics(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		cfg, log := monitored(testnode.Config(1))
		cfg.Metrics.Enabled = false
		testnode.Start(t, "n1", cfg)
		if status, body := probe(t, checkedHTTP(t), http.MethodGet, "http://"+monitorAddr(t, log)+"/metrics"); status != http.StatusNotFound {
			t.Errorf("/metrics: %d %s", status, body)
		}
	})
}

// A node that waits for its cluster works, and does not serve.
func TestMonitorOfAWaitingNode(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		silent := testnode.Listen(t)
		cfg, log := monitored(testnode.Config(1))
		cfg.Seeds = []string{silent.Addr().String()}
		testnode.Start(t, "n1", cfg)
		at := "http://" + monitorAddr(t, log)
		if status, body := probe(t, checkedHTTP(t), http.MethodGet, at+"/live"); status != http.StatusOK {
			t.Errorf("/live: %d %s", status, body)
		}
		status, body := probe(t, checkedHTTP(t), http.MethodGet, at+"/health")
		if status != http.StatusServiceUnavailable || !strings.Contains(body, `"status":"waiting","node":"n1","waits_for":"`) {
			t.Errorf("/health: %d %s", status, body)
		}
	})
}

// A busy port is an error, and leaves nothing running.
func TestMonitorOnABusyPort(t *testing.T) {
	t.Parallel()
	testnode.UseSockets(t, "it tests listening ports")
	cfg, log := monitored(testnode.Config(1))
	first := testnode.Start(t, "n1", cfg)
	busy := monitorAddr(t, log)
	third := testnode.Start(t, "n3", testnode.Config(1)) // while busy is in use, so that it gets another port
	other := testnode.Config(1)
	other.MonitorAddr = busy
	second, err := testnode.New(t, "n2", testnode.AnyPort, other)
	if err != nil {
		t.Fatal(err)
	}
	if err := second.Start(); err == nil || !strings.Contains(err.Error(), busy+" is in use; stop the program") {
		t.Errorf("a second node on the port: %v", err)
	}
	stop(t, first)
	if err := second.Start(); err != nil {
		t.Errorf("the port is free, and the second node does not start: %v", err)
	}
	stop(t, second)
	// A node that fails to start must free the port.
	fourth, err := testnode.New(t, "n4", third.Addr(), other)
	if err != nil {
		t.Fatal(err)
	}
	if fourth.Start() == nil {
		t.Error("two nodes listen on one port")
	}
	l, err := net.Listen("tcp", busy) //nolint:noctx // it does not block
	if err != nil {
		t.Fatalf("a node that did not start keeps its port for monitoring: %v", err)
	}
	_ = l.Close()
}

// If a node restarts itself, its address for monitoring stays, and /live answers all the time.
func TestMonitorSurvivesARestart(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		cfg, log := monitored(testnode.Config(1))
		n := testnode.Start(t, "n1", cfg)
		testnode.AwaitReady(t, n)
		at, before := "http://"+monitorAddr(t, log), testaccess.Service(n).Parts()
		before.Fail(core.ErrReverted)
		for testaccess.Service(n).Parts() == before {
			if status, body := probe(t, checkedHTTP(t), http.MethodGet, at+"/live"); status != http.StatusOK {
				t.Fatalf("/live: %d %s", status, body)
			}
		}
		testnode.AwaitReady(t, n)
		if status, body := probe(t, checkedHTTP(t), http.MethodGet, at+"/health"); status != http.StatusOK {
			t.Errorf("/health after the restart: %d %s", status, body)
		}
	})
}

// While a node stops, its address for monitoring says so.
func TestVirtualMonitorOfAStoppingNode(t *testing.T) {
	single := func(c *dynamo.Config) { c.N, c.R, c.W, c.MonitorAddr, c.StopDelay = 1, 1, 1, "n1:9090", 10*time.Second }
	inLab(t, 1, 1, single, func(t *testing.T, l *lab) {
		client := l.browse("n1:7171")
		if code, _ := client.ask(http.MethodGet, "/v1/status"); code != http.StatusOK {
			t.Errorf("a client is answered with %d", code)
		}
		h := l.hosts[0]
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			l.stop(h.node, h.slow)
		}()
		l.pass(5 * time.Second)
		for path, want := range map[string]int{"/live": http.StatusOK, "/health": http.StatusServiceUnavailable, "/metrics": http.StatusOK} {
			b := l.browse("n1:9090")
			if code, _ := b.ask(http.MethodGet, path); code != want {
				t.Errorf("%s of a stopping node is answered with %d", path, code)
			}
			_ = b.conn.Close()
		}
		<-stopped
		h.node = nil
		_ = client.conn.Close()
		if conn, err := l.net.Dialer("client")(t.Context(), "n1:9090"); err == nil {
			t.Error("the address for monitoring is open after the stop")
			_ = conn.Close()
		}
	})
}

// A client that keeps many connections open does not keep out a probe.
func TestVirtualMonitorConnections(t *testing.T) {
	single := func(c *dynamo.Config) { c.N, c.R, c.W, c.MonitorAddr = 1, 1, 1, "n1:9090" }
	inLab(t, 1, 1, single, func(t *testing.T, l *lab) {
		for i := range 100 {
			b := l.browse("n1:9090")
			defer func() { _ = b.conn.Close() }()
			if code, _ := b.ask(http.MethodGet, "/live"); code != http.StatusOK {
				t.Errorf("probe %d is answered with %d", i+1, code)
			}
		}
	})
}

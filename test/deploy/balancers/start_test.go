package balancers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/test/internal/debian"
)

const (
	files   = "../../../deploy/"
	program = "../../../bin/dynamo"
	// patience limits each request. It is far longer than needed.
	patience = 2 * time.Minute
)

// balancer is a running load balancer. It listens on Unix sockets, so that the tests need no fixed ports.
type balancer struct {
	folder  string
	client  *http.Client
	process *procs.Process
}

// starter starts a load balancer in front of three addresses.
type starter func(t *testing.T, addrs []string) *balancer

// forEach runs a test with each load balancer.
func forEach(t *testing.T, test func(*testing.T, starter)) {
	t.Parallel()
	for name, start := range map[string]starter{"nginx": startNginx, "haproxy": startHAProxy} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start)
		})
	}
}

func startNginx(t *testing.T, addrs []string) *balancer {
	t.Helper()
	return startNginxWith(t, addrs, "master_process off;")
}

// startNginxWith starts nginx with a directive for its processes.
func startNginxWith(t *testing.T, addrs []string, processes string) *balancer {
	t.Helper()
	b := newBalancer(t)
	temporary := ""
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		temporary += fmt.Sprintf("%s_temp_path %s;\n", kind, b.path(kind))
	}
	config := debian.Configure(t, files+"nginx/nginx.conf",
		"user www-data;", "daemon off; "+processes, "worker_processes auto", "worker_processes 1", "shutdown_timeout 2m", "shutdown_timeout 1s",
		"worker_rlimit_nofile 131072;", "", "waiters 30000", "waiters 5",
		"/run/nginx.pid", b.path("pid"),
		"include /etc/nginx/modules-enabled/*.conf", "load_module "+unpacked(t, "usr/lib/nginx/modules/ngx_stream_module.so"),
		"access_log off;", temporary+"access_log off;",
		"listen 8080", "listen unix:"+b.path("http"),
		"listen 6379", "listen unix:"+b.path("tcp"),
		"10.0.0.1:7171", addrs[0], "10.0.0.2:7171", addrs[1], "10.0.0.3:7171", addrs[2])
	b.run(t, "nginx", "-e", "stderr", "-c", config)
	return b
}

// startHAProxy takes a fourth address as that of a node in another datacentre.
func startHAProxy(t *testing.T, addrs []string) *balancer {
	t.Helper()
	return startHAProxyFor(t, addrs, 5)
}

// startHAProxyFor starts HAProxy with a limit of watchers.
func startHAProxyFor(t *testing.T, addrs []string, watchers int) *balancer {
	t.Helper()
	b := newBalancer(t)
	failover := "#>"
	if len(addrs) > 3 {
		failover = ""
	}
	config := debian.Configure(t, files+"haproxy/haproxy.cfg",
		"user haproxy", "", "group haproxy", "", "/dev/log", "stderr", "maxconn 70000", fmt.Sprint("maxconn ", watchers+100), "gt 60000", fmt.Sprint("gt ", watchers),
		"hard-stop-after 2m", "hard-stop-after 1s", "#>", failover, "10.1.0.4:7171", addrs[len(addrs)-1],
		" port 9090", "", // the main address has /health too
		"bind :8080", "bind "+b.path("http"),
		"bind :6379", "bind "+b.path("tcp"),
		"10.0.0.1:7171", addrs[0], "10.0.0.2:7171", addrs[1], "10.0.0.3:7171", addrs[2])
	b.run(t, "haproxy", "-dW", "-f", config) // -dW refuses a file with warnings
	return b
}

// unpacked returns the path of a file of the packages.
func unpacked(t *testing.T, name string) string {
	t.Helper()
	folder := os.Getenv("BALANCERS")
	if folder == "" {
		t.Fatal("BALANCERS must name the folder that ./unpack prints; 'make balancers-check' sets it")
	}
	return filepath.Join(folder, name)
}

func newBalancer(t *testing.T) *balancer {
	t.Helper()
	b := &balancer{folder: t.TempDir()}
	b.client = &http.Client{Timeout: patience, Transport: &http.Transport{
		DisableKeepAlives: true, // so that the client itself repeats nothing
		DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return b.dial(ctx, "http") },
	}}
	return b
}

func (b *balancer) path(name string) string { return filepath.Join(b.folder, name) }

// dial connects to the socket "http" or "tcp".
func (b *balancer) dial(ctx context.Context, socket string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "unix", b.path(socket))
}

// run starts a program of the packages, and waits until it listens.
func (b *balancer) run(t *testing.T, name string, args ...string) {
	t.Helper()
	p, err := procs.Start(name, debian.Command(t.Context(), unpacked(t, "."), "usr/sbin/"+name, args...), nil)
	if err != nil {
		t.Fatal(err)
	}
	b.process = p
	t.Cleanup(func() {
		p.Close()
		t.Logf("the log of %s:\n%s", name, p.Stderr())
	})
	eventually.Succeeds(t, name+" to listen", func() error {
		if err := p.Err(); err != nil {
			t.Fatal(err)
		}
		for _, socket := range []string{"http", "tcp"} {
			conn, err := b.dial(t.Context(), socket)
			if err != nil {
				return err
			}
			_ = conn.Close() // nothing was written
		}
		return nil
	})
}

// do sends a request over HTTP, and returns the status and the body of its answer.
func (b *balancer) do(ctx context.Context, method, path, body string) (status int, answer string, err error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://localhost"+path, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	a, err := b.client.Do(r)
	if err != nil {
		return 0, "", err
	}
	text, err := io.ReadAll(a.Body)
	return a.StatusCode, string(text), errors.Join(err, a.Body.Close())
}

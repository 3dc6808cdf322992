//go:build long

package cluster

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// textConn is a connection for Redis commands or HTTP requests.
type textConn struct {
	net.Conn
	t       *testing.T
	replies *bufio.Reader
}

func newTextConn(t *testing.T, conn net.Conn, err error) *textConn {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &textConn{conn, t, bufio.NewReader(conn)}
}

func dialText(t *testing.T, addr string) *textConn {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
	return newTextConn(t, conn, err)
}

func (c *textConn) send(text string) {
	c.t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		c.t.Fatal(err)
	}
}

// wantLines checks how the next lines begin.
func (c *textConn) wantLines(starts ...string) {
	c.t.Helper()
	for _, want := range starts {
		if got, err := c.replies.ReadString('\n'); !strings.HasPrefix(got, want) {
			c.t.Errorf("the reply is %q, %v; want %q", got, err, want)
		}
	}
}

// wantResponse checks the status of the next HTTP response, and a part of its body.
func (c *textConn) wantResponse(status int, part string) {
	c.t.Helper()
	r, err := http.ReadResponse(c.replies, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = r.Body.Close() }()
	if body, _ := io.ReadAll(r.Body); r.StatusCode != status || !strings.Contains(string(body), part) {
		c.t.Errorf("the response is %d %s; want %d with %q", r.StatusCode, body, status, part)
	}
}

func httpPut(key string) string {
	return fmt.Sprintf("PUT /v1/kv/%s?overwrite HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nv", key)
}

// TestWritesAroundAStandstill checks that a write that has waited gets an error that can be retried, and that the retry is executed.
func TestWritesAroundAStandstill(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1, "--engine", "memory", "--n", "1", "--r", "1", "--w", "1")
	p := nodes[0]
	until(t, "database 0 to be ready", func() error {
		replies := sendAndClose(t, p.Addr, sendingText("SET ready v\r\n"))()
		return unless(replies == "+OK\r\n", "the reply is %q", replies)
	})
	guarded, ordinary, overHTTP := dialText(t, p.Addr), dialText(t, p.Addr), dialText(t, p.Addr)
	ordinary.send("SELECT 100\r\n")
	ordinary.wantLines("+OK")
	conn, err := grpc.NewClient(p.Addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	kv, put := dynamov1.NewKVClient(conn), &dynamov1.PutRequest{Key: []byte("grpc"), Value: []byte("v")}
	if _, err := kv.Put(t.Context(), put); err != nil {
		t.Fatal(err)
	}

	suspendAll(t, nodes)
	awaitStopped(t, p)
	guarded.send("INCR n\r\n")
	ordinary.send("SET k old\r\n")
	overHTTP.send(httpPut("http"))
	time.Sleep(core.MinStandstill) // real time: the length of the standstill
	resumeAll(t, nodes)

	guarded.wantLines("-LOADING the node has stalled")
	ordinary.wantLines("-TRYAGAIN the node has stalled")
	overHTTP.wantResponse(http.StatusServiceUnavailable, "the node has stalled")

	guarded.send("INCR n\r\nMSET a 1 b 2\r\nMULTI\r\nINCR a\r\nINCR b\r\nEXEC\r\n")
	guarded.wantLines(":1", "+OK", "+OK", "+QUEUED", "+QUEUED", "*2", ":2", ":3")
	ordinary.send("MULTI\r\nSET k new\r\nEXEC\r\nSET k new\r\nINCR n\r\n")
	ordinary.wantLines("+OK", "+QUEUED", "*1", "+OK", "+OK", ":1")
	overHTTP.send(httpPut("http"))
	overHTTP.wantResponse(http.StatusNoContent, "")
	if _, err := kv.Get(t.Context(), &dynamov1.GetRequest{Key: put.Key}); err != nil {
		t.Error(err)
	}
	if _, err := kv.Put(t.Context(), put); err != nil {
		t.Errorf("a gRPC call after the standstill fails: %v", err)
	}
}

// TestWritesOfEndedTLSSessions pauses a node while clients end their TLS sessions, and keep their sockets open.
func TestWritesOfEndedTLSSessions(t *testing.T) {
	t.Parallel()
	a := tlstest.NewAuthority(t)
	args := flags(a.Node("n1"), "--engine", "memory", "--n", "1", "--r", "1", "--w", "1")
	p := serve(t, "n1", "127.0.0.1:0", t.TempDir(), args...)
	p.http = eitherClient(t, a)
	nodes := []*process{p}
	awaitSettled(nodes)
	alice := tlstest.Open(t, a.Client("alice"))
	dial := func() *textConn {
		conn, err := alice.Dial(t.Context(), p.Addr)
		return newTextConn(t, conn, err)
	}
	guarded, ordinary, overHTTP, frames, patient := dial(), dial(), dial(), dial(), dial()
	until(t, "database 0 to be ready", func() error {
		guarded.send("SET ready v\r\n")
		reply, _ := guarded.replies.ReadString('\n')
		return unless(reply == "+OK\r\n", "the reply is %q", reply)
	})

	suspendAll(t, nodes)
	awaitStopped(t, p)
	guarded.send("SET k v\r\n")
	guarded.send("GET k\r\n")
	ordinary.send("SELECT 100\r\nSET redis v\r\n")
	overHTTP.send(httpPut("http"))
	if err := sendFramedPut(frames); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*textConn{guarded, ordinary, overHTTP, frames} {
		if err := c.Conn.(*tls.Conn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(2 * core.MinPause) // real time: the length of the pause
	resumeAll(t, nodes)

	guarded.wantLines("-LOADING", "$-1")
	for _, c := range []*textConn{ordinary, overHTTP, frames} {
		_, _ = io.ReadAll(c) // until the node has handled the request
	}
	patient.send("SELECT 100\r\nEXISTS redis http frames\r\n")
	patient.wantLines("+OK", ":0")
}

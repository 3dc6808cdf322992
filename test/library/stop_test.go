//go:build long || race || simbugs

package library

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/dynamo-kv/dynamo"
	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/host/settings"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/host/wholenode"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// When a node stops, running requests of the embedding program can still end, like those of clients.
func TestVirtualStopWaits(t *testing.T) {
	single := func(c *dynamo.Config) { c.N, c.R, c.W = 1, 1, 1 }
	inLab(t, 1, 1, single, func(t *testing.T, l *lab) {
		n := l.hosts[0].node
		written := make(chan error, 1)
		go func() {
			_, err := n.Put(t.Context(), "k", []byte("v"), nil)
			written <- err
		}()
		l.pass(syncTime / 5) // the disk now syncs the write
		began := time.Now()
		l.hosts[0].node = nil
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
		if err := <-written; err != nil {
			t.Errorf("the put ends with %v", err)
		}
		if took := time.Since(began); took >= wholenode.StopGrace {
			t.Errorf("the stop takes %v, although there are no more requests", took)
		}
	})
}

// browser is an HTTP client with one persistent connection to a node.
type browser struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func (l *lab) browse(addr string) *browser {
	l.t.Helper()
	conn, err := l.net.Dialer("client")(l.t.Context(), addr)
	if err != nil {
		l.t.Fatal(err)
	}
	return &browser{t: l.t, conn: conn, in: bufio.NewReader(conn)}
}

// ask sends a request without a body. It returns the status of the response, or 0 if there is none,
// and whether the connection ends with it.
func (b *browser) ask(method, path string) (status int, closes bool) {
	_, err := io.WriteString(b.conn, method+" "+path+" HTTP/1.1\r\nHost: n\r\nContent-Length: 0\r\n\r\n")
	if err != nil {
		return 0, true
	}
	resp, err := http.ReadResponse(b.in, nil)
	if err != nil {
		return 0, true
	}
	_, err = io.Copy(io.Discard, resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		b.t.Error(err)
	}
	return resp.StatusCode, resp.Close
}

// A stopping node tells its clients that the connection ends, over HTTP and gRPC, and no request is
// lost.
func TestVirtualStopIsAnnounced(t *testing.T) {
	long.Only(t)
	inLab(t, 3, 7, nil, func(t *testing.T, l *lab) {
		h := l.hosts[0]
		var clients sync.WaitGroup
		for range 5 {
			b := l.browse("n1:7171")
			clients.Go(func() {
				for closes := false; !closes; {
					var code int
					if code, closes = b.ask(http.MethodPut, "/v1/kv/k?overwrite"); code != http.StatusNoContent {
						t.Errorf("a put is answered with %d, closing: %v", code, closes)
					}
				}
				_ = b.conn.Close()
			})
		}
		conn, err := grpc.NewClient("passthrough:///n1:7171", grpc.WithContextDialer(l.net.Dialer("client")),
			grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		began, calls := time.Now(), dynamov1.NewKVClient(conn)
		clients.Go(func() {
			var err error
			for err == nil {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				_, err = calls.Get(ctx, &dynamov1.GetRequest{Key: []byte("other")})
				cancel()
			}
			if took := time.Since(began); status.Code(err) != codes.Unavailable || took < time.Second+settings.DefaultStopDelay {
				t.Errorf("after %v calls end with %v", took, err)
			}
			_ = conn.Close()
		})
		l.pass(time.Second)
		clients.Go(func() {
			l.pass(settings.DefaultStopDelay / 2)
			for _, want := range []struct {
				path string
				code int
			}{{"/health", http.StatusServiceUnavailable}, {"/v1/kv/k", http.StatusOK}} {
				b := l.browse("n1:7171")
				if code, closes := b.ask(http.MethodGet, want.path); code != want.code || !closes {
					t.Errorf("%s is answered with %d, closing: %v", want.path, code, closes)
				}
				_ = b.conn.Close()
			}
		})
		stopped := time.Now()
		l.stop(h.node, h.slow)
		h.node = nil
		if took := time.Since(stopped); took < settings.DefaultStopDelay || took > settings.DefaultStopDelay+wholenode.LeaveTime {
			t.Errorf("the stop takes %v, although all clients have left", took)
		}
		clients.Wait()
	})
}

// A stopping node closes its port first, and then serves the connections that it has accepted. A proxy can repeat a
// request elsewhere after a refused connection, but not after a dropped one.
func TestVirtualStopClosesThePortFirst(t *testing.T) {
	for _, transport := range []string{dynamo.TransportTCP, dynamo.TransportGRPC, dynamo.TransportHTTP} {
		inLab(t, 3, 9, func(c *dynamo.Config) { c.Transport = transport }, func(t *testing.T, l *lab) {
			first, late := l.browse("n1:7171"), l.browse("n1:7171")
			if code, _ := first.ask(http.MethodPut, "/v1/kv/k?overwrite"); code != http.StatusNoContent {
				t.Errorf("%s: a put is answered with %d", transport, code)
			}
			_ = first.conn.Close()
			var client sync.WaitGroup
			client.Go(func() {
				l.pass(settings.DefaultStopDelay + wholenode.LeaveTime/2)
				if conn, err := l.net.Dialer("client")(t.Context(), "n1:7171"); err == nil {
					t.Errorf("%s: the port is open after the delay", transport)
					_ = conn.Close()
				}
				if code, closes := late.ask(http.MethodPut, "/v1/kv/k?overwrite"); code != http.StatusNoContent || !closes {
					t.Errorf("%s: the first request of an accepted connection is answered with %d, closing: %v", transport, code, closes)
				}
				_ = late.conn.Close()
			})
			h := l.hosts[0]
			l.stop(h.node, h.slow)
			h.node = nil
			client.Wait()
		})
	}
}

// Idle connections are closed for new ones, so a client that leaks connections does not block others.
func TestVirtualIdleConnections(t *testing.T) {
	few := func(c *dynamo.Config) { c.MaxConnections = 3 }
	inLab(t, 3, 8, few, func(t *testing.T, l *lab) {
		var all []*browser
		for range 10 {
			b := l.browse("n1:7171")
			if code, _ := b.ask(http.MethodPut, "/v1/kv/k?overwrite"); code != http.StatusNoContent {
				t.Errorf("a new client is answered with %d", code)
			}
			all = append(all, b)
		}
		if got := testaccess.Service(l.hosts[0].node).Parts().Mux.Connections(); got.Open != 3 || got.Limit != 3 || got.Closed != 7 {
			t.Errorf("connections %+v", got)
		}
		for i, b := range all {
			code, _ := b.ask(http.MethodGet, "/v1/kv/k")
			if kept := code == http.StatusOK; kept != (i >= 7) {
				t.Errorf("connection %d is answered with %d", i, code)
			}
			_ = b.conn.Close()
		}
	})
}

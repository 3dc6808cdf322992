//go:build long

package cluster

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
)

// sendAndClose sends data on a new connection, and closes the sending side as nc does. A node cannot tell that from a closed
// connection. The returned function reads all replies.
func sendAndClose(t *testing.T, addr string, send func(net.Conn) error) func() string {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	if err = send(conn); err == nil {
		err = conn.(*net.TCPConn).CloseWrite()
	}
	if err != nil {
		t.Fatal(err)
	}
	return func() string {
		defer func() { _ = conn.Close() }()
		replies, _ := io.ReadAll(conn) // the node may reset the connection
		return string(replies)
	}
}

// sendingText returns a function that sends a text.
func sendingText(text string) func(net.Conn) error {
	return func(conn net.Conn) error {
		_, err := io.WriteString(conn, text)
		return err
	}
}

func sendFramedPut(conn net.Conn) error {
	if _, err := io.WriteString(conn, frame.ClientPreface); err != nil {
		return err
	}
	put := &dynamov1.PutRequest{Key: []byte("frames"), Value: []byte("v")}
	m := &dynamov1.Requests{Requests: []*dynamov1.Request{{Op: &dynamov1.Request_Put{Put: put}}}}
	framed := frame.NewConn(conn, 1<<10)
	if _, err := m.MarshalToSizedBufferVT(framed.Alloc(m.SizeVT())); err != nil {
		return err
	}
	return framed.Send()
}

// awaitStopped waits until all threads of a suspended process have stopped. Until then, they still serve requests.
func awaitStopped(t *testing.T, p *process) {
	t.Helper()
	var info unix.Siginfo
	if err := unix.Waitid(unix.P_PID, p.Process().PID(), &info, unix.WSTOPPED|unix.WNOWAIT, nil); err != nil {
		t.Fatal(err)
	}
}

// TestAbandonedWritesAfterShortPause pauses a node for far less than core.MinStandstill, while clients of each interface give up.
func TestAbandonedWritesAfterShortPause(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1, "--engine", "memory", "--n", "1", "--r", "1", "--w", "1")
	p := nodes[0]
	until(t, "a node that has not paused to serve a half-closed connection", func() error {
		replies := sendAndClose(t, p.Addr, sendingText("*3\r\n$3\r\nSET\r\n$2\r\nnc\r\n$1\r\nv\r\nSELECT 100\r\nSET nc v\r\n"))()
		return unless(replies == "+OK\r\n+OK\r\n+OK\r\n", "the replies are %q", replies)
	})
	conn, err := grpc.NewClient(p.Addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	kv := dynamov1.NewKVClient(conn)
	if _, err := kv.Get(t.Context(), &dynamov1.GetRequest{Key: []byte("nc")}); err != nil {
		t.Fatal(err)
	}

	suspendAll(t, nodes)
	awaitStopped(t, p)
	redis := sendAndClose(t, p.Addr, sendingText("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\nGET k\r\nSELECT 100\r\nSET redis v\r\n"))
	overHTTP := sendAndClose(t, p.Addr, sendingText(fmt.Sprintf("PUT /v1/kv/http HTTP/1.1\r\nHost: %s\r\nContent-Length: 1\r\n\r\nv", p.Addr)))
	frames := sendAndClose(t, p.Addr, sendFramedPut)
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(core.MinPause, cancel)
	_, _ = kv.Put(ctx, &dynamov1.PutRequest{Key: []byte("grpc"), Value: []byte("v")}) // it is cancelled
	time.Sleep(core.MinPause)                                                         // real time: the length of the pause
	resumeAll(t, nodes)

	if replies := redis(); strings.Count(replies, "-") < 3 || !strings.Contains(replies, "$-1\r\n") {
		t.Errorf("the Redis replies are %q; want both writes refused, and the read answered", replies)
	}
	overHTTP()
	frames()
	until(t, "a write behind the cancelled one", func() error {
		_, err := kv.Put(t.Context(), &dynamov1.PutRequest{Key: []byte("later"), Value: []byte("v")})
		return err
	})
	for _, key := range []string{"redis", "http", "frames", "grpc"} {
		if code, _, _, err := p.get(key, ""); code != http.StatusNotFound {
			t.Errorf("the abandoned write of %s was executed: %d, %v", key, code, err)
		}
	}
}

// TestAbandonedWriteThatIsReadLate keeps a node from reaching a write until long after its pause, as a lack of CPU time would. The write
// is behind more replies than the node keeps in memory, and its client does not read them at first.
func TestAbandonedWriteThatIsReadLate(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1, "--engine", "memory", "--n", "1", "--r", "1", "--w", "1", "--request-memory-bytes", "16MiB")
	p := nodes[0]
	const size, reads = 1 << 16, 1500
	until(t, "a large value", func() error {
		set := fmt.Sprintf("*2\r\n$6\r\nSELECT\r\n$3\r\n100\r\n*3\r\n$3\r\nSET\r\n$5\r\nlarge\r\n$%d\r\n%s\r\n", size, strings.Repeat("v", size))
		replies := sendAndClose(t, p.Addr, sendingText(set))()
		return unless(replies == "+OK\r\n+OK\r\n", "the replies are %q", replies)
	})

	suspendAll(t, nodes)
	awaitStopped(t, p)
	pipeline := "*2\r\n$6\r\nSELECT\r\n$3\r\n100\r\n" + strings.Repeat("GET large\r\n", reads) + "SET late v\r\n"
	readReplies := sendAndClose(t, p.Addr, sendingText(pipeline))
	time.Sleep(2 * core.MinPause) // real time: the length of the pause
	resumeAll(t, nodes)
	time.Sleep(3 * clientop.BacklogTime) // real time: how late the node reads the write

	if replies := readReplies(); strings.HasSuffix(replies, "+OK\r\n") {
		t.Errorf("the last reply is OK; want the write refused")
	}
	if code, _, _, err := p.get("late", ""); code != http.StatusNotFound {
		t.Errorf("the abandoned write was executed: %d, %v", code, err)
	}
}

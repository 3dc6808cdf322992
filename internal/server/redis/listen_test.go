package redis_test

import (
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// output collects a log, which several goroutines write.
type output struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(b)
}

// startListening returns a node with an address of its own for clients of Redis, and this address.
func startListening(t *testing.T, change func(*dynamo.Config)) (*dynamo.Node, string) {
	t.Helper()
	var log output
	n := testnode.StartAlone(t, func(c *dynamo.Config) {
		c.RedisAddr, c.Logger = "127.0.0.1:0", slog.New(slog.NewTextHandler(&log, nil))
		if change != nil {
			change(c)
		}
	})
	return n, log.find(t, `msg="clients of Redis are served" .*addr=(\S+)`)
}

// On an address of their own, clients may also send lines of text.
func TestInlineCommands(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n, addr := startListening(t, nil)
		c := connect(t, addr)
		for _, s := range []step{
			{"PING\r\n", "+PONG"},
			{"\r\n\n  set k 'a b'\n", "+OK"},
			{"GET k\n", `"a b"`},
			{`SET k "\x41\n\"" ` + "\r\n", "+OK"},
			{"GET 'k'\r\n", `"A\n\""`},
			{encode("GET", "k"), `"A\n\""`},
			{"GET 'k\r\n", "-ERR Protocol error: unbalanced quotes in request"},
		} {
			c.send(s.command)
			if got := c.reply(); got != s.reply {
				t.Errorf("%q: got %s, want %s", s.command, got, s.reply)
			}
		}
		c.wantEnd()
		connect(t, n.Addr()).want(`"A\n\""`, "GET", "k")

		c = connect(t, addr)
		c.send(strings.Repeat("x", 1<<16) + "\n")
		if got := c.reply(); got != "-ERR Protocol error: too big inline request" {
			t.Error(got)
		}
	})
}

// A web page can make a browser send requests to addresses that only the browser reaches.
func TestBrowsersAreRefused(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n, addr := startListening(t, nil)
		c := connect(t, addr)
		c.send("POST / HTTP/1.1\r\nHost: localhost\r\n\r\nSET k v\r\n")
		if _, err := c.read(); err == nil {
			t.Error("a request over HTTP is answered")
		}
		connect(t, n.Addr()).want("nil", "GET", "k")
	})
}

func TestListenWithTLS(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		config := tlstest.Config(t)
		_, addr := startListening(t, func(c *dynamo.Config) { c.TLS = config })
		connectTLS(t, addr, config).want("+PONG", "PING")
		c := connect(t, addr)
		c.send("PING\r\n")
		if text, err := c.read(); err != nil || !strings.HasPrefix(text, "-ERR this node requires TLS") {
			t.Errorf("a client without TLS got %s, %v", text, err)
		}
	})
}

// A busy port is an error, and leaves nothing running.
func TestListenOnABusyPort(t *testing.T) {
	testnode.UseSockets(t, "it tests listening ports")
	// The system may give the freed port to another listener first, so the test tries up to five ports.
	var err error
	for range 5 {
		if err = startAfterBusyPort(t); err == nil || !strings.Contains(err.Error(), " is in use") {
			break
		}
	}
	if err != nil {
		t.Errorf("the port is free, and the second node does not start: %v", err)
	}
}

// startAfterBusyPort checks that a node refuses a busy port. Then it frees the port, and returns the error of the next start.
func startAfterBusyPort(t *testing.T) error {
	t.Helper()
	first, addr := startListening(t, nil)
	c := testnode.Config(1)
	c.RedisAddr = addr
	n, err := testnode.New(t, "n2", testnode.AnyPort, c)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); err == nil || !strings.Contains(err.Error(), "the address for Redis clients: "+addr+" is in use") {
		t.Fatalf("a second node on the port: %v", err)
	}
	if err := first.Stop(); err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		return err
	}
	return n.Stop()
}

// A stopping node answers what runs, and then ends the connections of idle clients.
func TestStop(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		c := connect(t, n.Addr())
		c.want("+OK", "SET", "k", "v")
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		c.wantEnd()
	})
}

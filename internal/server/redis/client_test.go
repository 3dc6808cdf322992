package redis_test

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// patience is the time that a reply may take on a slow machine.
const patience = time.Minute

// client is a client of Redis.
type client struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func connect(t *testing.T, addr string) *client {
	t.Helper()
	return clientOn(t, testnode.Connect(t, addr))
}

func connectTLS(t *testing.T, addr string, c *tls.Config) *client {
	t.Helper()
	config := c.Clone()
	config.ServerName, _, _ = strings.Cut(addr, ":")
	conn := tls.Client(testnode.Connect(t, addr), config)
	if err := conn.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	return clientOn(t, conn)
}

func clientOn(t *testing.T, conn net.Conn) *client {
	t.Cleanup(func() { _ = conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	return &client{t: t, conn: conn, in: bufio.NewReader(conn)}
}

// encode returns a command as clients send it.
func encode(args ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, arg := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(arg), arg)
	}
	return b.String()
}

func (c *client) send(data string) {
	c.t.Helper()
	if _, err := io.WriteString(c.conn, data); err != nil {
		c.t.Fatal(err)
	}
}

// do sends a command and returns its reply.
func (c *client) do(args ...string) string {
	c.t.Helper()
	c.send(encode(args...))
	return c.reply()
}

// want checks the reply to a command.
func (c *client) want(reply string, args ...string) {
	c.t.Helper()
	if got := c.do(args...); got != reply {
		c.t.Errorf("%.100q: got %.1000s, want %.1000s", args, got, reply)
	}
}

// reply reads a reply and returns it as a text: +OK, -ERR …, :1, "bulk", nil, [array], {map}, ~[set] and >[push].
func (c *client) reply() string {
	c.t.Helper()
	text, err := c.read()
	if err != nil {
		c.t.Fatal(err)
	}
	return text
}

// wantEnd checks that the node has closed the connection.
func (c *client) wantEnd() {
	c.t.Helper()
	if text, err := c.read(); !errors.Is(err, io.EOF) {
		c.t.Errorf("the connection is open: %s, %v", text, err)
	}
}

func (c *client) read() (string, error) {
	line, err := c.in.ReadString('\n')
	if err != nil {
		return "", err
	}
	kind, line := line[0], strings.TrimSuffix(line[1:], "\r\n")
	switch kind {
	case '+', '-', ':', ',':
		return string(kind) + line, nil
	case '_':
		return "nil", nil
	}
	n, err := strconv.Atoi(line)
	if err != nil || n < 0 {
		return "nil", err
	}
	switch kind {
	case '$', '=':
		b := make([]byte, n+2)
		_, err := io.ReadFull(c.in, b)
		return strconv.Quote(string(b[:n])), err
	case '*':
		return c.elements("[", n, "]")
	case '>':
		return c.elements(">[", n, "]")
	case '~':
		return c.elements("~[", n, "]")
	case '%':
		return c.elements("{", 2*n, "}")
	}
	return "", fmt.Errorf("a reply begins with %q", kind)
}

func (c *client) elements(begin string, n int, end string) (string, error) {
	all := make([]string, n)
	for i := range all {
		var err error
		if all[i], err = c.read(); err != nil {
			return "", err
		}
	}
	return begin + strings.Join(all, " ") + end, nil
}

//go:build long

package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// redisConn is a connection of a client of Redis.
type redisConn struct {
	net.Conn
	in *bufio.Reader
}

func newRedisConn(conn net.Conn) *redisConn { return &redisConn{conn, bufio.NewReader(conn)} }

// redisError is an error that a node has answered.
type redisError string

func (e redisError) Error() string { return string(e) }

func isRedisError(err error) bool {
	_, answered := errors.AsType[redisError](err)
	return answered
}

// outcome returns what the error says about a write. expected is false unless docs/redis.md lists it for failures of nodes.
func (e redisError) outcome() (o audit.Outcome, expected bool) {
	word, rest, _ := strings.Cut(string(e), " ")
	switch word {
	case "TRYAGAIN", "LOADING", "CLUSTERDOWN":
		return audit.NotWritten, true
	case "ERR":
		switch code, _, _ := strings.Cut(rest, ":"); code {
		case "quorum", "timeout":
			return audit.Unknown, true
		case "unsupported":
			return audit.NotWritten, true
		}
	}
	return audit.Unknown, false
}

// send sends some commands at once. Their replies must arrive within the timeout.
func (c *redisConn) send(timeout time.Duration, commands ...[]string) error {
	if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	var b strings.Builder
	for _, args := range commands {
		fmt.Fprintf(&b, "*%d\r\n", len(args))
		for _, arg := range args {
			fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(arg), arg)
		}
	}
	_, err := io.WriteString(c, b.String())
	return err
}

// do sends a command and returns its reply.
func (c *redisConn) do(timeout time.Duration, args ...string) ([]string, error) {
	if err := c.send(timeout, args); err != nil {
		return nil, err
	}
	return c.reply()
}

// reply reads a reply in the protocol RESP2: the elements of an array, or a single text. Null is an empty list.
func (c *redisConn) reply() ([]string, error) {
	line, err := c.in.ReadString('\n')
	if err != nil {
		return nil, err
	}
	kind, line := line[0], strings.TrimSuffix(line[1:], "\r\n")
	switch kind {
	case '+', ':':
		return []string{line}, nil
	case '-':
		return nil, redisError(line)
	}
	n, err := strconv.Atoi(line)
	if err != nil || n < 0 {
		return nil, err
	}
	if kind == '$' {
		text := make([]byte, n+len("\r\n"))
		_, err := io.ReadFull(c.in, text)
		return []string{string(text[:n])}, err
	}
	var all []string
	for range n {
		element, err := c.reply()
		if err != nil {
			return nil, err
		}
		all = append(all, element...)
	}
	return all, nil
}

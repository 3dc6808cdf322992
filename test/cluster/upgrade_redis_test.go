//go:build upgrade

package cluster

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// redisAPI is a client of Redis with one connection. When it breaks, the client connects to the node that
// pick returns.
type redisAPI struct {
	pick func() *process
	conn net.Conn // nil without a connection
	in   *bufio.Reader
}

// redisError is an error that a node has answered.
type redisError string

func (e redisError) Error() string { return string(e) }

func (o *redisAPI) change(c command) (audit.Outcome, error) {
	_, err := o.do(c...)
	answer, answered := errors.AsType[redisError](err)
	switch {
	case err == nil:
		return audit.Done, nil
	case !answered:
		return outcomeOf(err), err
	}
	// docs/redis.md lists the errors.
	word, rest, _ := strings.Cut(string(answer), " ")
	switch word {
	case "TRYAGAIN", "LOADING", "CLUSTERDOWN":
		return audit.NotWritten, err
	case "ERR":
		switch code, _, _ := strings.Cut(rest, ":"); code {
		case "quorum", "timeout":
			return audit.Unknown, err
		case "unsupported":
			return audit.NotWritten, err
		}
	}
	return audit.Unknown, fmt.Errorf("%w: %w", errUnexpected, err)
}

func (o *redisAPI) read(typ keyType, key string) (content, error) {
	switch typ {
	case isSet:
		reply, err := o.do("SMEMBERS", key)
		return members(reply), err
	case isMap:
		reply, err := o.do("HGETALL", key)
		c := content{}
		for i := 0; i+1 < len(reply); i += 2 {
			c[reply[i]] = reply[i+1]
		}
		return c, err
	default:
		reply, err := o.do("GET", key)
		if err != nil || len(reply) == 0 {
			return nil, err
		}
		return content{"": reply[0]}, nil
	}
}

// do sends a command and returns its reply: the elements of an array, or a single text. Null is an empty
// list.
func (o *redisAPI) do(args ...string) (reply []string, err error) {
	if o.conn == nil {
		if err := o.connect(); err != nil {
			return nil, err
		}
	}
	defer func() {
		if _, answered := errors.AsType[redisError](err); err != nil && !answered {
			o.close()
		}
	}()
	if err := o.conn.SetDeadline(time.Now().Add(2 * apiTimeout)); err != nil {
		return nil, err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, arg := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(arg), arg)
	}
	if _, err := io.WriteString(o.conn, b.String()); err != nil {
		return nil, err
	}
	return o.reply()
}

func (o *redisAPI) connect() error {
	ctx, cancel := context.WithTimeout(context.Background(), apiTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", o.pick().Addr)
	if err != nil {
		return err
	}
	o.conn, o.in = conn, bufio.NewReader(conn)
	return nil
}

func (o *redisAPI) close() {
	if o.conn != nil {
		_ = o.conn.Close()
		o.conn = nil
	}
}

// reply reads a reply in the protocol RESP2.
func (o *redisAPI) reply() ([]string, error) {
	line, err := o.in.ReadString('\n')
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
		_, err := io.ReadFull(o.in, text)
		return []string{string(text[:n])}, err
	}
	var all []string
	for range n {
		element, err := o.reply()
		if err != nil {
			return nil, err
		}
		all = append(all, element...)
	}
	return all, nil
}

package resp

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// maxReply is the largest size of a value in a reply, which is the limit of a node.
const maxReply = 16 << 20

// Dial opens a connection to a host and port.
type Dial func(ctx context.Context, addr string) (net.Conn, error)

// DB is a cluster. It has a connection for each caller, and spreads them over the nodes. It does not repeat a command whose
// connection is lost, because an increment could count twice.
type DB struct {
	addrs    []string
	database int
	dial     Dial
	user     credentials.Credentials
	next     atomic.Uint64 // selects the node of the next connection
	idle     chan *connection
}

// New returns the cluster with nodes at addrs, at least one. database is the Redis database to use, and callers the number of
// concurrent callers. user is empty if the cluster has no users.
func New(addrs []string, database, callers int, dial Dial, user credentials.Credentials) *DB {
	return &DB{addrs: addrs, database: database, dial: dial, user: user, idle: make(chan *connection, callers)}
}

// Close closes the connections. No command may run.
func (d *DB) Close() {
	for len(d.idle) > 0 {
		(<-d.idle).close()
	}
}

// Command implements bench.Redis.
func (d *DB) Command(ctx context.Context, args ...any) (reply any, err error) {
	var c *connection
	select {
	case c = <-d.idle:
	default:
		if c, err = d.connect(ctx); err != nil {
			return nil, err
		}
	}
	reply, err = c.exchange(ctx, args...)
	if !c.closed {
		select {
		case d.idle <- c:
		default:
			c.close()
		}
	}
	return reply, err
}

// connect connects to the next node that accepts a connection.
func (d *DB) connect(ctx context.Context) (*connection, error) {
	var conn net.Conn
	var err error
	first := d.next.Add(1)
	for i := range uint64(len(d.addrs)) {
		if conn, err = d.dial(ctx, d.addrs[(first+i)%uint64(len(d.addrs))]); err == nil {
			break
		}
	}
	if err != nil {
		return nil, &bench.Failure{Kind: bench.KindUnreachable, Err: err}
	}
	c := &connection{conn: conn, in: bufio.NewReader(conn)}
	if d.user.Name != "" {
		_, err = c.exchange(ctx, "AUTH", d.user.Name, d.user.Secret)
	}
	if err == nil && d.database != 0 {
		_, err = c.exchange(ctx, "SELECT", d.database)
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// connection is a connection to a node. One caller at a time uses it.
type connection struct {
	conn   net.Conn
	in     *bufio.Reader
	out    []byte // the last command; the next one reuses its memory
	closed bool
}

func (c *connection) close() {
	c.closed = true
	_ = c.conn.Close() // no reply is awaited
}

// refusal is an error that a node has sent. Its first word is its code.
type refusal string

// exchange sends a command and reads its reply. It closes the connection if no whole reply arrives before ctx ends.
func (c *connection) exchange(ctx context.Context, args ...any) (reply any, err error) {
	stop := context.AfterFunc(ctx, func() { _ = c.conn.Close() })
	c.out = appendCommand(c.out[:0], args)
	if _, err = c.conn.Write(c.out); err == nil {
		reply, err = c.read()
	}
	if !stop() {
		c.closed = true
		return nil, ctx.Err()
	}
	if err != nil {
		c.close()
		return nil, &bench.Failure{Kind: bench.KindConnection, Err: err}
	}
	text, refused := reply.(refusal)
	if !refused {
		return reply, nil
	}
	code, _, _ := strings.Cut(string(text), " ")
	if code == "TRYAGAIN" || code == "LOADING" && strings.Contains(string(text), "overloaded") { // guarded databases have only one code
		code = bench.KindOverloaded
	}
	return nil, &bench.Failure{Kind: strings.ToLower(code), Err: errors.New(string(text))}
}

func appendCommand(b []byte, args []any) []byte {
	b = fmt.Appendf(b, "*%d\r\n", len(args))
	for _, arg := range args {
		data, ok := arg.([]byte)
		if !ok {
			data = fmt.Append(nil, arg)
		}
		b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(data), data)
	}
	return b
}

// read reads a reply, which is a string, an int64, nil, a refusal, or the pair of a pop.
func (c *connection) read() (any, error) {
	line, err := c.in.ReadSlice('\n')
	if err != nil {
		return nil, err
	}
	kind, text := line[0], strings.TrimSuffix(string(line[1:]), "\r\n")
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case kind == '+':
		return text, nil
	case kind == '-':
		return refusal(text), nil
	case kind == ':' && err == nil:
		return n, nil
	case kind == '*' && n == -1:
		return nil, nil
	case kind == '*' && n == 2:
		key, err := c.read()
		if err != nil {
			return nil, err
		}
		element, err := c.read()
		return []any{key, element}, err
	case kind != '$' || err != nil || n > maxReply:
		return nil, fmt.Errorf("the reply %.40q is not from a node", line)
	case n < 0:
		return nil, nil
	}
	data := make([]byte, int(n)+len("\r\n"))
	_, err = io.ReadFull(c.in, data)
	return string(data[:n]), err
}

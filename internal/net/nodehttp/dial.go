package nodehttp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
)

// dial opens a connection to a node, with TLS if that is on.
func (c *Client) dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	o := &c.options
	if o.Silence > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, o.Silence, silenceError(o.Silence))
		defer cancel()
	}
	if o.Dial != nil {
		conn, err = o.Dial(ctx, addr)
	} else {
		conn, err = new(net.Dialer).DialContext(ctx, network, addr)
	}
	if err == nil && o.Silence > 0 {
		conn = watchedConn{conn, o.Silence}
	}
	if err == nil && o.TLS != nil {
		if conn, err = o.TLS.Client(ctx, conn, addr); certs.IsPlain(err) {
			return nil, http.ErrSchemeMismatch
		}
	}
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return conn, nil
}

// DialError returns why no connection could be opened, or nil if err has another reason. The node has
// not got the request then.
func DialError(err error) error {
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "dial" {
		return e.Err
	}
	return nil
}

func silenceError(limit time.Duration) error {
	return fmt.Errorf("no data was sent or received for %v", limit)
}

// watchedConn is a connection that fails if it waits for too long. A write also extends the time for a
// waiting read, because the answer follows the request.
type watchedConn struct {
	net.Conn
	silence time.Duration
}

func (c watchedConn) Read(b []byte) (int, error) { return c.watch(c.Conn.Read, b) }

func (c watchedConn) Write(b []byte) (int, error) { return c.watch(c.Conn.Write, b) }

func (c watchedConn) watch(transfer func([]byte) (int, error), b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.silence)) // fails only if the connection is closed
	n, err := transfer(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = silenceError(c.silence)
	}
	return n, err
}

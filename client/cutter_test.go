package client_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// cutter dials connections and can close all of them.
type cutter struct {
	connect func(ctx context.Context, addr string) (net.Conn, error)

	mu    sync.Mutex
	conns []net.Conn
	n     int // number of connections that cutAll has closed
}

func newCutter(t *testing.T) *cutter { return &cutter{connect: testnode.Dialer(t)} }

func (c *cutter) dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := c.connect(ctx, addr)
	if err == nil {
		c.mu.Lock()
		c.conns = append(c.conns, conn)
		c.mu.Unlock()
	}
	return conn, err
}

// all closes every connection.
func (c *cutter) all() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.conns {
		_ = conn.Close()
	}
	c.n += len(c.conns)
	c.conns = nil
}

// open returns the number of connections that are not closed.
func (c *cutter) open() (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.conns {
		if !errors.Is(conn.SetDeadline(time.Time{}), net.ErrClosed) {
			n++
		}
	}
	return n
}

func (c *cutter) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.n
}

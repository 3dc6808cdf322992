package httpjson

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/certs"
	"github.com/dynamo-kv/dynamo/internal/transport/socket"
)

// StatusError is a response with an error.
type StatusError struct {
	Status  int    // HTTP status
	Message string // from the node
}

// Error returns the status and the message of the node.
func (e *StatusError) Error() string {
	return fmt.Sprintf("status %d: %s", e.Status, e.Message)
}

// Client sends requests of the peer protocol and reuses its connections. It is safe for
// concurrent use. Close ends it.
type Client struct {
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	pool   *http.Transport
	http   *http.Client
	format atomic.Uint32 // newest format that the latest peer reads; 0 before the first connection
	// nodes says who the latest peer can be. It is nil before the first connection.
	nodes atomic.Pointer[certs.Nodes]
}

// NewClient returns a client without connections. connect connects to a host and port; nil means TCP.
func NewClient(connect func(ctx context.Context, addr string) (net.Conn, error)) *Client {
	ctx, cancel := context.WithCancel(context.Background())
	c := newClient(ctx, connect, certs.Rule{})
	c.cancel = cancel
	return c
}

// newClient returns a client that ends with ctx. Close must not be called.
func newClient(
	ctx context.Context, connect func(ctx context.Context, addr string) (net.Conn, error), rule certs.Rule,
) *Client {
	if connect == nil {
		connect = socket.Dial
	}
	c := &Client{ctx: ctx}
	c.pool = &http.Transport{
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(c.ctx, cancel)() //nolint:contextcheck // Close cancels running requests
			g, err := dial(ctx, addr, connect, rule)
			if err != nil {
				return nil, err
			}
			c.format.Store(uint32(g.format))
			if before := c.nodes.Swap(&g.nodes); before != nil && *before != nil && !slices.Equal(*before, g.nodes) {
				return nil, errors.Join(fmt.Errorf("another node uses the address now: %s", g.nodes), g.conn.Close())
			}
			return g.conn, nil
		},
		MaxIdleConns:           maxIdle,
		MaxIdleConnsPerHost:    maxIdlePerHost,
		IdleConnTimeout:        idleTimeout,
		MaxResponseHeaderBytes: maxHelloBytes,
		DisableCompression:     true,
	}
	c.http = &http.Client{Transport: c.pool, CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse // nodes do not redirect
	}}
	return c
}

// Close cancels the running requests and closes all connections.
func (c *Client) Close() {
	c.cancel()
	c.pool.CloseIdleConnections()
}

// failure returns the error in a response, or nil.
func failure(status int, raw []byte) error {
	if status == http.StatusOK {
		return nil
	}
	var said struct {
		Error string `json:"error"`
	}
	if err := json.Unmarshal(raw, &said); err != nil {
		said.Error = "the response is not JSON"
	}
	return &StatusError{Status: status, Message: said.Error}
}

// post sends a body and returns the body of the response, of at most limit bytes. It calls
// begun once, before any part of the request can reach the peer. If it has not called
// begun, the request was certainly not sent.
func (c *Client) post(ctx context.Context, addr, path string, body []byte, limit int64, begun func()) (raw []byte, status int, err error) {
	if err := checkAddr(addr); err != nil {
		return nil, 0, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)() //nolint:contextcheck // Close cancels running requests
	var once sync.Once                       // if a connection was closed while it was idle, another one replaces it
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { once.Do(begun) }})
	u := url.URL{Scheme: "http", Host: addr, Path: path}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, 0, err
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := c.http.Do(req)
	if err != nil {
		return nil, 0, err
	}
	raw, err = io.ReadAll(io.LimitReader(res.Body, limit+1))
	err = errors.Join(err, res.Body.Close())
	if err == nil && int64(len(raw)) > limit {
		err = fmt.Errorf("the response has more than %d bytes", limit)
	}
	return raw, res.StatusCode, err
}

// requestHello requests the hello of the node at addr. After that c.format has the format that the
// node reads.
func (c *Client) requestHello(ctx context.Context, addr string) error {
	if err := checkAddr(addr); err != nil {
		return err
	}
	u := url.URL{Scheme: "http", Host: addr, Path: HelloPath}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), http.NoBody)
	if err != nil {
		return err
	}
	res, err := c.http.Do(req)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, io.LimitReader(res.Body, maxHelloBytes))
	return errors.Join(err, res.Body.Close())
}

// closeIdle closes all idle connections.
func (c *Client) closeIdle() { c.pool.CloseIdleConnections() }

package nodehttp

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
)

// idleTimeout is the time after which an unused connection is closed.
const idleTimeout = time.Minute

// Options configure a Client. The zero value is for a cluster without TLS and users.
type Options struct {
	TLS  *certs.Store            // nil: no TLS
	User credentials.Credentials // empty if the cluster has no users
	// Dial opens a connection to a host and port. nil means TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// IdlePerNode is the number of connections to each node that stay open for further requests. With 0
	// each request has its own connection. MaxIdle limits their total, unless it is 0.
	IdlePerNode, MaxIdle int
	// Silence limits the time in which a request neither sends nor receives data, unless it is 0.
	Silence time.Duration
}

// Client sends requests to any nodes of a cluster. It is safe for concurrent use.
type Client struct {
	options       Options
	authorization string // value of this header; empty: none
	http          http.Client
}

// New returns a client.
func New(o Options) *Client {
	c := &Client{options: o, authorization: o.User.Authorization()}
	c.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	c.http.Transport = &http.Transport{
		DialContext: c.dial, DisableKeepAlives: o.IdlePerNode == 0,
		MaxIdleConnsPerHost: o.IdlePerNode, MaxIdleConns: o.MaxIdle, IdleConnTimeout: idleTimeout,
		DisableCompression: true, // it costs a node more than it saves
	}
	return c
}

// Close closes the connections that no request uses.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Request is a request to a node.
type Request struct {
	Method string // empty: GET
	Addr   string // host:port
	Path   string
	Key    string // follows the path; may have any bytes
	Query  string // encoded
	Header map[string]string
	Body   []byte
}

// URL returns the URL of the request. Its scheme is always http, because dial adds TLS.
func (r *Request) URL() *url.URL {
	return &url.URL{Scheme: "http", Host: r.Addr, Path: r.Path + r.Key, RawPath: r.Path + url.PathEscape(r.Key), RawQuery: r.Query}
}

// InvalidError means that a request was not sent, because its address is malformed or not safe for the secret.
type InvalidError struct{ error }

// ErrTooLarge means that an answer exceeds the limit of the caller.
var ErrTooLarge = errors.New("the answer is too large")

// Open sends a request, without the headers that are empty. The caller reads and closes the body of the
// answer. If ctx has ended, the error is its cause.
func (c *Client) Open(ctx context.Context, r *Request) (*http.Response, error) {
	if err := c.options.User.CheckPath(r.Addr, c.options.TLS != nil); err != nil {
		return nil, InvalidError{err}
	}
	node := url.URL{Scheme: "http", Host: r.Addr} // escapes the zone of an IPv6 address
	req, err := http.NewRequestWithContext(ctx, r.Method, node.String(), bytes.NewReader(r.Body))
	if err != nil {
		return nil, InvalidError{fmt.Errorf("the address %q is invalid: %w", r.Addr, err)}
	}
	req.URL = r.URL() // parsing a whole URL would change some keys
	for name, value := range r.Header {
		if value != "" {
			req.Header.Set(name, value)
		}
	}
	if c.authorization != "" {
		req.Header.Set("Authorization", c.authorization)
	}
	resp, err := c.http.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return nil, cmp.Or(context.Cause(ctx), failed.Err)
	}
	return resp, err
}

// Answer is the complete answer of a node.
type Answer struct {
	Status int
	Header http.Header
	Body   []byte
}

// Do sends a request like Open, and reads an answer of up to limit bytes. No status is an error.
func (c *Client) Do(ctx context.Context, r *Request, limit int64) (Answer, error) {
	return c.Lines(ctx, r, limit, nil)
}

// Lines is like Do. But if the status is 200 and take is not nil, it calls take with each whole line and its line break, until that
// returns false or the answer ends in any way.
func (c *Client) Lines(ctx context.Context, r *Request, limit int64, take func(line []byte) bool) (Answer, error) {
	resp, err := c.Open(ctx, r)
	if err != nil {
		return Answer{}, err
	}
	if take != nil && resp.StatusCode == http.StatusOK {
		defer func() { _ = resp.Body.Close() }() // after reading only
		rest := &io.LimitedReader{R: resp.Body}
		for lines := bufio.NewReader(rest); ; {
			rest.N = limit
			if line, err := lines.ReadBytes('\n'); err != nil || !take(line) {
				return Answer{Status: resp.StatusCode}, nil
			}
		}
	}
	a, err := Read(resp, limit)
	if err != nil {
		return a, cmp.Or(context.Cause(ctx), err)
	}
	return a, nil
}

// Read reads and closes a body of up to limit bytes. If that fails, the answer has only its status.
func Read(resp *http.Response, limit int64) (Answer, error) {
	defer func() { _ = resp.Body.Close() }() // after reading only
	body, err := io.ReadAll(io.LimitReader(resp.Body, limit+1))
	if err == nil && int64(len(body)) > limit {
		err = ErrTooLarge
	}
	if err != nil {
		return Answer{Status: resp.StatusCode}, err
	}
	return Answer{resp.StatusCode, resp.Header, body}, nil
}

// Failure is the error that a node has answered with.
type Failure struct {
	Code, Message, Outcome string
	// Version is the present one of a guarded key after the code condition_failed; 0: the key does not exist.
	Version uint64 `json:",string"`
}

// Failure returns the error in the body. It is empty if there is none, as in the answers of other servers.
func (a *Answer) Failure() Failure {
	var body struct{ Error Failure }
	if json.Unmarshal(a.Body, &body) != nil {
		return Failure{}
	}
	return body.Error
}

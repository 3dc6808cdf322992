package httpkv

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/bench"
)

// maxAnswer is the largest size of an answer: 32 MiB of siblings, in base64.
const maxAnswer = 64 << 20

// contextHeader is the header for the context of a read, which the next write returns.
const contextHeader = "Dynamo-Context"

// The kinds of failures without an error code of a node.
const (
	kindUnreachable = "unreachable" // no node accepts a connection
	kindConnection  = "connection"  // the connection was lost during a request
	kindProtocol    = "protocol"    // the answer is not from a node
)

// DB is a cluster. It sends requests to its nodes in turn. If a connection is refused or
// lost, it sends the request to the next node. This is safe for reads and overwrites. If a
// node does not answer, the request times out.
type DB struct {
	client  *http.Client
	addrs   []string
	timeout string // query parameter of each request
	user    string // value of the header Authorization; empty if the cluster has no users
	next    atomic.Uint64
}

// New returns the cluster with nodes at addrs, at least one. callers is the number of
// concurrent callers. user is the value of the header Authorization, or empty.
func New(addrs []string, callers int, timeout time.Duration, user string) *DB {
	return &DB{
		client: &http.Client{Transport: &http.Transport{
			MaxIdleConns: 0, MaxIdleConnsPerHost: callers, // one connection for each caller
			DisableCompression: true,
		}},
		addrs: addrs, timeout: timeout.String(), user: user,
	}
}

// Close closes the connections.
func (d *DB) Close() { d.client.CloseIdleConnections() }

// Get implements bench.DB.
func (d *DB) Get(ctx context.Context, key string) error {
	_, err := d.do(ctx, http.MethodGet, key, "", "", nil)
	return err
}

// Put implements bench.DB.
func (d *DB) Put(ctx context.Context, key string, value []byte) error {
	_, err := d.do(ctx, http.MethodPut, key, "&overwrite", "", value)
	return err
}

// Modify implements bench.DB.
func (d *DB) Modify(ctx context.Context, key string, value []byte) error {
	seen, err := d.do(ctx, http.MethodGet, key, "", "", nil)
	if err != nil && !errors.Is(err, bench.ErrNotFound) {
		return err
	}
	_, err = d.do(ctx, http.MethodPut, key, "", seen, value)
	return err
}

// Delete implements bench.DB.
func (d *DB) Delete(ctx context.Context, key string) error {
	_, err := d.do(ctx, http.MethodDelete, key, "&overwrite", "", nil)
	return err
}

// do sends a request to one node after the other until one answers. seen is the context of
// a previous read, or empty. It returns the context in the answer.
func (d *DB) do(ctx context.Context, method, key, query, seen string, body []byte) (string, error) {
	first := d.next.Add(1)
	var failure error
	for i := range uint64(len(d.addrs)) {
		addr := d.addrs[(first+i)%uint64(len(d.addrs))]
		resp, err := d.send(ctx, addr, method, key, query, seen, body)
		if err == nil {
			return read(resp)
		}
		failure = noAnswer(ctx, err)
		if ctx.Err() != nil {
			break
		}
	}
	return "", failure
}

func (d *DB) send(ctx context.Context, addr, method, key, query, seen string, body []byte) (*http.Response, error) {
	var content io.Reader
	if method == http.MethodPut {
		content = bytes.NewReader(body)
	}
	target := "http://" + addr + "/v1/kv/" + url.PathEscape(key) + "?timeout=" + d.timeout + query
	req, err := http.NewRequestWithContext(ctx, method, target, content)
	if err != nil {
		return nil, err
	}
	if d.user != "" {
		req.Header.Set("Authorization", d.user)
	}
	if seen != "" {
		req.Header.Set(contextHeader, seen)
	}
	return d.client.Do(req)
}

// noAnswer returns the failure of a request without an answer.
func noAnswer(ctx context.Context, err error) error {
	kind := kindConnection
	switch e, ok := errors.AsType[*url.Error](err); {
	case ctx.Err() != nil || ok && e.Timeout():
		kind = bench.KindTimeout
	case isDialError(err):
		kind = kindUnreachable
	}
	return &bench.Failure{Kind: kind, Err: err}
}

// read reads an answer and returns its context.
func read(resp *http.Response) (seen string, err error) {
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return "", &bench.Failure{Kind: kindConnection, Err: err}
	}
	seen = resp.Header.Get(contextHeader)
	if resp.StatusCode < http.StatusBadRequest {
		return seen, nil
	}
	var answer struct {
		Error struct{ Code, Message string }
	}
	if err := json.Unmarshal(body, &answer); err != nil || answer.Error.Code == "" {
		return "", &bench.Failure{Kind: kindProtocol, Err: fmt.Errorf("status %d with an unknown body: this is not a node", resp.StatusCode)}
	}
	if answer.Error.Code == "not_found" {
		return seen, bench.ErrNotFound
	}
	return "", &bench.Failure{Kind: answer.Error.Code, Err: errors.New(answer.Error.Message)}
}

// isDialError reports whether an error means that no connection could be opened.
func isDialError(err error) bool {
	e, ok := errors.AsType[*net.OpError](err)
	return ok && e.Op == "dial"
}

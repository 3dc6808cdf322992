package httpkv

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// maxAnswer is the largest size of an answer: 32 MiB of siblings, in base64.
const maxAnswer = 64 << 20

// contextHeader is the header for the context of a read, which the next write returns.
const contextHeader = "Dynamo-Context"

// kindProtocol is the kind of failure of an answer that is not from a node.
const kindProtocol = "protocol"

// DB is a cluster. It sends requests to its nodes in turn. If a connection is refused or
// lost, it sends the request to the next node. This is safe for reads and overwrites. If a
// node does not answer, the request times out.
type DB struct {
	client *nodehttp.Client
	addrs  []string
	query  string // of each request
	next   atomic.Uint64
}

// New returns the cluster with nodes at addrs, at least one. callers is the number of
// concurrent callers. user is empty if the cluster has no users.
func New(addrs []string, callers int, timeout time.Duration, user credentials.Credentials) *DB {
	client := nodehttp.New(nodehttp.Options{User: user, IdlePerNode: callers}) // one connection for each caller
	return &DB{client: client, addrs: addrs, query: "timeout=" + timeout.String()}
}

// Close closes the connections.
func (d *DB) Close() { d.client.Close() }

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
	r := nodehttp.Request{Method: method, Path: "/v1/kv/", Key: key, Query: d.query + query, Header: map[string]string{contextHeader: seen}, Body: body}
	first := d.next.Add(1)
	var failure error
	for i := range uint64(len(d.addrs)) {
		r.Addr = d.addrs[(first+i)%uint64(len(d.addrs))]
		resp, err := d.client.Open(ctx, &r) //nolint:bodyclose // read closes it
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

// noAnswer returns the failure of a request without an answer.
func noAnswer(ctx context.Context, err error) error {
	kind := bench.KindConnection
	switch e, ok := errors.AsType[net.Error](err); {
	case ctx.Err() != nil || ok && e.Timeout():
		kind = bench.KindTimeout
	case nodehttp.DialError(err) != nil:
		kind = bench.KindUnreachable
	}
	return &bench.Failure{Kind: kind, Err: err}
}

// read reads an answer and returns its context.
func read(resp *http.Response) (seen string, err error) {
	a, err := nodehttp.Read(resp, maxAnswer)
	if err != nil {
		return "", &bench.Failure{Kind: bench.KindConnection, Err: err}
	}
	seen = a.Header.Get(contextHeader)
	if a.Status < http.StatusBadRequest {
		return seen, nil
	}
	switch f := a.Failure(); f.Code {
	case "":
		return "", &bench.Failure{Kind: kindProtocol, Err: fmt.Errorf("status %d with an unknown body: this is not a node", a.Status)}
	case "not_found":
		return seen, bench.ErrNotFound
	default:
		return "", &bench.Failure{Kind: f.Code, Err: errors.New(f.Message)}
	}
}

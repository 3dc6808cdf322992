package testclient

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

const (
	// timeout limits requests without an http.Client. It is much longer than any should take.
	timeout = 5 * time.Minute
	// statusTimeout limits a request for the status, which callers repeat.
	statusTimeout = 10 * time.Second
	// maxAnswer is the largest size of an answer. Tests ask for much less.
	maxAnswer = 1 << 30
)

// Client sends requests to one node.
type Client struct {
	Addr string
	HTTP *http.Client // nil: without TLS, in the network of the test
}

// At returns a client for the node at an address.
func At(addr string) Client { return Client{Addr: addr} }

// Do sends a request. The path may have a query. No status is an error.
func (c Client) Do(ctx context.Context, method, path string, body []byte, header map[string]string) (nodehttp.Answer, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+c.Addr+path, bytes.NewReader(body))
	if err != nil {
		return nodehttp.Answer{}, err
	}
	for name, value := range header {
		req.Header[name] = []string{value} // net/http treats some headers specially if their case is canonical
	}
	resp, err := cmp.Or(c.HTTP, &http.Client{Timeout: timeout}).Do(req) //nolint:bodyclose // Read closes it
	if err != nil {
		return nodehttp.Answer{}, err
	}
	return nodehttp.Read(resp, maxAnswer)
}

// Want is Do with an error for every status but one.
func (c Client) Want(ctx context.Context, status int, method, path string, body []byte, header map[string]string) (nodehttp.Answer, error) {
	a, err := c.Do(ctx, method, path, body, header)
	if err == nil && a.Status != status {
		err = fmt.Errorf("%s %s at %s: status %d: %s", method, path, c.Addr, a.Status, a.Body)
	}
	return a, err
}

// JSON sends a request and decodes its answer, which must have the status 200.
func (c Client) JSON(ctx context.Context, method, path string, body []byte, answer any) error {
	a, err := c.Want(ctx, http.StatusOK, method, path, body, nil)
	if err != nil {
		return err
	}
	return json.Unmarshal(a.Body, answer)
}

// Status returns the status of the node. Fields that its release lacks are zero.
func (c Client) Status(ctx context.Context) (s nodestatus.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	err = c.JSON(ctx, http.MethodGet, "/v1/status", nil, &s)
	return s, err
}

// Unsettled returns what a cluster lacks in the view of one of its nodes: it serves, all n members are
// alive, and its layout is stable and has all of them but the spare ones.
func Unsettled(s *nodestatus.Status, n int) error {
	if len(s.Members) != n || !s.Serving || s.UnderReplicated || s.Layout.Phase != "stable" {
		return fmt.Errorf("it has %d members, serving %v, under-replicated %v, and its layout is %s; it waits for %q",
			len(s.Members), s.Serving, s.UnderReplicated, s.Layout.Phase, s.WaitsFor)
	}
	for _, m := range s.Members {
		if m.Status != "alive" || m.Partitions == 0 && m.State != "spare" {
			return fmt.Errorf("%s is %s and %s, with %d partitions", m.ID, m.Status, m.State, m.Partitions)
		}
	}
	return nil
}

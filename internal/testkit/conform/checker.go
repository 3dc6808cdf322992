package conform

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"testing"
)

// maxFaults limits the faults that a Checker reports, because a test may repeat a request without end.
const maxFaults = 50

// Checker checks requests and their answers, and collects the faults. The zero value is ready, and safe for concurrent use.
type Checker struct {
	mu      sync.Mutex
	checked int
	faults  []error
}

// Tests returns the tests of a package, which also fail if the checker finds a fault. It is for TestMain.
func (c *Checker) Tests(m *testing.M) interface{ Run() int } { return tests{m, c} }

type tests struct {
	m *testing.M
	c *Checker
}

func (t tests) Run() int {
	code := t.m.Run()
	checked, err := t.c.result()
	if testing.Verbose() {
		fmt.Printf("%d requests and answers were compared with the OpenAPI description\n", checked)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "FAIL: these differ from the OpenAPI description; if they are right, change "+
			"internal/server/openapi/source.yaml or only run make docs\n%v\n", err)
		return 1
	}
	return code
}

func (c *Checker) result() (checked int, faults error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.checked, errors.Join(c.faults...)
}

func (c *Checker) check(x *exchange) {
	err := x.check()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.checked++
	if err != nil && len(c.faults) < maxFaults {
		c.faults = append(c.faults, fmt.Errorf("--- %s %.200s: %d %#.200q\n%w",
			x.request.Method, x.request.URL.RequestURI(), x.status, bytes.TrimSpace(x.body), err))
	}
}

// Handler returns a handler that checks all that another one serves.
func (c *Checker) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		x, sent := &exchange{request: r, whole: true}, &copyingBody{ReadCloser: r.Body}
		r = r.WithContext(r.Context()) // a copy, because net/http checks the type of the original body
		r.Body = sent
		next.ServeHTTP(copyingWriter{w, x}, r)
		x.sent, x.status, x.header = sent.read, cmp.Or(x.status, http.StatusOK), w.Header()
		c.check(x)
	})
}

// Transport returns a transport that checks each answer of another one when its body is closed.
func (c *Checker) Transport(next *http.Transport) http.RoundTripper { return transport{next, c} }

type transport struct {
	*http.Transport
	checker *Checker
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := t.Transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	x := &exchange{request: r, status: answer.StatusCode, header: answer.Header}
	if r.GetBody != nil { // a body in memory, so there are no errors
		again, _ := r.GetBody()
		x.sent, _ = io.ReadAll(again)
	}
	body := &copyingBody{ReadCloser: answer.Body}
	answer.Body = closingBody{body, sync.OnceFunc(func() {
		x.body, x.whole = body.read, body.ended
		t.checker.check(x)
	})}
	return answer, nil
}

// copyingBody keeps what is read from a body.
type copyingBody struct {
	io.ReadCloser
	read  []byte
	ended bool
}

func (c *copyingBody) Read(b []byte) (int, error) {
	n, err := c.ReadCloser.Read(b)
	c.read, c.ended = append(c.read, b[:n]...), errors.Is(err, io.EOF)
	return n, err
}

// closingBody calls a function when it is closed.
type closingBody struct {
	io.ReadCloser
	closed func()
}

func (c closingBody) Close() error {
	defer c.closed()
	return c.ReadCloser.Close()
}

// copyingWriter keeps the status and the body of an answer.
type copyingWriter struct {
	http.ResponseWriter
	x *exchange
}

func (c copyingWriter) WriteHeader(status int) {
	c.x.status = status
	c.ResponseWriter.WriteHeader(status)
}

func (c copyingWriter) Write(b []byte) (int, error) {
	n, err := c.ResponseWriter.Write(b)
	c.x.body, c.x.whole = append(c.x.body, b[:n]...), c.x.whole && err == nil
	return n, err
}

// Unwrap is for http.ResponseController.
func (c copyingWriter) Unwrap() http.ResponseWriter { return c.ResponseWriter }

package httpjson

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

var errEnded = errors.New("the connection ended before the response")

// Carrier returns the carrier that sends JSON over HTTP.
func Carrier() transport.Carrier {
	return transport.Carrier{Handshake: handshake, CheckAddr: checkAddr, PartBytes: partBytes}
}

// link is a connection to a peer that has sent its hello. It has one request at a time: Send writes
// it and waits, and Receive reads its response. So Receive also notices at once when the peer closes
// an idle connection.
type link struct {
	conn  net.Conn
	addr  string
	limit io.LimitedReader // of conn; limits each response with its header
	in    *bufio.Reader    // of limit

	pending  chan *wire.Part // capacity 1; the request without a response, which is nil for a batch
	answered chan struct{}   // capacity 1; signals its response; closed when Receive has failed
}

// handshake requests the peer's hello.
func handshake(conn net.Conn, addr string, nodes certs.Nodes) (transport.Link, core.Format, error) {
	l := &link{conn: conn, addr: addr, pending: make(chan *wire.Part, 1), answered: make(chan struct{}, 1)}
	l.limit.R = conn
	l.in = bufio.NewReader(&l.limit)
	if err := l.write(http.MethodGet, HelloPath, nil); err != nil {
		return nil, 0, err
	}
	res, body, err := l.read(maxHelloBytes) //nolint:bodyclose // read has closed it
	if err != nil {
		return nil, 0, err
	}
	hello, err := checkHello(res, body)
	if err != nil {
		return nil, 0, err
	}
	if !nodes.Include(id.Node(hello.Node)) {
		return nil, 0, fmt.Errorf("the node says that it is %s, but its certificate names %s", hello.Node, nodes)
	}
	return l, hello.Format, conn.SetDeadline(time.Now().Add(idleTimeout))
}

// write sends a request.
func (l *link) write(method, path string, body []byte) error {
	req := http.Request{Method: method, URL: &url.URL{Host: l.addr, Path: path}}
	if body != nil {
		req.Header = http.Header{"Content-Type": {"application/json"}}
		req.Body, req.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	}
	return req.Write(l.conn)
}

// read returns the next response and its body, which together may have limit bytes.
func (l *link) read(limit int64) (*http.Response, []byte, error) {
	l.limit.N = limit
	res, err := http.ReadResponse(l.in, nil)
	if err != nil {
		return nil, nil, err
	}
	body, err := io.ReadAll(res.Body)
	if err = errors.Join(err, res.Body.Close()); err == nil && l.in.Buffered() > 0 {
		err = errors.New("the peer sent more than one response")
	}
	return res, body, err
}

// Send posts m and waits for the response. It does not wait beyond the latest deadline of a batch,
// after which the batch is useless.
func (l *link) Send(m *transport.Message) error {
	body, ok := m.EncodeJSON()
	if !ok {
		return nil
	}
	timeout := TimeFor(len(body))
	if m.Part == nil {
		timeout = min(timeout, latest(m.Envelopes)-m.Now)
	}
	if err := l.conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	m.Begin(len(body))
	l.pending <- m.Part
	if err := l.write(http.MethodPost, EnvelopesPath, body); err != nil {
		return err
	}
	if _, ok := <-l.answered; !ok {
		return errEnded
	}
	return nil
}

// latest returns the latest deadline of the envelopes.
func latest(envelopes []core.Envelope) time.Duration {
	at := envelopes[0].Deadline
	for i := range envelopes {
		at = max(at, envelopes[i].Deadline)
	}
	return at
}

// Receive reads responses until one of them answers a part.
func (l *link) Receive() (wire.PartAnswer, error) {
	for {
		part, reply, err := l.nextReply()
		if err != nil {
			close(l.answered)
			return wire.PartAnswer{}, err
		}
		l.answered <- struct{}{}
		if part != nil { // a node that does not understand parts leaves the field of the reply empty
			return wire.PartAnswer{Message: part.Message, Refused: reply.Part != PartTaken}, nil
		}
	}
}

// nextReply waits for the response to the pending request, and returns the part of that request.
func (l *link) nextReply() (part *wire.Part, reply EnvelopesReply, err error) {
	res, body, err := l.read(maxReplyBytes) //nolint:bodyclose // read has closed it
	if err != nil {
		return nil, reply, err
	}
	if reply, err = checkReply(res.StatusCode, body); err != nil {
		return nil, reply, err
	}
	select {
	case part = <-l.pending:
	default:
		return nil, reply, errors.New("the peer sent a response without a request")
	}
	if res.Close { // proxies limit the requests of a connection
		return nil, reply, transport.ErrFinished
	}
	return part, reply, l.conn.SetDeadline(time.Now().Add(idleTimeout))
}

// checkReply returns the reply in a response, or the error that the peer reports.
func checkReply(status int, body []byte) (reply EnvelopesReply, err error) {
	if json.Unmarshal(body, &reply) != nil {
		reply = EnvelopesReply{Error: "the response is not JSON"}
	}
	if status != http.StatusOK {
		err = fmt.Errorf("status %d: %s", status, reply.Error)
	}
	return reply, err
}

// Close closes the connection.
func (l *link) Close() error { return l.conn.Close() }

package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

var (
	errConnectTimeout = fmt.Errorf("no connection and hello within %s", ConnectTimeout)
	errTooManyAnswers = errors.New("the peer has answered more parts than it got")
)

// connection is a link to a peer, with what is known about it. Its goroutine receives the peer's
// answers.
type connection struct {
	link      Link
	prompt    Prompt // the same link, or nil if it cannot send without blocking
	partBytes int
	nodes     certs.Nodes // who the peer can be
	born      time.Time
	pauses    uint64     // pause count of this process before it connected
	renewed   *time.Time // Transport.renewed before it connected

	right  bool // it has led to the receiver of a message
	astray bool // it has only led to another node, so it must be replaced

	answers   chan wire.PartAnswer // can hold all possible answers
	broken    chan struct{}        // closed when the connection has ended
	err       error                // why it ended; set before broken is closed
	closeLink func()               // idempotent
}

// connect connects to addr and waits for the peer's hello. The hello detects a peer that accepts
// connections but does not answer, such as a suspended process, before it gets any message.
func (t *Transport) connect(ctx context.Context, carrier *Carrier, addr string, r route) (*connection, error) {
	if carrier.CheckAddr != nil {
		if err := carrier.CheckAddr(addr); err != nil {
			return nil, err
		}
	}
	c := &connection{partBytes: carrier.PartBytes, pauses: t.pauses.Now(), renewed: t.renewed.Load()}
	if err := t.handshake(ctx, c, carrier, addr, r); err != nil {
		return nil, err
	}
	c.prompt, _ = c.link.(Prompt)
	c.born = time.Now()
	c.answers, c.broken = make(chan wire.PartAnswer, maxUnanswered), make(chan struct{})
	c.closeLink = sync.OnceFunc(func() { _ = c.link.Close() })
	t.running.Go(func() { c.receive(t.ctx) })
	return c, nil
}

// reportConnectFailure passes an error of connect on to Options.OlderRelease and Options.ConnectFailed.
func (t *Transport) reportConnectFailure(addr string, err error) {
	if older, ok := errors.AsType[*OlderReleaseError](err); ok && t.options.OlderRelease != nil {
		t.options.OlderRelease(addr, older.Format)
	}
	// A timeout may mean that this process was suspended, and says nothing about the peer then.
	netErr, isNetErr := errors.AsType[net.Error](err)
	timedOut := errors.Is(err, errConnectTimeout) || isNetErr && netErr.Timeout()
	if t.options.ConnectFailed != nil && !timedOut && t.ctx.Err() == nil {
		t.options.ConnectFailed(addr)
	}
}

// handshake opens the link of c within ConnectTimeout.
func (t *Transport) handshake(ctx context.Context, c *connection, carrier *Carrier, addr string, r route) error {
	ctx, cancel := context.WithTimeoutCause(ctx, ConnectTimeout, errConnectTimeout)
	defer cancel()
	conn, err := t.dial(ctx, addr, r)
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	if c.nodes, err = t.options.Rule.Nodes(certs.StateOf(conn)); err == nil {
		expected := c.nodes
		if r.node != "" && c.nodes.Include(r.node) {
			expected = certs.Nodes{r.node}
		} else if r.node != "" {
			expected = certs.Nodes{} // the certificate is that of another node, so no hello is right
		}
		c.link, err = greet(carrier, conn, addr, expected)
	}
	if !stop() {
		if err == nil {
			_ = c.link.Close()
		}
		err = context.Cause(ctx)
	}
	if err != nil {
		_ = conn.Close()
	}
	return err
}

// greet waits for the hello of a peer, and refuses a peer whose release is too old.
func greet(carrier *Carrier, conn net.Conn, addr string, expected certs.Nodes) (Link, error) {
	link, format, err := carrier.Handshake(conn, addr, expected)
	if err == nil && format < core.FormatOldest {
		// An older voter must not even get a proposal. It would complete the decision, and then stop because of its format.
		_ = link.Close()
		return nil, &OlderReleaseError{Format: max(format, 1)} // release 0.1 sends no format
	}
	return link, err
}

// receive passes on the peer's answers until the connection or ctx ends.
func (c *connection) receive(ctx context.Context) {
	defer context.AfterFunc(ctx, c.closeLink)()
	defer c.closeLink() // ends a Send that is blocked
	defer close(c.broken)
	for c.err == nil {
		var answer wire.PartAnswer
		if answer, c.err = c.link.Receive(); c.err != nil {
			return
		}
		select {
		case c.answers <- answer:
		default:
			c.err = errTooManyAnswers
		}
	}
}

// events returns the channels of the answers and of the end. They are nil if c is nil.
func (c *connection) events() (answers <-chan wire.PartAnswer, broken <-chan struct{}) {
	if c == nil {
		return nil, nil
	}
	return c.answers, c.broken
}

// alive reports whether the connection has not ended, as far as is known.
func (c *connection) alive() bool {
	select {
	case <-c.broken:
		return false
	default:
		return true
	}
}

// finish sends the rest of a message that flushAtOnce has begun.
func (c *connection) finish() error {
	if c.prompt == nil {
		return nil
	}
	return c.prompt.Finish()
}

// close closes the connection and returns why it has ended.
func (c *connection) close() error {
	c.closeLink()
	_ = c.finish() // it fails at once, and releases the link for Receive
	<-c.broken
	return c.err
}

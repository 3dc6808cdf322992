package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
)

// The reasons why a watch for the topology ends before its connection.
var (
	errElsewhere = errors.New("the node belongs to another datacentre")
	errSilent    = errors.New("all nodes of the datacentre are silent")
	errSteady    = errors.New("the preferred datacentre is back")
)

// follow keeps the topology current until the client is closed. It has that of the preferred datacentre, or that
// of another one while no node there answers.
func (c *Client) follow() {
	for c.followIn(c.ctx, true); c.ctx.Err() == nil; c.followIn(c.ctx, true) {
		c.followElsewhere()
	}
}

// followElsewhere follows the topology of another datacentre until the preferred one is back.
func (c *Client) followElsewhere() {
	c.finishNew()
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	var back *topology
	var returning sync.WaitGroup
	returning.Go(func() {
		defer cancel()
		back = c.awaitPreferred(ctx)
	})
	c.followIn(ctx, false)
	cancel()
	returning.Wait()
	if back != nil {
		_ = c.take(back, "", true) // the next watch finds the same error
	}
}

// followIn watches one node at a time, in the preferred datacentre or in the others. It returns when ctx ends, or
// when no node of the preferred datacentre answers and there are others.
func (c *Client) followIn(ctx context.Context, preferred bool) {
	rng := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	failed := 0
	for i := rng.IntN(maxNodes); ctx.Err() == nil; i++ {
		addrs := c.addrsToWatch(preferred)
		if len(addrs) == 0 || preferred && c.mustLeave(failed > len(addrs)) {
			return
		}
		addr := addrs[i%len(addrs)]
		learned, err := c.watch(ctx, addr, c.watchTimeout(failed, len(addrs)), func(t *topology) error { return c.take(t, addr, preferred) })
		if ctx.Err() != nil {
			return
		}
		c.noteFailure(addr, err)
		c.logger.Debug("topology watch ended", "addr", addr, "error", err)
		if learned {
			failed = 0
		}
		failed++
		if failed < len(addrs) && failed > 1 { // ask the next address at once
			continue
		}
		pause, _ := reconnectBackoff().Delay(failed, rng)
		if !sleep(ctx, pause) {
			return
		}
	}
}

// noteFailure keeps for New why an address has sent no topology. If the node does not know the user, New returns,
// because the other nodes have the same users.
func (c *Client) noteFailure(addr string, err error) {
	cause := c.describe(err)
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.Contains(c.seeds, addr) {
		c.causes[addr] = cause
	}
	if status.Code(err) == codes.Unauthenticated && c.refusal == nil {
		c.refusal = fmt.Errorf("%s: %s", addr, cause)
		c.finishNew()
	}
}

// mustLeave reports whether the client has to follow another datacentre than the preferred one. failed says that
// none of its addresses has sent a topology.
func (c *Client) mustLeave(failed bool) bool {
	t := c.topology.Load()
	return t.hasAlternative() && (failed || t.datacentre == t.preferred && t.silent.Load())
}

// take installs a topology from addr if it belongs to the preferred datacentre or, if preferred is false, to another
// one. Otherwise it returns an error.
func (c *Client) take(t *topology, addr string, preferred bool) error {
	before := c.topology.Load()
	if before == nil {
		c.first = addr
	}
	t.preferred = c.preferredIn(t, before)
	fits := (t.datacentre == t.preferred) == preferred
	if fits || before == nil || before.datacentre == "" {
		if err := c.install(t); err != nil {
			return err
		}
		if before != nil && before.datacentre != t.datacentre {
			c.logger.Info("failing over to another datacentre", "datacentre", t.datacentre)
		}
	}
	switch {
	case fits:
		c.finishNew()
		return nil
	case before == nil:
		time.AfterFunc(preferWithin, c.finishNew)
	}
	return errElsewhere
}

// preferredIn returns the datacentre that the client prefers: the configured one, or that of the first node that has
// answered. That changes when the datacentres get their own copies.
func (c *Client) preferredIn(t, before *topology) string {
	if c.cfg.Datacentre != "" {
		return c.cfg.Datacentre
	}
	for i := range t.nodes {
		if t.nodes[i].addr == c.first {
			return t.nodes[i].datacentre
		}
	}
	if before != nil && before.preferred != "" {
		return before.preferred
	}
	return t.datacentre
}

// finishNew lets New return.
func (c *Client) finishNew() { c.once.Do(func() { close(c.learned) }) }

// awaitPreferred returns a topology of the preferred datacentre when that is back, or nil when ctx ends.
func (c *Client) awaitPreferred(ctx context.Context) *topology {
	for {
		if c.topology.Load().datacentre != "" { // otherwise the datacentres share their copies
			for _, addr := range c.addrsToWatch(true) {
				if t := c.watchSteady(ctx, addr); t != nil {
					return t
				}
			}
		}
		if !sleep(ctx, returnAfter) {
			return nil
		}
	}
}

// watchSteady returns the latest topology from a node of the preferred datacentre after it has reported for
// returnAfter that most nodes there are alive. It returns nil if the watch ends before.
func (c *Client) watchSteady(ctx context.Context, addr string) (latest *topology) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	steady := time.AfterFunc(time.Hour, func() { cancel(errSteady) })
	defer steady.Stop()
	_, _ = c.watch(ctx, addr, connectTimeout, func(t *topology) error {
		if t.datacentre != c.topology.Load().preferred {
			return errElsewhere
		}
		if !t.mostLive() {
			steady.Stop()
			latest = nil
			return nil
		}
		if latest == nil {
			steady.Reset(returnAfter)
		}
		latest = t
		return nil
	})
	if !errors.Is(context.Cause(ctx), errSteady) {
		return nil
	}
	return latest
}

// watchTimeout returns how long a node may take to send the topology. If there are several
// addresses, each one first gets the time of an ordinary request, so that a node that hangs
// does not delay the start of a program. Then each gets enough time for a distant node.
func (c *Client) watchTimeout(failed, addrs int) time.Duration {
	if failed >= addrs || addrs == 1 || c.topology.Load() != nil {
		return connectTimeout
	}
	return min(c.cfg.AttemptTimeout, connectTimeout)
}

// addrsToWatch returns the addresses of the nodes in the preferred datacentre or in the others, and before them the
// addresses given to New that can be in any.
func (c *Client) addrsToWatch(preferred bool) (addrs []string) {
	t := c.topology.Load()
	if t == nil {
		return c.seeds
	}
	for _, m := range t.given {
		addrs = append(addrs, m.addr)
	}
	for _, m := range t.nodes {
		if m.addr != "" && (m.datacentre == t.preferred) == preferred {
			addrs = append(addrs, m.addr)
		}
	}
	return addrs
}

// watch passes the topologies from one node to use, until the connection or ctx ends or use fails. learned
// reports whether there was a useful one. The first one must arrive within timeout.
func (c *Client) watch(ctx context.Context, addr string, timeout time.Duration, use func(*topology) error) (learned bool, err error) {
	conn, err := c.connect(addr)
	if err != nil {
		return false, err
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	late := time.AfterFunc(timeout, func() {
		cancel(fmt.Errorf("no topology within %v: the node does not answer, or has no layout yet", timeout))
	})
	defer late.Stop()
	stream, err := dynamov1.NewKVClient(conn).Watch(ctx, &dynamov1.TopologyRequest{})
	if err != nil {
		return false, causeOf(ctx, err)
	}
	for {
		m, err := stream.Recv()
		if err != nil {
			return learned, causeOf(ctx, err)
		}
		t, err := parseTopology(m)
		if err != nil {
			return learned, err
		}
		late.Stop()
		t.endWatch = cancel
		if err := use(t); err != nil {
			return learned, err
		}
		learned = true
	}
}

// reason returns the text of an error without the prefix that gRPC adds.
func reason(err error) string {
	text := status.Convert(err).Message()
	if _, dialling, ok := strings.Cut(text, dialFailed); ok {
		return strings.TrimSuffix(dialling, `"`)
	}
	return text
}

// dialFailed is the prefix of gRPC's error if it could not connect.
const dialFailed = "Error while dialing: "

// describe returns why a node has sent no topology. It adds a hint if a difference in the
// TLS configuration may be the reason.
func (c *Client) describe(err error) string {
	text, s := reason(err), status.Convert(err)
	switch {
	case s.Code() != codes.Unavailable || strings.Contains(s.Message(), dialFailed):
	case c.cfg.TLS == nil && !strings.Contains(text, "tls: "): // otherwise Config.Dial uses TLS
		text += "; the address is not that of a node, or the node uses TLS and this client does not"
	case strings.Contains(text, "does not look like a TLS handshake"):
		text += "; the address is not that of a node, or the node does not use TLS and this client does"
	}
	return text
}

// causeOf returns the cause of ctx if it has ended, or else err. gRPC's error does not
// contain the cause.
func causeOf(ctx context.Context, err error) error { return cmp.Or(context.Cause(ctx), err) }

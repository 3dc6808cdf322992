package redis

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/server/redis/pubsub"
)

const (
	// CLIENT LIST asks a peer for a page up to clientsAttempts times, once per clientsAttemptTime. That is longer than the node takes
	// to notice that a peer is down.
	clientsAttempts    = 5
	clientsAttemptTime = time.Second
	// checkPeerEvery is how often CLIENT LIST checks meanwhile whether the peer is down.
	checkPeerEvery = 100 * time.Millisecond

	// clientsPeersAtOnce limits the peers that one CLIENT LIST asks at the same time.
	clientsPeersAtOnce = 16
)

// Cluster tells a server about the Redis clients of the other nodes.
type Cluster interface {
	pubsub.Cluster
	// Agreed returns the format that all members read. There are no RedisPeers below core.FormatRedisClients.
	Agreed() core.Format
	// AskForClients returns the reply of a peer. It returns nil if the request could not be sent, or when ctx ends.
	AskForClients(ctx context.Context, peer id.Node, ask *core.ClientsAsk) *core.ClientsReply
	// AnswerClientsAsks answers the requests of peers with the results of answer, until ctx ends.
	AnswerClientsAsks(ctx context.Context, answer func(*core.ClientsAsk) *core.ClientsReply)
}

// randomClientID returns the number after which a process counts its connections. So IDs are unique in the cluster without any
// agreement: two connections have the same one with a chance of 2^-52. They stay below 2^53, which JavaScript and Lua keep exactly.
func randomClientID() int64 { return rand.Int64N(1 << 52) }

// clients replies with a line for each connection of the cluster. With users, this needs the same right as changes of the cluster.
func (c *call) clients(filter [][]byte) {
	t := c.session
	wanted, line := parseClientFilter(filter)
	if line != "" {
		c.fail(line)
		return
	}
	if t.access != nil && !c.allows(t.server.needs.admin, "") {
		return
	}
	list := &clientList{call: c, wanted: wanted, user: t.access.ProvenName()}
	var own []byte
	for _, other := range t.server.sessionsAfter(0) {
		own = append(own, other.describe()...)
	}
	list.add(own)
	c.reply = func(_ *call, w *writer) { w.verbatim(list.lines.String()) }
	if t.server.Cluster == nil || t.atSentinelPort { // a sentinel is a server of its own
		return
	}
	if peers := t.server.Cluster.RedisPeers(); len(peers) > 0 {
		c.inBackground(func() { list.addPeers(peers) })
	}
}

// parseClientFilter returns which lines the options of CLIENT LIST select, or an error line.
func parseClientFilter(args [][]byte) (wanted func(line []byte) bool, failure string) {
	switch {
	case len(args) == 0:
		return func([]byte) bool { return true }, ""
	case len(args) == 2 && syntax.Is(args[0], "type"):
		name := lowerName(args[1])
		if !slices.Contains([]string{"normal", "master", "replica", "slave", "pubsub"}, name) {
			return nil, "ERR Unknown client type '" + string(syntax.Shorten(args[1])) + "'"
		}
		return func(line []byte) bool { return clientTypeIn(line) == name }, ""
	case len(args) < 2 || !syntax.Is(args[0], "id"):
		return nil, syntax.ErrSyntax
	}
	firstFields := map[string]bool{}
	for _, arg := range args[1:] {
		n, err := strconv.ParseInt(string(arg), 10, 64)
		if err != nil {
			return nil, "ERR Invalid client ID"
		}
		firstFields[fmt.Sprint("id=", n)] = true
	}
	return func(line []byte) bool {
		first, _, _ := bytes.Cut(line, []byte(" "))
		return firstFields[string(first)]
	}, ""
}

// clientTypeIn returns the type of the connection in a line of describe. No value there has a space, so a client cannot imitate a field.
func clientTypeIn(line []byte) string {
	if bytes.Contains(line, []byte(" flags=P ")) {
		return "pubsub"
	}
	return "normal"
}

// clientList collects the reply to CLIENT LIST.
type clientList struct {
	call   *call
	wanted func(line []byte) bool
	user   string // see core.ClientsAsk

	mu     sync.Mutex // guards the fields below
	lines  strings.Builder
	failed bool // the call has failed
}

// add adds the wanted ones among some lines. It returns false if the call has failed.
func (l *clientList) add(lines []byte) bool {
	var kept []byte
	for line := range bytes.Lines(lines) {
		if l.wanted(line) {
			kept = append(kept, line...)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failed = l.failed || !l.call.reserve(clientop.OpGet, int64(len(kept)))
	if !l.failed {
		l.lines.Write(kept)
	}
	return !l.failed
}

// addPeers adds the connections of the peers that are not down.
func (l *clientList) addPeers(peers []core.RedisPeer) {
	ctx, cancel := context.WithCancel(l.call.session.ctx)
	defer cancel()
	var asking sync.WaitGroup
	turns := make(chan struct{}, clientsPeersAtOnce)
	for _, peer := range peers {
		if !peer.Responsive {
			continue
		}
		turns <- struct{}{}
		asking.Go(func() {
			if !l.addPeer(ctx, peer.ID) {
				cancel()
			}
			<-turns
		})
	}
	asking.Wait()
}

// addPeer adds the connections of a peer, page by page. It returns false if the call has failed.
func (l *clientList) addPeer(ctx context.Context, peer id.Node) bool {
	s := l.call.session.server
	for after := int64(0); ; {
		page := s.askForClients(ctx, peer, &core.ClientsAsk{User: l.user, After: after})
		switch {
		case page == nil && s.isResponsive(peer):
			// The node runs, so a list without its clients would be wrong.
			l.call.fail(fmt.Sprintf("TRYAGAIN the node %s has not listed its clients in time", peer))
			return false
		case page == nil:
			return true
		case !l.add(page.Lines):
			return false
		case page.Next <= after:
			return true
		}
		after = page.Next
	}
}

// askForClients returns a page of a peer. It returns nil if the peer is down or has not answered, or if ctx or the server has ended.
func (s *Server) askForClients(ctx context.Context, peer id.Node, ask *core.ClientsAsk) *core.ClientsReply {
	for range clientsAttempts {
		attempt, cancel := context.WithTimeout(ctx, clientsAttemptTime)
		page := s.Cluster.AskForClients(attempt, peer, ask)
		mayRepeat := page == nil && s.staysResponsive(attempt, peer) && ctx.Err() == nil
		cancel()
		if !mayRepeat {
			return page
		}
	}
	return nil
}

// staysResponsive waits until ctx ends, and returns true. It returns false as soon as the peer is down, or the server stops.
func (s *Server) staysResponsive(ctx context.Context, peer id.Node) bool {
	for s.isResponsive(peer) {
		select {
		case <-time.After(checkPeerEvery):
		case <-ctx.Done():
			return true
		case <-s.stopped:
			return false
		}
	}
	return false
}

func (s *Server) isResponsive(peer id.Node) bool {
	return slices.ContainsFunc(s.Cluster.RedisPeers(), func(p core.RedisPeer) bool { return p.ID == peer && p.Responsive })
}

// answerClientsAsk returns a page of this node's connections for a peer.
func (s *Server) answerClientsAsk(ask *core.ClientsAsk) *core.ClientsReply {
	page := new(core.ClientsReply)
	if !s.Users.IsAdmin(ask.User) {
		return page // each node has its own users, and this one would not show its clients to that user
	}
	last := ask.After
	for _, t := range s.sessionsAfter(ask.After) {
		line := t.describe()
		if len(page.Lines)+len(line) > core.MaxClientLinesBytes {
			page.Next = last
			break
		}
		page.Lines = append(page.Lines, line...)
		last = t.id
	}
	return page
}

// sessionsAfter returns the sessions whose IDs are above a number, in the order of their IDs.
func (s *Server) sessionsAfter(after int64) []*session {
	sessions := slices.DeleteFunc(s.open.List(), func(t *session) bool { return t.id <= after })
	slices.SortFunc(sessions, func(a, b *session) int { return cmp.Compare(a.id, b.id) })
	return sessions
}

func (t *session) clientType() string {
	if channels, patterns := t.server.broker.CountSubscriptions(t); channels+patterns > 0 {
		return "pubsub"
	}
	return "normal"
}

// describe returns a line about the connection, as in CLIENT LIST. It has all fields of Redis, because libraries convert them.
// Those that are not measured here have the value of a new connection.
func (t *session) describe() string {
	channels, patterns := t.server.broker.CountSubscriptions(t) // the broker's lock comes before t.mu
	flags := "N"
	if channels+patterns > 0 {
		flags = "P"
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.blocked != nil {
		flags = "b"
	}
	age := time.Since(t.began)
	idle := min(age, time.Since(t.server.began)-t.client.latest)
	held := t.held.Load()
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=-1 name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=0 multi=-1 "+
		"qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=%d omem=%d tot-mem=%d events=r cmd=NULL "+
		"user=%s redir=-1 resp=%d lib-name=%s lib-ver=%s\n",
		t.id, t.conn.RemoteAddr(), t.conn.LocalAddr(), t.name, age/time.Second, idle/time.Second, flags, t.selected, channels, patterns,
		t.ready, held, held, cmp.Or(t.user, defaultUser), t.resp, t.library[0], t.library[1])
}

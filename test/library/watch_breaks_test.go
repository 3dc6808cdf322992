//go:build long

package library

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/dynamo-kv/dynamo"
	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/store"
)

// follower keeps a copy of the collection inbox, as a program with one of the interfaces would.
type follower struct {
	name string
	// watch passes the events of a node to take, until that returns false.
	watch  func(ctx context.Context, f *follower, n *dynamo.Node)
	breaks int // after how many events a visit ends

	rows   map[string]bool
	cursor string
	left   int // events until the connection breaks; below 0: it lasts until the watch is current
	resets int
}

// watchEvent is an event of any interface, with the names of HTTP.
type watchEvent struct {
	Reset, Deleted, Current bool
	Row, Cursor             string
}

// take applies an event, and reports whether the connection lasts.
func (f *follower) take(e watchEvent) bool {
	switch {
	case e.Reset:
		f.rows, f.cursor, f.resets = map[string]bool{}, "", f.resets+1
	case e.Deleted:
		delete(f.rows, e.Row)
	case e.Row != "":
		f.rows[e.Row] = true
	case e.Cursor != "":
		f.cursor = e.Cursor
	}
	f.left--
	return f.left != 0 && !e.Current
}

func (l *lab) watchInGo(ctx context.Context, f *follower, s store.RowStore) {
	for e, err := range s.Collection("inbox").Watch(ctx, "", store.WithCursor(&f.cursor)) {
		kind := must(e, err)(l.t).Kind
		if !f.take(watchEvent{Reset: kind == store.EventReset, Deleted: kind == store.EventDeleted, Current: kind == store.EventCurrent, Row: e.Row.Key}) {
			return
		}
	}
}

func (l *lab) watchEmbedded(ctx context.Context, f *follower, n *dynamo.Node) { l.watchInGo(ctx, f, n) }

// watchByClient uses a client that reaches only one node.
func (l *lab) watchByClient(ctx context.Context, f *follower, n *dynamo.Node) {
	cfg := client.DefaultConfig()
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if addr != n.Addr() {
			return nil, errors.New("no route")
		}
		return l.net.Dialer("client")(ctx, addr)
	}
	c := must(client.New(ctx, []string{n.Addr()}, cfg))(l.t)
	defer c.Close()
	l.watchInGo(ctx, f, c)
}

func (l *lab) watchByGRPC(ctx context.Context, f *follower, n *dynamo.Node) {
	conn := must(grpc.NewClient("passthrough:///"+n.Addr(),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(l.net.Dialer("client"))))(l.t)
	defer func() { _ = conn.Close() }()
	stream := must(dynamov1.NewRowsClient(conn).Watch(ctx, &dynamov1.WatchRequest{Collection: []byte("inbox"), Cursor: []byte(f.cursor)}))(l.t)
	for {
		m := must(stream.Recv())(l.t)
		events := []watchEvent{{Reset: m.Anew, Cursor: string(m.InterimCursor)}}
		for _, row := range m.Rows {
			events = append(events, watchEvent{Row: string(row.SortKey), Deleted: row.Content == nil})
		}
		for _, e := range append(events, watchEvent{Current: m.Current, Cursor: string(m.Cursor)}) {
			if !f.take(e) {
				return
			}
		}
	}
}

// openWatch returns the lines of a watch over HTTP. The end of ctx closes the connection.
func (l *lab) openWatch(ctx context.Context, n *dynamo.Node, query string, header http.Header) *bufio.Scanner {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return l.net.Dialer("client")(ctx, addr) }
	c := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
	r := must(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Addr()+"/v1/watch/inbox?"+query, http.NoBody))(l.t)
	r.Header = header
	return bufio.NewScanner(must(c.Do(r))(l.t).Body) //nolint:bodyclose // the end of the context closes it
}

func (l *lab) eventIn(line string) (e watchEvent) {
	if err := json.Unmarshal([]byte(line), &e); err != nil {
		l.t.Fatal(err)
	}
	return e
}

func (l *lab) watchByLines(query string) func(context.Context, *follower, *dynamo.Node) {
	return func(ctx context.Context, f *follower, n *dynamo.Node) {
		for lines := l.openWatch(ctx, n, query+"cursor="+f.cursor, http.Header{}); lines.Scan(); {
			if !f.take(l.eventIn(lines.Text())) {
				return
			}
		}
	}
}

// watchAsBrowser takes its cursor only from the IDs of the events.
func (l *lab) watchAsBrowser(ctx context.Context, f *follower, n *dynamo.Node) {
	lastID := f.cursor
	defer func() { f.cursor = lastID }()
	for lines := l.openWatch(ctx, n, "", http.Header{"Accept": {"text/event-stream"}, "Last-Event-Id": {lastID}}); lines.Scan(); {
		switch field, value, _ := strings.Cut(lines.Text(), ": "); {
		case field == "id":
			lastID = value
		case field == "data" && !f.take(l.eventIn(value)):
			return
		}
	}
}

// withoutProgress names the follower that gets no cursor before rows.
const withoutProgress = "HTTP without progress"

// followers returns one for each interface and each event of a short visit.
func (l *lab) followers() (all []*follower) {
	for breaks := 1; breaks <= 6; breaks++ {
		for _, f := range []follower{
			{name: "an embedded node", watch: l.watchEmbedded},
			{name: "the Go client", watch: l.watchByClient},
			{name: "gRPC", watch: l.watchByGRPC},
			{name: "HTTP", watch: l.watchByLines("progress&")},
			{name: withoutProgress, watch: l.watchByLines("")},
			{name: "server-sent events", watch: l.watchAsBrowser},
		} {
			f.breaks = breaks
			all = append(all, &f)
		}
	}
	return all
}

// connect watches at a node for a number of events, or until the watch is current.
func (l *lab) connect(f *follower, node, events int) {
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Minute)
	defer cancel()
	f.left = events
	f.watch(ctx, f, l.hosts[node].node)
}

// wantCopies lets each follower become current at a node, and checks its rows.
func (l *lab) wantCopies(all []*follower, node int, want ...string) {
	l.t.Helper()
	for _, f := range all {
		l.connect(f, node, -1)
		if got := slices.Sorted(maps.Keys(f.rows)); !slices.Equal(got, want) || f.resets != 1 {
			l.t.Errorf("with %s and a break after %d events, the copy has %q after %d resets; want %q after one", f.name, f.breaks, got, f.resets, want)
		}
	}
}

// TestVirtualWatchBreaks breaks watches after each event, in each interface.
func TestVirtualWatchBreaks(t *testing.T) {
	t.Parallel()
	inLab(t, 3, 1, nil, func(t *testing.T, l *lab) {
		put := func(w int, rows ...string) {
			for _, row := range rows {
				must(l.hosts[0].node.Collection("inbox").Put(t.Context(), row, []byte(row), nil, store.WithW(w)))(t)
			}
		}
		all := l.followers()
		put(3, "a")
		l.wantCopies(all, 0, "a")
		l.pass(2 * time.Second)
		l.wantCopies(all, 0, "a") // compares the standbys

		// n3 takes back the rows that it has missed.
		l.split(2)
		l.pass(time.Minute)
		put(2, "b", "c", "d")
		l.wantCopies(all, 0, "a", "b", "c", "d")
		for _, f := range all {
			l.connect(f, 2, f.breaks)
		}
		if f := all[0]; len(f.rows) != 3 {
			t.Errorf("after one event of n3 the copy has %v", f.rows)
		}
		l.wantCopies(all, 0, "a", "b", "c", "d")

		// n1 is lost with the only copy of two rows.
		all = slices.DeleteFunc(all, func(f *follower) bool { return f.name == withoutProgress })
		l.split(0)
		l.pass(time.Minute)
		put(1, "e", "f")
		for _, f := range all {
			l.connect(f, 0, f.breaks)
		}
		l.powerOff(0)
		<-l.hosts[0].ended
		l.wantCopies(all, 1, "a", "b", "c", "d")
	})
}

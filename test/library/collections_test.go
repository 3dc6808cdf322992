//go:build long || race || simbugs

package library

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/dynamo-kv/dynamo"
	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/store"
)

// Each request takes those options of its collection that are meant for it.
func TestOptionsOfACollection(t *testing.T) {
	t.Parallel()
	onBothRows(t, func(t *testing.T, s store.RowStore) {
		session := s.(interface{ NewSession() *store.Session }).NewSession()
		options := []store.Option{store.WithTTL(time.Hour), store.Overwrite(), store.Latest()}
		for _, c := range []*store.Collection{s.Collection("plain", options...), session.Collection("of a session", options...)} {
			ctx, later := t.Context(), time.Now().Add(5*time.Hour)
			eventsOf(t, c.Watch(ctx, ""))("reset")
			putRows(t, c, "a")
			must(c.Get(ctx, "a"))(t)
			must(c.Update(ctx, "b", func([]store.Version) ([]byte, error) { return nil, nil }))(t)
			must(c.Counter("c").Add(ctx, 1))(t)
			must(c.Counter("c").Value(ctx))(t)
			must(c.Map("d").Add(ctx, "f", 1))(t)
			must(c.Expiry("d").TTL(ctx))(t)
			must(c.Put(ctx, "later", nil, nil, store.WithExpires(later)))(t)
			for row, err := range c.Range(ctx, store.Range{}) {
				if err != nil || row.Expires.IsZero() || row.Expires.Equal(later) != (row.Key == "later") {
					t.Errorf("the row %q expires at %v: %v", row.Key, row.Expires, err)
				}
			}
			wantError(t, errorOf(c.Get(ctx, "a", store.WithTTL(time.Hour))), store.ErrInvalidRequest)
			must(c.Delete(ctx, "a", nil))(t)
			got := []int{must(c.Count(ctx, store.Range{Limit: 3}))(t), must(c.DeleteAll(ctx))(t), must(c.Count(ctx, store.Range{}))(t)}
			if !slices.Equal(got, []int{3, 4, 0}) {
				t.Errorf("a count, a delete and a count return %v", got)
			}
		}
	})
}

// The power fails when only the coordinator of a delete has stored it. DeleteRange brings the tombstone to the other owners.
func TestVirtualDeleteRangeConfirmsDeletes(t *testing.T) {
	noRepair := func(c *dynamo.Config) { c.AntiEntropyInterval = 0 }
	onBothInLab(t, 3, noRepair, func(t *testing.T, l *lab, c database) {
		ctx, collection := t.Context(), c.(store.RowStore).Collection("c")
		l.pass(time.Minute) // until the layout has all nodes
		seen := must(collection.Put(ctx, "r", []byte("v"), nil, store.WithW(3)))(t)
		l.split(1)
		rows, failed := l.hosts[1].node.Collection("c"), make(chan error)
		go func() { failed <- errorOf(rows.Delete(ctx, "r", seen)) }()
		l.pass(100 * time.Millisecond)
		l.powerOff(1)
		if <-failed == nil {
			t.Fatal("the delete succeeds at one node")
		}
		l.pass(time.Minute) // until the others have closed the connections with its messages
		l.powerOn(1)
		l.net.Heal()
		l.pass(10 * time.Second)
		must(l.hosts[0].node.Collection("c").Get(ctx, "r", store.WithR(1)))(t) // this owner lacks the tombstone
		if n := must(collection.DeleteAll(ctx, store.WithW(3)))(t); n != 0 {
			t.Errorf("%d rows are deleted; want 0", n)
		}
		l.split(1)
		wantError(t, errorOf(l.hosts[0].node.Collection("c").Get(ctx, "r")), store.ErrKeyNotFound)
		l.net.Heal()
	})
}

// The only owner of some counters, sets and maps fails. A session that has changed or read them must neither show nor change
// an older state.
func TestVirtualTypesOfASession(t *testing.T) {
	oneCopy := func(c *dynamo.Config) { c.N, c.R, c.W = 1, 1, 1 }
	onBothInLab(t, 2, oneCopy, func(t *testing.T, l *lab, c database) {
		const keys = 8
		ctx, s, stale := t.Context(), c.NewSession(), map[string]int{}
		l.pass(time.Minute) // until the layout has both nodes
		for _, key := range numberedRows(keys) {
			err := errors.Join(errorOf(s.Counter("c"+key).Add(ctx, 1)), s.Collection(key).Set("s").Add(ctx, "x"),
				c.Map("m"+key).Put(ctx, "f", nil), errorOf(s.Map("m"+key).All(ctx)))
			if err != nil {
				t.Fatal(err)
			}
		}
		l.powerOff(1)
		l.pass(time.Minute)
		check := func(what string, right bool, err error) {
			if errors.Is(err, store.ErrStale) {
				stale[what]++
			} else if err != nil || !right {
				t.Errorf("%s goes back in time: %v", what, err)
			}
		}
		for _, key := range numberedRows(keys) {
			n, err := s.Counter("c"+key).Add(ctx, 1)
			check("an increment", n == 2, err)
			has, err := s.Collection(key).Set("s").Contains(ctx, "x")
			check("a set in a row", has, err)
			rows, err := s.Collection(key).Count(ctx, store.Range{}, store.Sloppy()) // otherwise no fallback may answer
			check("a count", rows == 1, err)
			fields, err := s.Map("m" + key).All(ctx)
			check("a map that was only read", len(fields) == 1, err)
			s.Forget("c" + key)
			must(s.Counter("c"+key).Add(ctx, 1))(t)
		}
		if len(stale) != 4 {
			t.Errorf("only these requests were stale: %v", stale)
		}
	})
}

// A list needs the right to read its prefix, and a delete the rights to read and to write.
func TestRightsForCollections(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		cfg := testnode.Config(1)
		cfg.Users = filepath.Join(t.TempDir(), "users.txt")
		if err := os.WriteFile(cfg.Users, []byte("ann "+must(users.Hash("the-right-secret"))(t)+" read=r/,rw/ write=w/,rw/\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		n, config := testnode.Start(t, "n1", cfg), clientConfig(t)
		config.User, config.Secret = "ann", "the-right-secret"
		ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer ann:the-right-secret")
		c := must(client.New(t.Context(), []string{n.Addr()}, config))(t)
		t.Cleanup(c.Close)
		conn := channelTo(t, n.Addr())
		service := dynamov1.NewCollectionsClient(conn)
		send := func(method, path string) error {
			answer, err := checkedHTTP(t).Do(must(http.NewRequestWithContext(ctx, method, "http://ann:the-right-secret@"+n.Addr()+"/v1/collections"+path, http.NoBody))(t))
			if err != nil {
				return err
			}
			_ = answer.Body.Close()
			if known, ok := map[int]error{http.StatusOK: nil, http.StatusForbidden: store.ErrForbidden}[answer.StatusCode]; ok {
				return known
			}
			return errors.New(answer.Status)
		}
		for _, name := range []string{"r", "r/", "w/", "rw/"} {
			want := func(allowed bool, results ...error) {
				t.Helper()
				for i, err := range results {
					forbidden := errors.Is(err, store.ErrForbidden) || status.Code(err) == codes.PermissionDenied
					if allowed && err != nil || !allowed && !forbidden {
						t.Errorf("request %d for %s ends with %v", i, name, err)
					}
				}
			}
			putRows(t, n.Collection(name), "rw/1")
			rows := &dynamov1.CollectionRequest{Collection: []byte(name), Prefix: []byte("rw/")}
			want(name == "r/" || name == "rw/",
				send(http.MethodGet, "?prefix="+name), send(http.MethodGet, "/"+name+"?prefix=rw/"),
				errorOf(service.List(ctx, &dynamov1.CollectionsRequest{Prefix: []byte(name)})), errorOf(service.Count(ctx, rows)),
				errorOf(keysOf(c.Collections(ctx, name))), errorOf(c.Collection(name).Count(ctx, store.Range{Prefix: "rw/"})))
			want(name == "rw/", send(http.MethodDelete, "/"+name+"?prefix=rw/"), errorOf(service.Delete(ctx, rows)))
		}
		if left := must(keysOf(n.Collections(ctx, "")))(t); len(left) != 3 || slices.Contains(left, "rw/") {
			t.Errorf("the collections %q are left", left)
		}
	})
}

const benchCollections = 200

// BenchmarkCollections lists the collections of two nodes, one of which has ten times the rows in each. The nodes take turns, so
// that other work on the machine slows both alike. It reports the medians.
func BenchmarkCollections(b *testing.B) {
	testnode.UseSockets(b, "it measures real time")
	rows := [2]int{100, 1000}
	nodes := [2]*dynamo.Node{nodeWithCollections(b, rows[0]), nodeWithCollections(b, rows[1])}
	b.Run("list", func(b *testing.B) {
		var took [2][]time.Duration
		for b.Loop() {
			for i, n := range nodes {
				began := time.Now()
				if names, err := keysOf(n.Collections(b.Context(), "")); err != nil || len(names) != benchCollections {
					b.Fatalf("the list has %d collections: %v", len(names), err)
				}
				took[i] = append(took[i], time.Since(began))
			}
		}
		for i, all := range took {
			slices.Sort(all)
			b.ReportMetric(all[len(all)/2].Seconds()*1000, fmt.Sprintf("ms-with-%d-rows", rows[i]))
		}
	})
}

// nodeWithCollections returns a node with the default engine, whose collections each have this number of rows.
func nodeWithCollections(b *testing.B, rows int) *dynamo.Node {
	b.Helper()
	check := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	cfg := testnode.Config(1)
	cfg.StorageEngine = engineOr(dynamo.DefaultConfig().StorageEngine)
	n, err := testnode.New(b, "n1", testnode.AnyPort, cfg)
	check(err)
	check(n.Start())
	b.Cleanup(func() { check(n.Stop()) })
	var items []store.Item
	for _, row := range numberedRows(rows) {
		items = append(items, store.Item{Key: row, Value: make([]byte, 200)})
	}
	for i := range benchCollections {
		for wrote := range n.Collection(fmt.Sprint("inbox/", i)).PutMany(b.Context(), slices.Values(items)) {
			check(wrote.Err)
		}
	}
	return n
}

// The variable with a selector may be empty by mistake.
func TestEmptySelectorsDeleteNothing(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		ctx, n := t.Context(), testnode.StartAlone(t)
		rows := n.Collection("c")
		putRows(t, rows, "a")
		for _, r := range []store.Range{{}, {Limit: 1, Reverse: true}} {
			wantError(t, errorOf(rows.DeleteRange(ctx, r)), store.ErrInvalidRequest)
		}
		for _, query := range []string{"prefix=", "prefix", "from=", "to=", "from=a&to="} {
			request := must(http.NewRequestWithContext(ctx, http.MethodDelete, "http://"+n.Addr()+"/v1/collections/c?"+query, http.NoBody))(t)
			answer, err := checkedHTTP(t).Do(request)
			if err != nil {
				t.Fatal(err)
			}
			if _ = answer.Body.Close(); answer.StatusCode != http.StatusBadRequest {
				t.Errorf("%s: status %d", query, answer.StatusCode)
			}
		}
		conn := channelTo(t, n.Addr())
		service, empty := dynamov1.NewCollectionsClient(conn), []byte("")
		for _, r := range []*dynamov1.CollectionRequest{{Prefix: empty}, {From: empty}, {From: []byte("a"), To: empty}} {
			r.Collection = []byte("c")
			if _, err := service.Delete(ctx, r); status.Code(err) != codes.InvalidArgument {
				t.Errorf("%v: %v", r, err)
			}
		}
		if all := must(service.Delete(ctx, &dynamov1.CollectionRequest{Collection: []byte("c")}))(t); all.Rows != 1 {
			t.Errorf("%d rows were left for a delete without a selector", all.Rows)
		}
	})
}

// channelTo returns a gRPC connection that is closed at the end of the test.
func channelTo(t *testing.T, addr string) *grpc.ClientConn {
	t.Helper()
	conn := must(grpc.NewClient("passthrough:///"+addr,
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(testnode.Dialer(t))))(t)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

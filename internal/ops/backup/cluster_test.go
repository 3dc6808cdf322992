package backup_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/server/httpapi"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// cluster is a store in memory behind the HTTP servers of several nodes.
type cluster struct {
	t      testing.TB
	status telemetry.ClusterStatus
	nodes  *backup.Nodes
	page   int  // most keys of a page
	slices bool // the cluster accepts them

	mu         sync.Mutex // guards the fields below
	sets       map[string]version.Siblings
	guarded    map[string]clientop.GuardedValue // by store key
	failed     int                              // requests to fail before others succeed
	noMajority int                              // lists of guarded keys to refuse before others succeed
	lost       int                              // restored keys that are written, but whose answer is lost
	lostSlices int                              // the same for slices
	repeats    int                              // restored keys that have the versions of a failed slice
	partial    int                              // from the list with this number on, an owner that is not filled answers; 0: never
	above      uint64                           // the highest GuardedWrite.Above of the writes without a value
	asked      map[clientop.Op]int
	said       []string
	// meanwhile has values that clients write in place of those that they have read, just before a
	// restoration writes the key.
	meanwhile map[string]string
}

func newCluster(t testing.TB, number uint64, partitions int) *cluster {
	t.Helper()
	layout, err := ring.Form(partitions, 1, []ring.Member{{ID: "n1", Weight: 1}, {ID: "n2", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t, page: 7, sets: map[string]version.Siblings{}, guarded: map[string]clientop.GuardedValue{}, asked: map[clientop.Op]int{}}
	c.status = telemetry.ClusterStatus{Self: "n1", Cluster: number, Layouts: core.LayoutState{Live: []*ring.Layout{layout}}}
	var addrs []string
	for i := range 2 {
		s := httpapi.New(httpapi.Options{
			Backend: c, Logger: slog.New(slog.DiscardHandler),
			Limits: rules.Limits{
				Replicas: func() int { return 1 }, MaxValueBytes: 1 << 20, Timeout: time.Minute,
			},
		})
		h := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			s.ServeHTTP(&cutter{ResponseWriter: w, c: c}, r)
		}))
		t.Cleanup(h.Close)
		addrs = append(addrs, h.Listener.Addr().String())
		c.status.Members = append(c.status.Members, telemetry.MemberStatus{ID: id.Node(fmt.Sprint("n", i+1)), Addr: addrs[i]})
	}
	c.connect(t)
	return c
}

// connect begins a command with the present status.
func (c *cluster) connect(t testing.TB) {
	st := c.nodestatus()
	c.nodes = backup.NewNodes(&st, c.status.Members[0].Addr, nodehttp.Options{}, func(line string) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.said = append(c.said, line)
	})
	t.Cleanup(c.nodes.Close)
}

func (c *cluster) nodestatus() nodestatus.Status { return nodestatus.Of(c.status, time.UTC) }

// cutter cuts the connection in the middle of an answer instead of failing a request.
type cutter struct {
	http.ResponseWriter
	c       *cluster
	written int
}

func (w *cutter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *cutter) Write(b []byte) (int, error) {
	if w.written > 0 && w.c.fails() {
		_, _ = w.ResponseWriter.Write(b[:len(b)/2])
		panic(http.ErrAbortHandler)
	}
	w.written += len(b)
	return w.ResponseWriter.Write(b)
}

// fails reports whether a request is to fail.
func (c *cluster) fails() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failed > 0 {
		c.failed--
		return true
	}
	return false
}

// count returns how many requests of a kind the nodes have had.
func (c *cluster) count(op clientop.Op) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.asked[op]
}

func (c *cluster) Refuses(clientop.Connection, clientop.Op, kvstore.Key, time.Duration) contract.Code {
	return contract.CodeOK
}

func (c *cluster) Status() telemetry.ClusterStatus { return c.status }

func (c *cluster) Do(_ context.Context, q *clientop.Request, _ time.Duration) clientop.Result {
	if c.fails() {
		return clientop.Result{Code: contract.CodeQuorum, Outcome: clientop.Unknown}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.asked[q.Op]++
	set := c.sets[q.Key.String()]
	switch q.Op {
	case clientop.OpGet:
		set = expiry.ReadAt(set, time.Now().UnixNano())
		if len(set.Live()) == 0 {
			return clientop.Result{Code: contract.CodeNotFound, Set: set, Context: set.Clock}
		}
		return clientop.Result{Code: contract.CodeOK, Set: set, Context: set.Clock}
	case clientop.OpRestore:
		return c.restoreKey(q)
	case clientop.OpRestoreSlice:
		return c.restoreSlice(q)
	case clientop.OpList:
		result := clientop.Result{Code: contract.CodeOK, Page: c.list(q)}
		if c.partial > 0 && c.asked[q.Op] >= c.partial {
			result.Incomplete = true // without Options.Partial too, like a node of release 0.9
		}
		return result
	case clientop.OpGuardedGet, clientop.OpGuardedWrite, clientop.OpGuardedList:
		return c.doGuarded(q)
	default:
		c.t.Errorf("unexpected %v", q.Op)
		return clientop.Result{Code: contract.CodeRefused}
	}
}

// mint stores the writes of a key, unless it has them.
func (c *cluster) mint(key kvstore.Key, context version.Clock, writes []version.Write) {
	set, actor := c.sets[key.String()], version.Actor{Node: "n1", Epoch: version.Epoch{Start: c.status.Cluster, Seq: 1}}
	if _, repeated := set.Find(writes[0].ID); repeated {
		return
	}
	if value, ok := c.meanwhile[key.String()]; ok {
		set, _ = set.Put(set.Clock, actor, version.Write{Data: []byte(value)})
	}
	c.sets[key.String()], _ = set.PutAll(context, actor, writes)
}

// writeResult returns the result of a write that was stored. lost is the number of answers that are still to be lost.
func writeResult(lost *int) clientop.Result {
	if *lost > 0 {
		*lost--
		return clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}
	}
	return clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written}
}

func (c *cluster) restoreKey(q *clientop.Request) clientop.Result {
	if !q.Restore.Minted.IsEmpty() {
		c.repeats++
	}
	c.mint(q.Key, q.Context, q.Restore.Writes)
	return writeResult(&c.lost)
}

func (c *cluster) restoreSlice(q *clientop.Request) clientop.Result {
	if !c.slices {
		return clientop.NotExecuted(contract.CodeUnsupported)
	}
	l, sent := c.status.Layouts.Reading(), new(clientop.Page)
	for i, k := range q.Slice {
		if l.At(k.Key.Position()) != l.At(q.Position()) || i > 0 && q.Slice[i-1].Key.Compare(k.Key) >= 0 {
			c.t.Errorf("key %d of a slice is out of order, or of another partition", i)
		}
		c.mint(k.Key, version.Clock{}, k.Writes)
		sent.Items = append(sent.Items, clientop.Item{Key: k.Key, Set: c.sets[k.Key.String()]})
	}
	result := writeResult(&c.lostSlices)
	result.Page = sent
	return result
}

func (c *cluster) list(q *clientop.Request) *clientop.Page {
	page := &clientop.Page{Done: true}
	for key, set := range c.sets {
		if k := kvstore.NewKey(key); k.Position() >= q.Range.First && k.Position() <= q.Range.Last && k.Compare(q.Range.After) > 0 {
			if !q.List.Data {
				set = set.Shape()
			}
			page.Items = append(page.Items, clientop.Item{Key: k, Set: set})
		}
	}
	slices.SortFunc(page.Items, func(a, b clientop.Item) int { return a.Key.Compare(b.Key) })
	if len(page.Items) > c.page {
		page.Items, page.Done = page.Items[:c.page], false
		page.Through = page.Items[c.page-1].Key
	}
	return page
}

// put writes a value. An empty context makes it a sibling.
func (c *cluster) put(key string, context version.Clock, w version.Write) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w.Timestamp = int64(len(w.Data)) + 1
	c.sets[key], _ = c.sets[key].Put(context, version.Actor{Node: "n1", Epoch: version.Epoch{Start: c.status.Cluster, Seq: 1}}, w)
}

func (c *cluster) overwrite(key, value string) {
	c.put(key, c.sets[key].Clock, version.Write{Data: []byte(value)})
}

func (c *cluster) remove(key string) { c.put(key, c.sets[key].Clock, version.Write{Tombstone: true}) }

// values returns the values of all keys, with their times. Long ones are shortened.
func (c *cluster) values() map[string][]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := map[string][]string{}
	for key, set := range c.sets {
		for _, v := range backup.RecordOf(kvstore.NewKey(key), set, time.Now().UnixNano()).Values {
			text := string(v.Data)
			if len(text) > 100 {
				text = fmt.Sprintf("%d bytes with the hash %x", len(text), sha256.Sum256(v.Data))
			}
			out[key] = append(out[key], fmt.Sprint(text, ", written at ", v.Timestamp, ", ends at ", v.Expires))
		}
	}
	return out
}

// fill writes keys of all kinds.
func (c *cluster) fill() {
	later := time.Now().Add(time.Hour).UnixNano()
	for i := range 100 {
		c.overwrite(fmt.Sprint("key-", i), fmt.Sprint("value-", i))
	}
	c.overwrite("\xff\x00\r\n", "binary")
	c.overwrite("empty", "")
	c.overwrite(strings.Repeat("k", id.MaxKeyBytes), "long")
	c.overwrite("deleted", "x")
	c.remove("deleted")
	c.put("ends", version.Clock{}, version.Write{Data: []byte("soon"), Expires: later})
	c.put("ended", version.Clock{}, version.Write{Data: []byte("late"), Expires: 1})
	for i := range id.MaxSiblings {
		c.put("siblings", version.Clock{}, version.Write{Data: bytes.Repeat([]byte{byte(i)}, i), Expires: later * int64(i%2)})
	}
	for range 5 {
		c.put("large", version.Clock{}, version.Write{Data: make([]byte, 1<<20)})
	}
}

// take makes a backup.
func (c *cluster) take(path string, since ...string) backup.Info {
	c.t.Helper()
	info, err := c.tryTake(c.t.Context(), &backup.TakeOptions{Path: path, Since: since})
	if err != nil {
		c.t.Fatal(err)
	}
	return info
}

// tryTake completes the options of a backup, and makes it.
func (c *cluster) tryTake(ctx context.Context, o *backup.TakeOptions) (backup.Info, error) {
	o.Nodes, o.Status, o.Progress = c.nodes, new(c.nodestatus()), func(backup.Progress) {}
	return backup.Take(ctx, o)
}

// restore restores files, and returns the result without the lists.
func (c *cluster) restore(o *backup.RestoreOptions) *backup.Restoration {
	c.t.Helper()
	o.Nodes, o.Progress = c.nodes, func(uint64, int64, int64) {}
	r, err := backup.Restore(c.t.Context(), o)
	if err != nil {
		c.t.Fatal(err)
	}
	return r
}

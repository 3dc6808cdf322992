//go:build long || race || simbugs

package library

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/dynamo-kv/dynamo"
	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/ops/bench/resp"
	"github.com/dynamo-kv/dynamo/internal/server/top"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// These tests give whole nodes a reason to be slow, beside the usual clients. The true cause must stand first in its table. Most
// run in virtual time, so that the load of the machine cannot add another cause.

// getJSON decodes an answer of the first node.
func (l *lab) getJSON(path, query string, into any) {
	l.t.Helper()
	c := nodehttp.New(nodehttp.Options{Dial: l.net.Dialer("operator")})
	defer c.Close()
	a := must(c.Do(l.t.Context(), &nodehttp.Request{Addr: "n1:7171", Path: path, Query: query}, top.MaxReportBytes))(l.t)
	if err := json.Unmarshal(a.Body, into); err != nil || a.Status != http.StatusOK {
		l.t.Fatalf("%s: %v: %s", path, err, a.Body)
	}
}

func (l *lab) top() (r top.Report) {
	l.t.Helper()
	l.getJSON("/v1/top", "limit=100", &r)
	return r
}

// redisAt returns a function that sends a command of Redis from a host to machine i, always over the same connection.
func (l *lab) redisAt(from string, i int) func(args ...any) {
	db := resp.New([]string{l.hosts[i].name + ":7171"}, 100, 1, l.net.Dialer(from), credentials.Credentials{})
	l.t.Cleanup(db.Close)
	return func(args ...any) {
		l.t.Helper()
		if _, err := db.Command(l.t.Context(), args...); err != nil {
			l.t.Errorf("%.20v: %v", args, err)
		}
	}
}

// besideClients runs a test with three nodes, whose usual clients have worked for some time. Tests with large values
// use the engine memory, because large files make the simulated disks slow.
func besideClients(t *testing.T, engine string, test func(t *testing.T, l *lab)) {
	t.Helper()
	inLab(t, 3, 1, func(c *dynamo.Config) { c.StorageEngine = engine }, func(t *testing.T, l *lab) {
		defer l.work()()
		l.pass(5 * time.Second)
		test(t, l)
	})
}

func TestTopFindsLargeMap(t *testing.T) {
	long.Only(t)
	besideClients(t, "memory", func(t *testing.T, l *lab) {
		shop := l.redisAt("shop", 1)
		for i := range 6 {
			shop("HSET", "catalog", fmt.Sprint(i), strings.Repeat("x", 600_000))
		}
		l.pass(top.Window) // these writes no longer count
		for range 3 {
			l.getJSON("/v1/maps/catalog", "", new(any))
		}
		r := l.top()
		if got := r.KeysByBytes[0]; got.Text != "catalog" || got.Requests != 3 || got.Size/100_000 != 36 {
			t.Errorf("by bytes: %+v", got)
		}
		if got := r.ClientsByBytes[0]; got.Address != "operator" {
			t.Errorf("by bytes: %+v", got)
		}

		// Small changes move few bytes, but show the size of the map too.
		l.pass(top.Window)
		for range 200 {
			shop("HINCRBY", "catalog", "visits", "1")
		}
		if got := l.top().KeysByRequests[0]; got.Text != "catalog" || got.Size/100_000 != 36 {
			t.Errorf("by requests: %+v", got)
		}
	})
}

func TestTopFindsBusyKeyAndClient(t *testing.T) {
	long.Only(t)
	besideClients(t, "pebble", func(t *testing.T, l *lab) {
		// The increments of many clients share few writes, and each of them counts.
		var visitors sync.WaitGroup
		for i := range 30 {
			visitor := l.redisAt(fmt.Sprint("web", i), i%3)
			visitors.Go(func() {
				visitor("SELECT", "2")
				visitor("INCR", "visits")
				visitor("INCR", "visits")
			})
		}
		visitors.Wait()

		// The crawler uses all nodes, and no key twice.
		cfg := client.DefaultConfig()
		cfg.Dial = l.net.Dialer("crawler")
		crawler := must(client.New(t.Context(), []string{"n1:7171"}, cfg))(t)
		defer crawler.Close()
		for i := range 500 {
			must(crawler.Put(t.Context(), fmt.Sprint("page/", i), nil, nil))(t)
		}

		r := l.top()
		if got := r.KeysByRequests[0]; got.Text != "visits" || got.Database != 2 || got.Requests != 60 {
			t.Errorf("the busiest key: %+v", got)
		}
		if got := r.ClientsByRequests[0]; got.Address != "crawler" || got.Interface != top.Frames || got.Requests < 500 {
			t.Errorf("the busiest client: %+v", got)
		}
	})
}

func TestTopFindsTwoSlowDisks(t *testing.T) {
	besideClients(t, "pebble", func(t *testing.T, l *lab) {
		l.hosts[1].worn.Store(int64(30 * time.Millisecond))
		l.hosts[2].worn.Store(int64(40 * time.Millisecond))
		defer l.pass(time.Second) // until the last slow sync has ended
		defer l.hosts[1].worn.Store(0)
		defer l.hosts[2].worn.Store(0)
		l.pass(10 * time.Second)

		r := l.top()
		if n := r.Nodes; n[0].ID != "n3" || n[1].ID != "n2" || n[1].Sync < 4*n[2].Sync {
			t.Errorf("nodes: %+v", n)
		}
		causes := map[string]int{}
		for _, q := range r.Slow {
			causes[q.WaitedFor]++
		}
		blamesHealthyNode := causes["the disk of n1"]+causes["the peer n1"] > 0
		if causes["the disk of n2"] == 0 || causes["the peer n2"] == 0 || blamesHealthyNode {
			t.Errorf("slow requests have waited for %v", causes)
		}
	})
}

func TestTopFindsBackup(t *testing.T) {
	long.Only(t)
	besideClients(t, "memory", func(t *testing.T, l *lab) {
		for i := range 200 {
			must(l.hosts[0].node.Put(t.Context(), fmt.Sprint("stored/", i), make([]byte, 10_000), nil))(t)
		}
		l.pass(top.Window) // these writes no longer count
		var status nodestatus.Status
		l.getJSON("/v1/status", "", &status)
		nodes := backup.NewNodes(&status, "n1:7171", nodehttp.Options{Dial: l.net.Dialer("vault")}, func(string) {})
		defer nodes.Close()
		must(backup.Take(t.Context(), &backup.TakeOptions{Nodes: nodes, Status: &status, Out: io.Discard, Progress: func(backup.Progress) {}}))(t)

		r := l.top()
		if got := r.ClientsByBytes[0]; got.Interface != top.Backup || got.Address != "vault" || got.Bytes < 2_000_000 {
			t.Errorf("by bytes: %+v", got)
		}
		backsUp := func(n top.Node) bool { return slices.Index(n.Background, "backup") == 0 }
		if !slices.ContainsFunc(r.Nodes, backsUp) {
			t.Errorf("nodes: %+v", r.Nodes)
		}
		l.pass(11 * time.Second)
		if later := l.top().Nodes; slices.ContainsFunc(later, backsUp) {
			t.Errorf("after the backup: %+v", later)
		}
	})
}

// holdKey holds a guarded key of database 1, as a transaction does whose node has failed before the commit.
func (l *lab) holdKey(key string) {
	l.t.Helper()
	do := func(op clientop.Op, key string, step clientop.GuardedStep) (stamp uint64) {
		step.ID = 7
		q := &clientop.Request{Op: op, Key: kvstore.NewKey(key), Guarded: &clientop.Guarded{Database: 1, Step: &step}}
		r := testaccess.Service(l.hosts[0].node).Parts().Runtime.Do(l.t.Context(), q, 10*time.Second)
		if r.Code != contract.CodeOK && r.Code != contract.CodeNotFound {
			l.t.Fatalf("%+v: %v", step, r.Code)
		}
		return r.Guarded.Stamp
	}
	last := key + "-last"
	do(clientop.OpGuardedWrite, key, clientop.GuardedStep{
		Kind: clientop.HoldStep, Stamp: do(clientop.OpGuardedGet, key, clientop.GuardedStep{}), Writes: true,
		Last: kvstore.NewKey(last), LastStamp: do(clientop.OpGuardedGet, last, clientop.GuardedStep{}),
	})
}

// The cause is the same at the node that proposes for the key, and at those that forward to it.
func TestTopFindsHeldKey(t *testing.T) {
	inLab(t, 3, 1, nil, func(t *testing.T, l *lab) {
		for i := range l.hosts {
			shop := l.redisAt("shop", i)
			shop("SELECT", "1")
			key := fmt.Sprint("stock", i)
			l.holdKey(key)
			shop("SET", key, "a secret")
			got := l.top().Slow[0]
			if got.Node != l.hosts[i].name || got.Operation != "SET" || got.Text != key || got.Cause != "held_key" {
				t.Errorf("at n%d: %+v", i+1, got)
			}
			shop("SLOWLOG", "RESET")
		}
	})
}

func TestTopNamesSilentNode(t *testing.T) {
	inLab(t, 3, 1, nil, func(t *testing.T, l *lab) {
		l.split(2)
		if _, err := l.hosts[0].node.Put(t.Context(), "cart", nil, nil, dynamo.WithW(3), dynamo.Strict()); err == nil {
			t.Fatal("three nodes have stored the write")
		}
		r := l.top()
		if got := r.Nodes[0]; got.ID != "n3" || got.Error == "" || r.Nodes[1].Error != "" {
			t.Errorf("nodes: %+v", r.Nodes)
		}
		if len(r.Slow) != 1 || r.Slow[0].Peer != "n3" || r.Slow[0].Error == "" {
			t.Errorf("slow: %+v", r.Slow)
		}
	})
}

// Each interface counts once, for its user. Only a user who may read a key sees its name.
func TestTopWithUsers(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		const secret = "the-right-secret"
		hash := must(users.Hash(secret))(t)
		cfg := testnode.Config(1)
		cfg.Users = filepath.Join(t.TempDir(), "users.txt")
		if err := os.WriteFile(cfg.Users, []byte("ann "+hash+" read write\nbob "+hash+" read=cart/ write admin\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		n := testnode.Start(t, "n1", cfg)
		ctx := t.Context()
		web := nodehttp.New(nodehttp.Options{Dial: testnode.Dialer(t)})
		defer web.Close()
		getAs := func(user, path string) []byte {
			r := &nodehttp.Request{Addr: n.Addr(), Path: path, Header: map[string]string{"Authorization": "Bearer " + user + ":" + secret}}
			return must(web.Do(ctx, r, top.MaxReportBytes))(t).Body
		}
		const key = "session/private"
		must(n.Put(ctx, key, []byte("the value"), nil))(t)
		must(n.Collection("cart/1").Put(ctx, "private", nil, nil))(t)
		getAs("ann", "/v1/kv/"+key)

		config := clientConfig(t)
		config.User = "ann"
		config.Secret = secret
		c := must(client.New(ctx, []string{n.Addr()}, config))(t)
		defer c.Close()
		must(c.Get(ctx, key))(t)

		conn := channelTo(t, n.Addr())
		asAnn := metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer ann:"+secret)
		must(dynamov1.NewKVClient(conn).Get(asAnn, &dynamov1.GetRequest{Key: []byte(key)}))(t)

		dial := testnode.Dialer(t)
		redis := resp.New([]string{n.Addr()}, 100, 1, dial, credentials.Credentials{Name: "ann", Secret: secret})
		defer redis.Close()
		must(redis.Command(ctx, "GETDEL", key))(t)

		var r top.Report
		body := getAs("ann", "/v1/top")
		if err := json.Unmarshal(body, &r); err != nil {
			t.Fatal(err)
		}
		if got := r.KeysByRequests[0]; got.Text != key || got.Requests != 5 || strings.Contains(string(body), "the value") {
			t.Errorf("ann sees %s", body)
		}
		for _, via := range []string{top.HTTP, top.Frames, top.GRPC, top.Redis} {
			if !slices.ContainsFunc(r.ClientsByRequests, func(c top.BusyClient) bool { return c.Interface == via && c.User == "ann" }) {
				t.Errorf("ann is no client of %s: %+v", via, r.ClientsByRequests)
			}
		}
		seen := string(getAs("bob", "/v1/top"))
		if strings.Contains(seen, "private") || !strings.Contains(seen, `"hidden":true`) || !strings.Contains(seen, `"kind":"collection","key":"cart/1"`) {
			t.Errorf("bob sees %s", seen)
		}
		if !strings.Contains(seen, `"user":"ann"`) {
			t.Errorf("an admin does not see the other users in %s", seen)
		}
		getAs("bob", "/v1/kv/cart/2")
		if seen := string(getAs("ann", "/v1/top")); strings.Contains(seen, "bob") || !strings.Contains(seen, `"name":"(hidden)"`) {
			t.Errorf("ann, who is no admin, sees %s", seen)
		}
		if strings.Contains(string(getAs("ann", "/metrics")), "private") {
			t.Error("the metrics have the name of a key")
		}
	})
}

// Commands for different guarded keys wait for two peers that have just become silent. No key is held.
func TestTopBlamesSilentPeersForGuardedKeys(t *testing.T) {
	inLab(t, 3, 1, nil, func(t *testing.T, l *lab) {
		commands := [][]any{{"KEYS", "*"}, {"FLUSHDB"}}
		for i := range 8 {
			commands = append(commands, []any{"SET", fmt.Sprint("written", i), "v"}, []any{"GET", fmt.Sprint("read", i)})
		}
		shop := l.redisAt("shop", 0)
		shop("SELECT", "2")
		shop("SET", "first", "v")
		l.pass(5 * time.Second)
		shop("SLOWLOG", "RESET")
		l.split(0)
		var clients sync.WaitGroup
		for _, command := range commands {
			clients.Go(func() {
				db := resp.New([]string{"n1:7171"}, 100, 1, l.net.Dialer("shop"), credentials.Credentials{})
				defer db.Close()
				_, _ = db.Command(t.Context(), "SELECT", "2")
				_, _ = db.Command(t.Context(), command...) // it fails
			})
		}
		clients.Wait()
		slow := l.top().Slow
		if len(slow) != len(commands) {
			t.Errorf("%d of %d commands were slow", len(slow), len(commands))
		}
		for _, q := range slow {
			if q.Cause != "peer" || q.Peer == "" {
				t.Errorf("%s %s has waited for %s", q.Operation, q.Text, q.WaitedFor)
			}
		}
	})
}

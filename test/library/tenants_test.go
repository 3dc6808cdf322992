//go:build long || race

package library

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/ops/bench/resp"
	"github.com/dynamo-kv/dynamo/internal/server/top"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

const tenantSecret = "the-right-secret"

// sharedNode is a node with the users db0, db1 and db2, who have all rights in one database each, and ops, who has them everywhere.
type sharedNode struct {
	t       *testing.T
	addr    string
	logFile string // has the warnings
}

func startSharedNode(t *testing.T) *sharedNode {
	t.Helper()
	hash := must(users.Hash(tenantSecret))(t)
	lines := []byte("ops " + hash + " read write admin\n")
	for database := range 3 {
		lines = fmt.Appendf(lines, "db%[1]d %[2]s read@%[1]d write@%[1]d admin@%[1]d\n", database, hash)
	}
	cfg := testnode.Config(1)
	cfg.Users = filepath.Join(t.TempDir(), "users.txt")
	if err := os.WriteFile(cfg.Users, lines, 0o600); err != nil {
		t.Fatal(err)
	}
	log := must(os.Create(filepath.Join(t.TempDir(), "log")))(t)
	t.Cleanup(func() { _ = log.Close() })
	cfg.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	n := testnode.Start(t, "n1", cfg)
	testnode.AwaitReady(t, n)
	return &sharedNode{t, n.Addr(), log.Name()}
}

// http sends a request such as "GET /v1/kv/a". r may have its body and headers.
func (n *sharedNode) http(user, request string, r nodehttp.Request) nodehttp.Answer {
	web := nodehttp.New(nodehttp.Options{Dial: testnode.Dialer(n.t)})
	defer web.Close()
	r.Addr = n.addr
	r.Method, r.Path, _ = strings.Cut(request, " ")
	r.Path, r.Query, _ = strings.Cut(r.Path, "?")
	if r.Header == nil {
		r.Header = map[string]string{}
	}
	r.Header["Authorization"] = "Bearer " + user + ":" + tenantSecret
	return must(web.Do(n.t.Context(), &r, 1<<20))(n.t)
}

// redis sends commands, which semicolons separate, over a new connection. It stops at the first error.
func (n *sharedNode) redis(user, commands string) error {
	dial := testnode.Dialer(n.t)
	db := resp.New([]string{n.addr}, 0, 1, dial, credentials.Credentials{Name: user, Secret: tenantSecret})
	defer db.Close()
	for command := range strings.SplitSeq(commands, ";") {
		var args []any
		for word := range strings.FieldsSeq(command) {
			args = append(args, word)
		}
		if _, err := db.Command(n.t.Context(), args...); err != nil {
			return err
		}
	}
	return nil
}

// wantOnly checks that a request is forbidden for all users except ops and one other.
func (n *sharedNode) wantOnly(allowed string, request any, isForbidden func(user string) bool) {
	n.t.Helper()
	for _, user := range []string{"db0", "db1", "db2", "ops"} {
		if want := user != allowed && user != "ops"; isForbidden(user) != want {
			n.t.Errorf("%v as %s: forbidden is %v", request, user, !want)
		}
	}
}

func TestDatabaseRightsOverHTTP(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := startSharedNode(t)
		for allowed, requests := range map[string][]string{
			"db0": {"PUT /v1/kv/a", "GET /v1/kv/a?db=2", "GET /v1/keys", "GET /v1/ttl/a", "GET /v1/explain/a", "GET /v1/range/a", "GET /v1/sets/s", "GET /v1/content/a", "POST /v1/content/a"},
			"db1": {"PUT /v1/guarded/a", "GET /v1/guarded", "GET /v1/ttl/a?db=1", "GET /v1/content/a?db=1", "POST /v1/content/a?db=1"},
			"db2": {"PUT /v1/guarded/page?db=2", "GET /v1/guarded/a?db=2&wait=1ms", "GET /v1/guarded?db=2", "DELETE /v1/ttl/a?db=2", "GET /v1/explain/a?db=2"},
			"ops": {"GET /v1/backup?partition=0", "POST /v1/restore", "GET /v1/sizes", "POST /v1/layout/cancel", "GET /v1/guarded/a?db=258"},
		} {
			for _, request := range requests {
				n.wantOnly(allowed, request, func(user string) bool {
					return n.http(user, request, nodehttp.Request{}).Status == http.StatusForbidden
				})
			}
		}
		if a := n.http("db2", "GET /v1/guarded/a?db=2&db=1", nodehttp.Request{}); a.Status != http.StatusBadRequest {
			t.Errorf("a request with two databases has the status %d", a.Status)
		}
		n.wantOnly("db2", "the name of a key in top", func(user string) bool {
			return !strings.Contains(string(n.http(user, "GET /v1/top", nodehttp.Request{}).Body), `"page"`)
		})
	})
}

func TestDatabaseRightsOverRedis(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := startSharedNode(t)
		for allowed, requests := range map[string][]string{
			"db0": {"SET a v GET", "DBSIZE", "MULTI; INCR n; EXEC", "SELECT 100; SET a v GET"},
			"db1": {"SELECT 1; SET a v GET", "SELECT 2; MULTI; SELECT 1; DEL a; SELECT 2; EXEC"},
			"db2": {"SELECT 2; FLUSHDB", "SELECT 2; DBSIZE", "SELECT 2; EVAL return(1) 2 a b", "SELECT 2; WATCH a"},
			"ops": {"SELECT 2; PUBLISH news m", "SLOWLOG RESET"},
		} {
			for _, request := range requests {
				n.wantOnly(allowed, request, func(user string) bool { return strings.Contains(fmt.Sprint(n.redis(user, request)), "needs the right") })
			}
		}
		const want = "the user db2 needs the right write for all keys in database 3, and has read@2 write@2 admin@2"
		if err := n.redis("db2", "SELECT 3; FLUSHDB"); !strings.Contains(fmt.Sprint(err), want) {
			t.Error(err)
		}
	})
}

func TestDatabaseRightsOverGRPC(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := startSharedNode(t)
		conn := channelTo(t, n.addr)
		as := func(user string) context.Context {
			return metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+user+":"+tenantSecret)
		}
		key := []byte("a")
		get := &dynamov1.GetRequest{Key: key}
		wait := &dynamov1.GuardedGetRequest{Key: key, Database: 2, Wait: &dynamov1.Wait{Time: 1e6}}
		list := &dynamov1.GuardedKeysRequest{}
		for _, call := range []struct {
			allowed, method string
			request, reply  any
		}{
			{"db0", "KV/Get", get, new(dynamov1.GetReply)},
			{"db0", "Expiry/Get", &dynamov1.GetExpiryRequest{Key: key}, new(dynamov1.ExpiryReply)},
			{"db2", "Expiry/Set", &dynamov1.SetExpiryRequest{Key: key, Database: 2}, new(dynamov1.ExpiryReply)},
			{"db1", "Guarded/Keys", list, new(dynamov1.KeysReply)},
			{"db2", "Guarded/Get", wait, new(dynamov1.GuardedValue)},
		} {
			n.wantOnly(call.allowed, call.method, func(user string) bool {
				return status.Code(conn.Invoke(as(user), "/dynamo.v1."+call.method, call.request, call.reply)) == codes.PermissionDenied
			})
		}
		for allowed, request := range map[string]*dynamov1.Request{
			"db0": {Id: 1, Op: &dynamov1.Request_Get{Get: get}},
			"db1": {Id: 1, Op: &dynamov1.Request_GuardedKeys{GuardedKeys: list}},
			"db2": {Id: 1, Op: &dynamov1.Request_GuardedGet{GuardedGet: wait}},
		} {
			n.wantOnly(allowed, request, func(user string) bool {
				stream := must(dynamov1.NewKVClient(conn).Stream(as(user)))(t)
				if err := stream.Send(&dynamov1.Requests{Requests: []*dynamov1.Request{request}}); err != nil {
					t.Fatal(err)
				}
				for {
					if replies := must(stream.Recv())(t).Replies; len(replies) > 0 {
						return strings.Contains(replies[0].String(), "needs the right")
					}
				}
			})
		}
	})
}

func TestAuditLog(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := startSharedNode(t)
		send := func(user, request string, r nodehttp.Request) {
			if a := n.http(user, request, r); a.Status != http.StatusOK {
				t.Fatalf("%s: %s", request, a.Body)
			}
		}
		if err := n.redis("db2", "SELECT 2; FLUSHDB"); err != nil {
			t.Fatal(err)
		}
		if err := n.redis("ops", "FLUSHDB"); err != nil {
			t.Fatal(err)
		}
		send("db1", "GET /v1/guarded?prefix=listed/", nodehttp.Request{})
		send("db1", "GET /v1/guarded?prefix=lock/", nodehttp.Request{Header: map[string]string{"Dynamo-Confirm-Deletes": "default"}})
		for _, list := range []string{"/v1/guarded?db=0&prefix=zero/", "/v1/keys?prefix=ordinary/"} {
			send("ops", "GET "+list, nodehttp.Request{Header: map[string]string{"Dynamo-Confirm-Deletes": "default"}})
		}
		block := nodehttp.Request{Body: backup.NewCodec(1<<20).AppendBlock(nil, new(backup.Block))}
		for partition := range 2 { // all requests of a transfer share one line
			send("ops", fmt.Sprint("GET /v1/backup?partition=", partition), nodehttp.Request{})
			send("ops", "POST /v1/restore?dry_run=true", block)
			send("ops", "POST /v1/restore?replace=true", block)
		}
		send("ops", "POST /v1/layout/fallbacks?limit=1", nodehttp.Request{})
		send("ops", "POST /v1/layout?replicas=1&r=1&w=1", nodehttp.Request{})

		log := regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllString(string(must(os.ReadFile(n.logFile))(t)), "CLIENT")
		want := []string{
			"audit=flush user=db2 address=CLIENT interface=redis database=2",
			"audit=flush user=db2 address=CLIENT interface=redis database=2 outcome=done",
			"audit=flush user=ops address=CLIENT interface=redis database=0",
			"audit=flush user=ops address=CLIENT interface=redis database=0 outcome=done",
			"audit=delete_prefix user=db1 address=CLIENT interface=http prefix=lock/ database=1",
			"audit=delete_prefix user=ops address=CLIENT interface=http prefix=zero/ database=0",
			"audit=delete_prefix user=ops address=CLIENT interface=http prefix=ordinary/ database=100",
			"audit=backup user=ops address=CLIENT",
			`audit=restore user=ops address=CLIENT interface=restore prefix="" replace=true`,
			"audit=change user=ops address=CLIENT",
			"audit=change user=ops address=CLIENT",
			"audit=change user=ops address=CLIENT",
			"audit=change user=ops address=CLIENT",
		}
		if got := regexp.MustCompile(`audit=.*`).FindAllString(log, -1); !slices.EqualFunc(got, want, strings.HasPrefix) {
			t.Errorf("the log is:\n%s", log)
		}
		for _, end := range []string{"fallbacks=1\n", "fallbacks=1 outcome=done\n", "r=1 w=1 copies=[]\n", "r=1 w=1 copies=[] outcome=done\n"} {
			if !strings.Contains(log, end) {
				t.Errorf("no line ends with %q:\n%s", end, log)
			}
		}
	})
}

// A job sends few commands, but they cost more than the many gets of a web server. A slow machine only adds to the job's time.
func TestTopFindsExpensiveCommands(t *testing.T) {
	t.Parallel()
	testnode.UseSockets(t, "it compares CPU times")
	var keys strings.Builder
	for i := range 5000 {
		fmt.Fprintf(&keys, " key%d v", i)
	}
	for name, job := range map[string]struct{ setup, command string }{
		"script":       {"PING", "SELECT 1; EVAL string.rep('a',1e5):gsub('.','b') 1 report"},
		"message":      {"PING", "PUBLISH news " + strings.Repeat("m", 500_000)},
		"list":         {"SELECT 100; MSET" + keys.String(), "SELECT 100; DBSIZE"},
		"guarded list": {"SELECT 2; MSET" + keys.String(), "SELECT 3; RANDOMKEY"}, // it passes all keys of database 2
	} {
		n := startSharedNode(t)
		for _, commands := range []string{
			job.setup, "CLIENT SETNAME web" + strings.Repeat("; GET a", 100), "CLIENT SETNAME job" + strings.Repeat(";"+job.command, 10),
		} {
			if err := n.redis("ops", commands); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		var r top.Report
		if err := json.Unmarshal(n.http("ops", "GET /v1/top", nodehttp.Request{}).Body, &r); err != nil {
			t.Fatal(err)
		}
		named := slices.DeleteFunc(r.ClientsByCPU, func(c top.BusyClient) bool { return c.Name == "" })
		t.Logf("%s: %+v", name, named)
		if len(named) != 2 || named[0].Name != "job" {
			t.Errorf("%s: the job is not the first client", name)
		}
	}
}

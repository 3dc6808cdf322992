//go:build long

package library

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/dynamo-kv/dynamo"
	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/store"
)

// awaitWatchers waits until the metrics of a node count a number of watches and waiting reads.
func awaitWatchers(t *testing.T, n *dynamo.Node, want int) {
	t.Helper()
	eventually.Reaches(t, fmt.Sprint(want, " watchers"), func() (sum int) {
		for _, family := range gather(t, n) {
			for _, m := range family.GetMetric() {
				if family.GetName() == "dynamo_watchers" {
					sum += int(m.GetGauge().GetValue())
				}
			}
		}
		return sum
	}, func(got int) bool { return got <= want && got >= want-want/10 }) // of many, some are always between two requests
}

// openLines sends a GET with names and values of headers. Its answer stays open until the test ends.
func openLines(t *testing.T, n *dynamo.Node, path string, headers ...string) (status int, lines *bufio.Scanner) {
	t.Helper()
	r := must(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addr()+path, http.NoBody))(t)
	r.Close = true
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	answer := must(checkedHTTP(t).Do(r))(t) //nolint:bodyclose // the end of the context closes it
	return answer.StatusCode, bufio.NewScanner(answer.Body)
}

// One client has all watches that a node allows, or many that get a large row. Its other requests work meanwhile.
func TestManyWatchesOfOneClient(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		for watches, size := range map[int]int{rules.MaxWatchers: 10, 300: 1_000_000} {
			n := testnode.StartAlone(t)
			c := connect(t, n).Collection("inbox")
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			var all sync.WaitGroup
			for range watches {
				all.Go(func() {
					for e, err := range c.Watch(ctx, "") {
						if err == nil && e.Kind == store.EventRow && len(e.Row.Values[0].Data) == size {
							return
						}
					}
					t.Error("a watch has ended without the row")
				})
			}
			awaitWatchers(t, n, watches)
			must(c.Put(ctx, "r", make([]byte, size), nil))(t)
			must(c.Get(ctx, "r"))(t)
			all.Wait()
			cancel()
			awaitWatchers(t, n, 0)
		}
	})
}

func TestCancelledWaitsHoldNothing(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		c := connect(t, n)
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		all.Go(func() { _, _ = c.Get(ctx, "k", client.WaitWhile(nil, time.Minute)) })
		all.Go(func() { _, _ = c.Collection("c").Get(ctx, "r", client.WaitWhile(nil, time.Minute)) })
		awaitWatchers(t, n, 2)
		began := time.Now()
		cancel()
		all.Wait()
		if awaitWatchers(t, n, 0); time.Since(began) > 30*time.Second {
			t.Errorf("the node has waited for %v", time.Since(began))
		}
	})
}

func TestWatchesLeaveStreamsOfGRPC(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		value := bytes.Repeat([]byte("v"), 2*rules.SmallBytes)
		must(n.Collection("c").Put(t.Context(), "r", value, nil))(t)
		rows := dynamov1.NewRowsClient(channelTo(t, n.Addr()))
		watch := func() (*dynamov1.WatchReply, error) {
			return must(rows.Watch(t.Context(), &dynamov1.WatchRequest{Collection: []byte("c")}))(t).Recv()
		}
		for range 100 {
			if m := must(watch())(t); !m.Anew || len(m.Rows) != 1 || !bytes.Equal(m.Rows[0].Content.Values[0].Data, value) {
				t.Fatalf("the first message is %.200s", m)
			}
		}
		if _, err := watch(); !strings.Contains(fmt.Sprint(err), "use another connection") {
			t.Errorf("a further watch gets %v", err)
		}
		must(rows.Range(t.Context(), &dynamov1.RangeRequest{Collection: []byte("c")}))(t)
	})
}

func TestMetricsOfRangesAndWatches(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		cfg := testnode.Config(1)
		cfg.MaxConnections = 30
		n := testnode.Start(t, "n1", cfg)
		putRows(t, n.Collection("c"), "1")
		wantRange(t, n.Collection("c"), store.Range{}, []string{"1"})
		for range 28 {
			openLines(t, n, "/v1/watch/c")
		}
		var lines []string
		for _, want := range []string{
			`watchers{kind="watch"} 27`, "watchers_refused_total 1", "watch_resets_total 0",
			`requests_total{op="range",status="ok"} 1`, `request_duration_seconds_count{op="range"} 1`,
		} {
			lines = append(lines, "dynamo_"+want+"\n")
		}
		metrics := awaitMetrics(t, n, lines...)
		if strings.Contains(metrics, `dynamo_request_steps_total{op="watch",status="ok"} 0`) {
			t.Error("no step of a watch was counted")
		}
	})
}

func TestEventStreamResumes(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		// watch returns the events until the watch is current, and the ID that a browser then has.
		watch := func(query, id string) (events, lastID string) {
			_, lines := openLines(t, n, "/v1/watch/c"+query, "Accept", "text/event-stream", "Last-Event-ID", id)
			for !strings.Contains(events, `"current"`) && lines.Scan() {
				events += lines.Text() + "\n"
				if id, ok := strings.CutPrefix(lines.Text(), "id: "); ok {
					lastID = id
				}
			}
			return events, lastID
		}
		const list = "id: reset\ndata: {\"reset\":true}\n\ndata: {\"row\":\"1\""
		putRows(t, n.Collection("c"), "1")
		events, id := watch("", "")
		if !strings.Contains(events, list) {
			t.Errorf("a new watch has\n%s", events)
		}
		putRows(t, n.Collection("c"), "2")
		if events, _ = watch("?cursor=outdated", id); strings.Contains(events, "reset") || !strings.Contains(events, `data: {"row":"2"`) {
			t.Errorf("a resumed watch has\n%s", events)
		}
		if events, _ = watch("?cursor="+id, "reset"); !strings.Contains(events, list) {
			t.Errorf("a watch that was cut after a reset has\n%s", events)
		}
	})
}

// No interface gives a waiting user what is written after the user has lost the right.
func TestWaitersLoseTheirRights(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		const secret, bearer = "the right secret", "Bearer ann:the right secret"
		cfg, hash := testnode.Config(1), must(users.Hash(secret))(t)
		cfg.Users = filepath.Join(t.TempDir(), "users.txt")
		allow := func(rights string) {
			if err := os.WriteFile(cfg.Users, []byte("ann "+hash+" "+rights+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		allow("read")
		n, config, ctx := testnode.Start(t, "n1", cfg), clientConfig(t), t.Context()
		config.User, config.Secret = "ann", secret
		c, kv := must(client.New(ctx, []string{n.Addr()}, config))(t), dynamov1.NewKVClient(channelTo(t, n.Addr()))
		t.Cleanup(c.Close)
		var all sync.WaitGroup
		for path, tag := range map[string]string{"kv/k?": `"0."`, "rows/k?row=r&": `"0."`, "guarded/k?": `"0"`} {
			all.Go(func() {
				if code, _ := openLines(t, n, "/v1/"+path+"wait=1m", "Authorization", bearer, "If-None-Match", tag); code != http.StatusForbidden {
					t.Errorf("%s gets %d", path, code)
				}
			})
		}
		all.Go(func() { wantError(t, errorOf(c.Get(ctx, "k", client.WaitWhile(nil, time.Minute))), store.ErrForbidden) })
		all.Go(func() {
			m := &dynamov1.GetRequest{Key: []byte("k"), Wait: &dynamov1.Wait{Time: uint64(time.Minute)}}
			if _, err := kv.Get(metadata.AppendToOutgoingContext(ctx, "authorization", bearer), m); status.Code(err) != codes.PermissionDenied {
				t.Errorf("a call of gRPC gets %v", err)
			}
		})
		all.Go(func() {
			for e, err := range c.Collection("k").Watch(ctx, "") {
				if err == nil && e.Kind == store.EventRow {
					t.Error("a watch gets the row")
				}
			}
		})
		awaitWatchers(t, n, 6)
		allow("write")
		eventually.Reaches(t, "the node reads the file", func() int {
			code, _ := openLines(t, n, "/v1/kv/k", "Authorization", bearer)
			return code
		}, func(code int) bool { return code == http.StatusForbidden })
		putRows(t, n.Collection("k"), "r")
		must(n.Put(ctx, "k", []byte("new"), nil))(t)
		all.Wait() // the guarded key does not change, and its wait ends too
	})
}

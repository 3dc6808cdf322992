//go:build long || race || simbugs

package library

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/store"
)

// onBothGuarded runs a test with an embedded node, and with a client of another one.
func onBothGuarded(t *testing.T, test func(t *testing.T, s store.GuardedStore, n *dynamo.Node)) {
	t.Helper()
	t.Run("node", func(t *testing.T) {
		testnode.Run(t, func(t *testing.T) {
			n := testnode.StartAlone(t)
			test(t, n, n)
		})
	})
	t.Run("client", func(t *testing.T) {
		testnode.Run(t, func(t *testing.T) {
			n := testnode.StartAlone(t)
			test(t, connect(t, n), n)
		})
	})
}

// errorOf returns the error of a call.
func errorOf[T any](_ T, err error) error { return err }

// wantLost checks that a write has lost against a version.
func wantLost(t *testing.T, err error, present uint64) {
	t.Helper()
	wantError(t, err, store.ErrConditionFailed)
	e, _ := errors.AsType[*store.Error](err)
	if lost, ok := errors.AsType[*store.ConditionError](err); !ok || lost.Version != present || e.Outcome != store.NotWritten {
		t.Errorf("%v has the cause %v and the outcome %q; want the version %d", err, lost, e.Outcome, present)
	}
}

// wantGuarded checks the value and the version of a guarded key.
func wantGuarded(t *testing.T, g *store.Guarded, data string, version uint64) {
	t.Helper()
	if v := must(g.Get(t.Context()))(t); string(v.Data) != data || v.Version != version {
		t.Errorf("the key has %.40q with version %d; want %.40q with %d", v.Data, v.Version, data, version)
	}
}

// increment is a function for Change that adds one to a number.
func increment(old store.GuardedValue) ([]byte, error) {
	if !old.Exists() {
		return []byte("1"), nil
	}
	n, err := strconv.Atoi(string(old.Data))
	return []byte(strconv.Itoa(n + 1)), err
}

func TestGuardedConditions(t *testing.T) {
	t.Parallel()
	onBothGuarded(t, func(t *testing.T, s store.GuardedStore, _ *dynamo.Node) {
		ctx, g := t.Context(), s.Guarded("lock")
		wantError(t, errorOf(g.Get(ctx)), store.ErrKeyNotFound)
		wantLost(t, errorOf(g.Put(ctx, nil, store.IfExists())), 0)
		created := must(g.Put(ctx, []byte("ann"), store.IfMissing()))(t)
		wantLost(t, errorOf(g.Put(ctx, []byte("bob"), store.IfMissing())), created)
		wantGuarded(t, g, "ann", created)

		end := time.Now().Add(time.Hour)
		changed := must(g.Put(ctx, nil, store.IfVersion(created), store.WithExpires(end)))(t)
		wantGuarded(t, g, "", changed)
		wantLost(t, errorOf(g.Delete(ctx, store.IfVersion(created))), changed)
		kept := must(g.Change(ctx, func(store.GuardedValue) ([]byte, error) { return []byte("cat"), nil }, store.KeepExpiry()))(t)
		if v := must(g.Get(ctx))(t); !v.Expires.Equal(end) || string(v.Data) != "cat" {
			t.Errorf("the key has %+v; want the end %v", v, end)
		}

		deleted := must(g.Change(ctx, func(store.GuardedValue) ([]byte, error) { return nil, store.ErrDelete }))(t)
		wantLost(t, errorOf(g.Delete(ctx, store.IfExists())), 0)
		again := must(g.Put(ctx, nil, store.IfVersion(0)))(t)
		wantGrowing(t, 0, created, changed, kept, deleted, again)
	})
}

func wantGrowing(t *testing.T, versions ...uint64) {
	t.Helper()
	for i := 1; i < len(versions); i++ {
		if versions[i] <= versions[i-1] {
			t.Fatalf("the versions do not grow: %v", versions)
		}
	}
}

// Ordinary keys and each database have their own keys, which HTTP sees too.
func TestGuardedDatabases(t *testing.T) {
	t.Parallel()
	onBothGuarded(t, func(t *testing.T, s store.GuardedStore, n *dynamo.Node) {
		ctx, second := t.Context(), store.WithDatabase(2)
		must(s.Put(ctx, "a/1", []byte("ordinary"), nil))(t)
		for _, key := range []string{"a/1", "a/2", "a/gone", "b/1"} {
			must(s.Guarded(key).Put(ctx, []byte("first"), store.IfMissing()))(t)
		}
		must(s.Guarded("a/gone").Delete(ctx))(t)
		must(s.Guarded("a/1", second).Put(ctx, []byte("second"), store.IfMissing()))(t)
		for want, keys := range map[string][]string{
			"a/1":         must(keysOf(s.Keys(ctx, "")))(t),
			"a/1 a/2":     must(keysOf(s.GuardedKeys(ctx, "a/")))(t),
			"a/1 a/2 b/1": must(keysOf(s.GuardedKeys(ctx, "", store.WithCursor(new(string)))))(t),
			"":            must(keysOf(s.GuardedKeys(ctx, "b/", second)))(t),
		} {
			if slices.Sort(keys); strings.Join(keys, " ") != want {
				t.Errorf("the keys are %q; want %s", keys, want)
			}
		}
		for target, want := range map[string]string{
			"/v1/kv/a/1": "ordinary", "/v1/guarded/a/1": "first", "/v1/guarded/a/1?db=2": "second", "/v1/guarded?db=2": `{"keys":[{"key":"a/1"}]}`,
		} {
			if status, body := ask(t, n, http.MethodGet, target); status != http.StatusOK || strings.TrimSpace(body) != want {
				t.Errorf("%s: %d %s; want %s", target, status, body, want)
			}
		}
	})
}

func TestRefusedGuardedRequests(t *testing.T) {
	t.Parallel()
	onBothGuarded(t, func(t *testing.T, s store.GuardedStore, _ *dynamo.Node) {
		ctx, g := t.Context(), s.Guarded("k")
		wantError(t, errorOf(s.Put(ctx, "k", nil, nil, store.IfMissing())), store.ErrInvalidRequest, "only allowed for guarded keys")
		wantError(t, errorOf(keysOf(s.Keys(ctx, "", store.WithDatabase(2)))), store.ErrInvalidRequest, "only allowed for guarded keys")
		wantError(t, errorOf(keysOf(s.GuardedKeys(ctx, "", store.WithR(1)))), store.ErrInvalidRequest, "do not apply to guarded keys")
		wantError(t, errorOf(s.Guarded("").Get(ctx)), store.ErrInvalidRequest, "the key is empty")
		wantError(t, errorOf(g.Put(ctx, nil, store.WithExpires(time.Unix(5, 0)))), store.ErrInvalidRequest, "which is in the past")
		largest := bytes.Repeat([]byte("v"), clientop.SmallGuardedBytes)
		wantError(t, errorOf(g.Put(ctx, append(largest, 'v'))), store.ErrTooLarge)
		wantGuarded(t, g, string(largest), must(g.Put(ctx, largest))(t))
	})
}

// A set of a Redis client cannot be read, but replaced.
func TestGuardedSetIsNoValue(t *testing.T) {
	t.Parallel()
	onBothGuarded(t, func(t *testing.T, s store.GuardedStore, n *dynamo.Node) {
		ctx, g := t.Context(), s.Guarded("k")
		set := &clientop.Guarded{Database: 1, Write: clientop.GuardedWrite{Value: clientop.GuardedValue{Type: types.Set, Data: []byte("members")}}}
		r := must(testaccess.Service(n).Do(ctx, &clientop.Request{Op: clientop.OpGuardedWrite, Key: kvstore.NewKey("k"), Guarded: set}, time.Minute))(t)
		wantError(t, errorOf(g.Get(ctx)), store.ErrWrongType, "Redis")
		wantError(t, errorOf(g.Change(ctx, increment)), store.ErrWrongType)
		wantGuarded(t, g, "v", must(g.Put(ctx, []byte("v"), store.IfVersion(r.Guarded.Version)))(t))
	})
}

// Of many callers at all nodes and through a client, one takes a lock, and each change counts once.
func TestOneGuardedWriteWins(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		const callers, changes = 32, 3
		nodes := testnode.StartCluster(t, 4, testnode.Config(3))
		stores := []store.GuardedStore{nodes[0], nodes[1], nodes[2], nodes[3], connect(t, nodes[0])}
		var winners atomic.Int32
		var running sync.WaitGroup
		for i := range callers {
			s := stores[i%len(stores)]
			running.Go(func() {
				if _, err := s.Guarded("lock").Put(t.Context(), fmt.Append(nil, i), store.IfMissing()); err == nil {
					winners.Add(1)
				} else if !errors.Is(err, store.ErrConditionFailed) {
					t.Error(err)
				}
				for range changes {
					if _, err := s.Guarded("count").Change(t.Context(), increment); err != nil {
						t.Error(err)
					}
				}
			})
		}
		running.Wait()
		if count := must(stores[0].Guarded("count").Get(t.Context()))(t); winners.Load() != 1 || string(count.Data) != strconv.Itoa(callers*changes) {
			t.Errorf("%d callers have the lock, and %s of %d changes count", winners.Load(), count.Data, callers*changes)
		}
	})
}

// Each engine keeps values and versions over a restart, also with encryption. The value is long enough to be compressed.
func TestGuardedKeysOnEachEngine(t *testing.T) {
	t.Parallel()
	value := strings.Repeat("secret-value ", 1000)
	for _, driver := range engines.Drivers() {
		for _, keyFile := range []string{"", "../../internal/storage/engines/testdata/disk.key"} {
			if driver.Name == "memory" {
				continue // keeps nothing, and the other tests use it
			}
			t.Run(driver.Name+" "+filepath.Base(keyFile), func(t *testing.T) {
				t.Parallel()
				testnode.Run(t, func(t *testing.T) {
					ctx, c := t.Context(), testnode.Config(1)
					c.StorageEngine, c.StoragePath, c.EncryptionKeyFile = driver.Name, t.TempDir(), keyFile
					n := testnode.Start(t, "n1", c)
					kept := must(n.Guarded("secret-key").Put(ctx, []byte(value)))(t)
					must(n.Guarded("gone").Put(ctx, nil))(t)
					deleted := must(n.Guarded("gone").Delete(ctx))(t)
					stop(t, n)
					if keyFile != "" {
						if found := showing(t, c.StoragePath, "secret-"); len(found) > 0 {
							t.Errorf("the key or the value is readable in %q", found)
						}
					}
					n = testnode.Start(t, "n1", c)
					wantGuarded(t, n.Guarded("secret-key"), value, kept)
					if keys := must(keysOf(n.GuardedKeys(ctx, "")))(t); !slices.Equal(keys, []string{"secret-key"}) {
						t.Errorf("the keys are %q", keys)
					}
					wantGrowing(t, deleted, must(n.Guarded("gone").Put(ctx, nil, store.IfMissing()))(t))
				})
			})
		}
	}
}

// If-Match and If-None-Match have lists of tags, and a proxy may have changed a tag.
func TestListsOfETags(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		for _, c := range []struct {
			method, header, tags string // $ stands for the present version
			status               int
		}{
			{"GET", "If-None-Match", `"1", W/"$" ,, "a,b"`, 304},
			{"GET", "If-None-Match", `"$-gzip"`, 200},
			{"GET", "If-Match", `"1","$"`, 200},
			{"GET", "If-Match", `"1","2"`, 412},
			{"PUT", "If-Match", `"1", "$"`, 204},
			{"PUT", "If-Match", `$, "x", 1`, 204},
			{"DELETE", "If-Match", `"$", "0"`, 204},
			{"PUT", "If-Match", `"$-gzip"`, 412},
			{"DELETE", "If-Match", `"1", "2"`, 412},
		} {
			key := n.Guarded("k")
			before := must(key.Put(t.Context(), []byte("old")))(t)
			r := must(http.NewRequestWithContext(t.Context(), c.method, "http://"+n.Addr()+"/v1/guarded/k", nil))(t)
			r.Header.Set(c.header, strings.ReplaceAll(c.tags, "$", strconv.FormatUint(before, 10)))
			r.Close = true
			answer, err := checkedHTTP(t).Do(r)
			if err != nil {
				t.Fatal(err)
			}
			_ = answer.Body.Close()
			_, err = key.Put(t.Context(), nil, store.IfVersion(before))
			if written := err != nil; answer.StatusCode != c.status || written != (c.status == http.StatusNoContent) {
				t.Errorf("%s with %s: %s gets %d, want %d; the next write gets %v", c.method, c.header, c.tags, answer.StatusCode, c.status, err)
			}
		}
	})
}

//go:build long || race || simbugs

package library

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/ops/migrate"
	"github.com/dynamo-kv/dynamo/internal/ops/salvage"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// salvageFirst salvages the first node, which is stopped, and starts it again.
func (l *lab) salvageFirst() salvage.Result {
	l.t.Helper()
	h := l.hosts[0]
	o := storage.Options{Dir: filepath.Join("dynamo-data", "n1"), FS: h.disk.FS(), KeyFile: h.config.EncryptionKeyFile}
	result, err := salvage.Run(l.t.Context(), o, func(salvage.Progress) {})
	if err != nil {
		l.t.Fatal(err)
	}
	l.start(0)
	l.pass(30 * time.Second)
	return result
}

// countOlder returns how many keys of writeTwoTables have their first value at a node. All others must have the second one.
func countOlder(t *testing.T, n *dynamo.Node) (older int) {
	t.Helper()
	for i := range blockKeys {
		switch got := own(t, n, fmt.Sprint("k", i)); {
		case slices.Equal(got, []string{blockValue(i, 0)}):
			older++
		case !slices.Equal(got, secondValues(i)):
			t.Errorf("key %d has %d wrong values", i, len(got))
		}
	}
	return older
}

// fillOf returns what a node reports about its disk.
func fillOf(n *dynamo.Node) core.Fill {
	status := testaccess.Service(n).Parts().Runtime.Status()
	return status.Member(status.Self).Fill
}

// A salvage of a single node costs only the keys of the damaged block.
func TestSalvageOfOnlyCopy(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	for folder, keyFile := range pebbleFolders() {
		t.Run(folder, func(t *testing.T) {
			inLab(t, 1, 1, func(c *dynamo.Config) { c.N, c.R, c.W, c.EncryptionKeyFile = 1, 1, 1, keyFile }, func(t *testing.T, l *lab) {
				l.writeTwoTables()
				h := l.hosts[0]
				l.stop(h.node, h.slow)
				l.flipTable(folder, inData)
				result := l.salvageFirst()
				if older, f := countOlder(t, h.node), fillOf(h.node); older == 0 || older >= result.Keys || f.IsFilling() || f.Kept != core.KeptNone {
					t.Errorf("%d keys have older values after %+v, and the node reports %+v", older, result, f)
				}
			})
		})
	}
}

// A table without its footer takes the records of the cluster and of guarded keys along. The node does not start, and does
// not panic. After a salvage it has the older table, and the versions of guarded keys still grow.
func TestSalvageOfWholeTable(t *testing.T) {
	race.Skip(t)
	inLab(t, 1, 1, func(c *dynamo.Config) { c.N, c.R, c.W, c.ScrubInterval = 1, 1, 1, time.Minute }, func(t *testing.T, l *lab) {
		h := l.hosts[0]
		first := must(h.node.Guarded("lock").Put(t.Context(), []byte("held")))(t)
		l.writeTwoTables()
		h.slow.Store(false)
		l.flipTable("pebble", inFooter)
		<-h.node.Done()
		if err := h.node.Err(); !strings.Contains(fmt.Sprint(err), "dynamo salvage") {
			t.Errorf("the node ends with %v", err)
		}
		if result := l.salvageFirst(); countOlder(t, h.node) != blockKeys || result.Guarded != 1 {
			t.Errorf("not all keys have their first values after %+v", result)
		}
		accept := &clientop.Change{Kind: clientop.AcceptLoss, Force: true}
		if _, _, err := testaccess.Service(h.node).Change(t.Context(), accept, false, time.Minute); err != nil {
			t.Fatal(err)
		}
		l.awaitGuarded(h.node, "lock")
		if next := must(h.node.Guarded("lock").Put(t.Context(), nil, dynamo.IfVersion(first)))(t); next <= first {
			t.Errorf("version %d follows %d", next, first)
		}
	})
}

// The only other owner gets an empty disk, and its refill meets the damage. Both nodes wait until the operator has salvaged the
// kept tables, or removed them.
func TestLastCopyInKeptTables(t *testing.T) {
	long.Only(t)
	for _, salvages := range []bool{true, false} {
		log := new(output)
		change := func(c *dynamo.Config) { c.N, c.Logger = 2, slog.New(slog.NewTextHandler(log, nil)) }
		inLab(t, 2, 1, change, func(t *testing.T, l *lab) {
			l.writeTwoTables()
			a, b := l.hosts[0], l.hosts[1]
			l.stop(b.node, b.slow)
			l.stop(a.node, a.slow)
			l.flipTable("pebble", inData)
			b.disk = faultfs.NewDisk()
			for i, h := range l.hosts {
				l.start(i)
				h.slow.Store(false)
			}
			l.await("the request for a salvage", func() bool { return fillOf(a.node).Kept == core.KeptNeeded })
			if l.pass(time.Minute); !fillOf(b.node).IsFilling() || strings.Count(log.String(), "use dynamo salvage") != 1 {
				t.Fatalf("the new disk reports %+v:\n%s", fillOf(b.node), log)
			}
			l.wantAnswer(0, http.MethodGet, "/metrics", http.StatusOK, "\ndynamo_salvage_needed 1")
			l.wantAnswer(1, http.MethodGet, "/v1/status", http.StatusOK, `"needs_salvage":true`)
			dir := filepath.Join("dynamo-data", "n1")
			if salvages {
				l.stop(a.node, a.slow)
				if _, err := migrate.Run(t.Context(), migrate.Options{Dir: dir, To: "lss", FS: a.disk.FS()}, engines.Drivers()...); !strings.Contains(fmt.Sprint(err), "keeps damaged tables") {
					t.Fatalf("a migration ends with %v", err)
				}
				if result, older := l.salvageFirst(), countOlder(t, b.node); older >= result.Keys {
					t.Errorf("%d keys have older values after %+v", older, result)
				}
			} else if err := a.disk.FS().RemoveAll(filepath.Join(dir, "pebble", "kept")); err != nil {
				t.Fatal(err)
			}
			l.await("both refills", func() bool { return !fillOf(a.node).IsFilling() && !fillOf(b.node).IsFilling() })
		})
	}
}

// Records vanish from a store without any damaged file. The saved hash tree and the cache hide that, until scrubbing compares
// them with the store.
func TestScrubbingFindsLostRecords(t *testing.T) {
	for _, cached := range []bool{true, false} {
		inLab(t, 3, 1, func(c *dynamo.Config) { c.ScrubInterval = time.Minute }, func(t *testing.T, l *lab) {
			h := l.hosts[0]
			put(t, h.node, "k", "v", nil, dynamo.WithW(3))
			must(h.node.Collection("inbox").Put(t.Context(), "1", []byte("v"), nil, dynamo.WithW(3)))(t)
			l.stop(h.node, h.slow)
			l.start(0)
			h.slow.Store(false)
			if testnode.AwaitReady(t, h.node); cached {
				own(t, h.node, "k")
			}
			parts := testaccess.Service(h.node).Parts()
			lost := []kvstore.Write{{Key: kvstore.NewKey("k").Data(), Delete: true}}
			_, err := parts.Engine.Scan(nil, nil, kvstore.Limit{Keys: 1 << 20, Bytes: 1 << 30}, func(key, _ []byte) bool {
				if _, kind, _, ok := kvstore.ParseRowIndexKey(key); ok && kind == kvstore.RowPage {
					lost = append(lost, kvstore.Write{Key: key, Delete: true})
				}
				return true
			})
			if err = errors.Join(err, storage.Commit(parts.Engine, kvstore.Sync, lost...)); err != nil || len(lost) != 2 {
				t.Fatalf("%d records are removed: %v", len(lost), err)
			}
			l.pass(90 * time.Second)
			for _, w := range lost {
				if _, err := parts.Engine.Get(w.Key); err != nil {
					t.Errorf("the record %q: %v; cached: %v", w.Key, err, cached)
				}
			}
			if wrong := parts.Runtime.Status().Trees.Wrong; wrong < 2 {
				t.Errorf("%d faults were counted, want both", wrong)
			}
		})
	}
}

//go:build long || race

package engines_test

import (
	"flag"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

var kills = flag.Int("storage.kills", 16, "number of processes that TestKill kills, for all engines together")

// TestKill kills processes that use the durable engines. Each engine has a data
// directory, and each start gets random options.
func TestKill(t *testing.T) {
	long.Only(t)
	var durable []storagetest.Subject
	for _, s := range subjects() {
		if s.Durable {
			durable = append(durable, s)
		}
	}
	killed, batches := 0, 0
	for i, s := range durable {
		loops := (*kills + i) / len(durable) // the sum over all engines is kills
		t.Run(s.Name, func(t *testing.T) {
			began := time.Now()
			killed += loops
			batches += storagetest.Process(t, loops, func(t testing.TB, dir string, start uint64) storage.Engine {
				e, err := s.Open(filepath.Join(dir, "data"), vfs.OS(), rand.New(rand.NewPCG(start, 3)))
				if err != nil {
					t.Fatal(err)
				}
				return e
			})
			t.Logf("%v for each process", (time.Since(began) / time.Duration(max(1, loops))).Round(time.Millisecond))
		})
	}
	if !t.Failed() {
		t.Logf("%d processes killed; %d batches were acknowledged as durable, and none is lost", killed, batches)
	}
}

//go:build long || race || simbugs

package library

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// flipOn changes a byte of a value that the lss engine has stored on the disk of machine i. It
// reports whether it found the value.
func (l *lab) flipOn(i int, value string) bool {
	l.t.Helper()
	fs := l.hosts[i].disk.FS()
	dir := fs.PathJoin("dynamo-data", l.hosts[i].name, "lss")
	names, err := fs.List(dir)
	if err != nil {
		l.t.Fatal(err)
	}
	found := false
	for _, name := range names {
		if !strings.HasSuffix(name, ".seg") {
			continue
		}
		f, err := fs.OpenReadWrite(fs.PathJoin(dir, name), "")
		if err != nil {
			l.t.Fatal(err)
		}
		b, err := io.ReadAll(f)
		if at := bytes.Index(b, []byte(value)); at >= 0 {
			found = true
			_, wrote := f.WriteAt([]byte{b[at] ^ 1}, int64(at))
			err = errors.Join(err, wrote, f.Sync())
		}
		if err = errors.Join(err, f.Close()); err != nil {
			l.t.Fatal(err)
		}
	}
	return found
}

// incompressible returns n random bytes.
func incompressible(n int) string {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return string(b)
}

// A disk changes a byte of a record while its node is stopped. After a clean shutdown the node loads
// its hash trees, so these do not show the damage, and nobody reads the key. The background work
// that finds the damage restores the record from the other owners.
func TestBackgroundWorkFindsDamage(t *testing.T) {
	long.Only(t)
	const marker = "a value that must not be lost"
	for _, one := range []struct {
		finder string
		value  string // a segment that the value fills by half is not merged
	}{
		{"merging", marker},
		{"scrubbing", marker + incompressible(16<<20-len(marker))},
	} {
		t.Run(one.finder, func(t *testing.T) {
			started := 0
			change := func(c *dynamo.Config) {
				if started++; started == 3 { // the machine with the damage
					c.StorageEngine, c.ScrubInterval = "lss", time.Minute
				}
				c.RequestTimeout, c.PeerTimeout = 10*time.Second, 10*time.Second
				c.MaxValueBytes = len(one.value)
			}
			inLab(t, 3, 1, change, func(t *testing.T, l *lab) {
				// pebble waits for the disk with a locked mutex while it writes a large value. The
				// clock stands still if Control writes at the same time.
				l.pass(time.Second)
				put(t, l.hosts[0].node, "k", one.value, nil, dynamo.Overwrite(), dynamo.WithW(3))
				l.pass(10 * time.Second) // until the trees are equal and can be saved
				l.stop(l.hosts[2].node, l.hosts[2].slow)
				if !l.flipOn(2, marker) {
					t.Fatal("the value is not on the disk")
				}
				l.start(2)
				n := l.hosts[2].node
				l.pass(3 * time.Minute)
				engine := testaccess.Service(n).Parts().Engine.Stats()
				if engine.Damaged != 1 {
					t.Errorf("%d damaged records found, want 1", engine.Damaged)
				}
				if scrubbed := engine.Scrub.Found > 0; scrubbed != (one.finder == "scrubbing") {
					t.Errorf("%s did not find it: %+v", one.finder, engine.Scrub)
				}
				if values := own(t, n, "k"); len(values) != 1 || values[0] != one.value {
					t.Errorf("%d values were restored; the node: %v", len(values), n.Err())
				}
			})
		})
	}
}

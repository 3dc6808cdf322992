//go:build long || race

package migrate_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/ops/migrate"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// leftByRelease is a state in which all releases can leave a migration from lss to pebble.
type leftByRelease struct {
	name       string
	files      map[string]string // other than migration.json
	made, keep bool
	copied     bool   // the copy has all data
	owner      string // the engine in identity.json
}

// identityText returns identity.json as all releases write it.
func identityText(engine string, instance uint64) string {
	return fmt.Sprintf("{\n  \"format\": 1,\n  \"engine\": %q,\n  \"node\": \"n1\",\n  \"instance\": \"%016x\"\n}\n", engine, instance)
}

// create returns a node whose directory is in this state. It writes the files of the
// migration itself, so that they stay those of the releases.
func (s leftByRelease) create(t *testing.T) (*node, storage.Identity) {
	t.Helper()
	n, identity := memNode(t, faultfs.NewDisk().FS(), "lss")
	if s.copied {
		interruptAt(t, n, "pebble", migrate.Verifying, 1)
	} else {
		interruptAt(t, n, "pebble", migrate.Copying, 20)
	}
	files := map[string]string{
		"identity.json":  identityText(s.owner, identity.Instance),
		"migration.json": fmt.Sprintf("{\n  \"format\": 1,\n  \"from\": \"lss\",\n  \"to\": \"pebble\",\n  \"made\": %v,\n  \"keep\": %v\n}\n", s.made, s.keep),
	}
	maps.Copy(files, s.files)
	for name, text := range files {
		if err := vfs.WriteFile(n.fs, n.dir+"/"+name, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	return n, identity
}

// TestLeftByRelease uses directories in which a release has not finished a migration. A node
// must start with all data, and the migration must be completed, or go back.
func TestLeftByRelease(t *testing.T) {
	for _, s := range []leftByRelease{
		{name: "while the copy is created", owner: "lss", files: map[string]string{"migration.json.tmp": "{"}},
		{name: "while it is filled", owner: "lss", made: true},
		{name: "before the rename", owner: "lss", made: true, copied: true, files: map[string]string{"identity.json.tmp": identityText("pebble", 1)}},
		{name: "after the rename", owner: "pebble", made: true, copied: true},
		{name: "after the rename, keeping the old files", owner: "pebble", made: true, copied: true, keep: true},
	} {
		t.Run(s.name, func(t *testing.T) {
			n, identity := s.create(t)
			if err := n.check(s.owner, identity); err != nil {
				t.Errorf("a start with %s: %v", s.owner, err)
			}
			for _, to := range []string{"pebble", "lss"} {
				n, identity := s.create(t)
				if _, err := migrate.Run(t.Context(), n.options(to), n.drivers...); err != nil {
					t.Fatalf("to %s: %v", to, err)
				}
				if err := n.check(to, identity); err != nil {
					t.Errorf("a start after the migration to %s: %v", to, err)
				}
				if kept := strings.Contains(n.names(t), "-lss-migrated"); kept != s.keep {
					t.Errorf("after the migration to %s the directory has %s", to, n.names(t))
				}
			}
		})
	}
}

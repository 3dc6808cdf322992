//go:build long || race || simbugs

package library

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// own returns the values in a node's own replica of a key.
func own(t *testing.T, n *dynamo.Node, key string) (values []string) {
	t.Helper()
	r := testaccess.Service(n).Parts().Runtime.Do(t.Context(), &clientop.Request{Op: clientop.OpInspect, Key: kvstore.NewKey(key)}, time.Minute)
	for _, v := range r.Set.Live() {
		values = append(values, string(v.Data))
	}
	return values
}

// flip changes a byte of a stored value on the disk. It reports whether it found the value.
func flip(t *testing.T, dir, value string) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "lss", "*.seg"))
	if err != nil {
		t.Fatal(err)
	}
	found := false
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if at := bytes.Index(b, []byte(value)); at >= 0 {
			found = true
			b[at] ^= 1
			if err := os.WriteFile(file, b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	return found
}

// If the disk changes a byte of a record, the node loses the record. Anti-entropy restores it from
// the other owners, without a read of the key.
func TestDamagedRecordIsRestored(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		config := func(id string) *dynamo.Config {
			c := testnode.Config(3)
			c.StorageEngine, c.StoragePath = "lss", filepath.Join(dir, id)
			c.AntiEntropyInterval = 50 * time.Millisecond
			return c
		}
		nodes := []*dynamo.Node{testnode.Start(t, "n1", config("n1")), testnode.Start(t, "n2", config("n2")), testnode.Start(t, "n3", config("n3"))}
		for _, n := range nodes[1:] {
			if err := n.Join([]string{nodes[0].Addr()}); err != nil {
				t.Fatal(err)
			}
		}
		for _, n := range nodes {
			testnode.AwaitReady(t, n)
		}
		const value = "a value that must not be lost"
		put(t, nodes[0], "k", value, nil, dynamo.Overwrite(), dynamo.WithW(3))
		put(t, nodes[0], "beside", "it", nil, dynamo.Overwrite(), dynamo.WithW(3))
		stop(t, nodes[2])
		if !flip(t, config("n3").StoragePath, value) {
			t.Fatal("the value is not on the disk")
		}
		again := testnode.Start(t, "n3", config("n3"))
		testnode.AwaitReady(t, again)
		if values := own(t, again, "k"); len(values) != 0 && values[0] != value {
			t.Fatalf("the damaged record reads %q", values)
		}
		if n := testaccess.Service(again).Parts().Engine.Stats().Damaged; n != 1 {
			t.Errorf("%d damaged records counted, want 1", n)
		}
		if values := own(t, again, "beside"); len(values) != 1 {
			t.Errorf("an undamaged record reads %q", values)
		}
		eventually.Succeeds(t, "the record to be restored", func() error {
			if values := own(t, again, "k"); len(values) != 1 || values[0] != value {
				return errors.Join(fmt.Errorf("it reads %q", values), again.Err())
			}
			return nil
		})
	})
}

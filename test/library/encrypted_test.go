//go:build long || race || simbugs

package library

import (
	"bytes"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// showing returns the files of a directory that contain a text.
func showing(t *testing.T, dir, text string) (files []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		if bytes.Contains(b, []byte(text)) {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// One of three nodes is down, so the others store hints. Then all of them restart. The files of
// encrypted nodes show no key, no value and no hint. Those of a plain cluster do.
func TestEncryptedCluster(t *testing.T) {
	long.Only(t)
	t.Parallel()
	for _, keyFile := range []string{"", "../../internal/storage/engines/testdata/disk.key"} {
		t.Run(fmt.Sprintf("%q", filepath.Base(keyFile)), func(t *testing.T) {
			testnode.Run(t, func(t *testing.T) {
				const keys = 50
				dir, log := t.TempDir(), new(output)
				config := func(id string) *dynamo.Config {
					c := testnode.Config(2)
					c.W, c.R = 1, 1
					c.StorageEngine, c.StoragePath, c.EncryptionKeyFile = durableOr("lss"), filepath.Join(dir, id), keyFile
					c.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
					return c
				}
				nodes := []*dynamo.Node{testnode.Start(t, "n1", config("n1")), testnode.Start(t, "n2", config("n2")), testnode.Start(t, "n3", config("n3"))}
				for _, n := range nodes[1:] {
					if err := n.Join([]string{nodes[0].Addr()}); err != nil {
						t.Fatal(err)
					}
				}
				for _, n := range nodes { // a node that starts alone cannot end the copying
					testnode.AwaitReady(t, n)
					eventually.Reaches(t, "all copies on "+n.ID(), n.Status, func(s dynamo.Status) bool {
						waits := func(m dynamo.Member) bool { return m.State != "active" }
						return s.Layout.Stable && s.Layout.Owners == 2 && len(s.Members) == 3 && !slices.ContainsFunc(s.Members, waits)
					})
				}
				stop(t, nodes[2])
				for i := range keys {
					put(t, nodes[0], fmt.Sprint("secret-key-", i), strings.Repeat("secret-value ", 20), nil, dynamo.Overwrite())
				}
				putRows(t, nodes[0].Collection("secret-key-of-rows"), "secret-key-of-a-row")
				eventually.Reaches(t, "hints", func() uint64 { return nodes[0].Status().Hints.Bytes + nodes[1].Status().Hints.Bytes }, func(bytes uint64) bool { return bytes > 0 })
				if status, _ := ask(t, nodes[0], "GET", "/v1/kv/secret-key-x?r=none"); status != 400 {
					t.Errorf("an invalid request has the status %d", status)
				}
				stop(t, nodes[1])
				stop(t, nodes[0])
				for _, text := range []string{"secret-key-", "secret-value"} {
					if found := showing(t, dir, text); (len(found) == 0) != (keyFile != "") {
						t.Errorf("%q is readable in %q", text, found)
					}
				}
				if strings.Contains(log.String(), "secret-") != (keyFile == "") {
					t.Error("the log of an encrypted node shows keys, or that of a plain one shows none")
				}
				again := testnode.Start(t, "n1", config("n1"))
				testnode.AwaitReady(t, again)
				if own(t, again, "secret-key-1") == nil && own(t, again, "secret-key-2") == nil && own(t, again, "secret-key-3") == nil && own(t, again, "secret-key-4") == nil {
					t.Error("the node has none of its values after the restart")
				}
			})
		})
	}
}

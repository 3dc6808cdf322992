//go:build linux

package check

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestSameBytes compares two builds of one commit.
func TestSameBytes(t *testing.T) {
	var lists []string
	for _, repository := range []string{"first", "second"} {
		folder := inWork(repository, "dist", newVersion)
		if checked := onHost(t, folder, "sha256sum", "--check", "--strict", "SHA256SUMS"); strings.Count(checked, ": OK") != 6 {
			t.Errorf("the checksums are not those of an archive, two packages, an image and two clients:\n%s", checked)
		}
		lists = append(lists, onHost(t, folder, "cat", "SHA256SUMS"))
	}
	if lists[0] != lists[1] {
		t.Errorf("the builds differ:\n%s\n\n%s", lists[0], lists[1])
	}
}

func TestArchive(t *testing.T) {
	r := newRoot(t)
	onHost(t, r.folder, "tar", "--extract", "--file", released(newVersion, ".tar.gz"))
	folder := "/" + filepath.Base(released(newVersion, ""))
	r.checkVersion(folder+"/dynamo", newVersion) // without any library
	licenses, err := os.ReadFile(r.path(folder + "/THIRD-PARTY-LICENSES"))
	must(t, err)
	for _, name := range []string{"Go\n", "github.com/cockroachdb/pebble/v2 "} {
		if !strings.Contains(string(licenses), "======== "+name) {
			t.Errorf("the licence of %q is missing", name)
		}
	}
}

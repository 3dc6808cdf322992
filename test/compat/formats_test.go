//go:build long

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// TestFormatsAreListed checks that contributing/formats.md names, for each version of a format, the
// commit that introduced it.
func TestFormatsAreListed(t *testing.T) {
	manual, err := os.ReadFile(filepath.Join("..", "..", "contributing", "formats.md"))
	if err != nil {
		t.Fatal(err)
	}
	for format, newest := range map[string]int{"data directory": storage.Format, "messages between nodes": int(core.FormatNewest)} {
		for version := 1; version <= newest; version++ {
			line := regexp.MustCompile(fmt.Sprintf("(?m)^\\| %s[^|]*\\| %d \\| `[0-9a-f]{7}`", format, version))
			if !line.Match(manual) {
				t.Errorf("the table of formats in contributing/formats.md has no line with a commit for the %s, version %d", format, version)
			}
		}
	}
}

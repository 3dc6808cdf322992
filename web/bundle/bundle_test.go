package bundle

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyOurSourcesAreBundled(t *testing.T) {
	dir := t.TempDir()
	library := Files{"index.js": []byte("alert(1)"), "style.css": []byte("a { color: red }")}
	for _, folder := range []string{"node_modules/library", "ours"} {
		if err := library.Write(filepath.Join(dir, folder)); err != nil {
			t.Fatal(err)
		}
	}
	for path, allowed := range map[string]bool{
		"./ours/index.js": true, "library": false, "library/style.css": false, "./node_modules/library/index.js": false,
	} {
		if err := (Files{"main.ts": []byte(`import "` + path + `";`)}).Write(dir); err != nil {
			t.Fatal(err)
		}
		_, err := Build(filepath.Join(dir, "main.ts"), "page")
		refused := err != nil && strings.Contains(err.Error(), "only our own sources")
		if allowed && err != nil || !allowed && !refused {
			t.Errorf("importing %s gives the error %v", path, err)
		}
	}
}

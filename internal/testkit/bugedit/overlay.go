package bugedit

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
)

// overlayMark is a file that the overlay adds to package bug, for [bug.Available].
const overlayMark = "package bug\n\nfunc init() { hasOverlay = true }\n"

// WriteOverlay writes the edited files of the repository at root into dir. It returns the path of the file for the
// flag -overlay of the Go tool, which is overlay.json in dir.
func WriteOverlay(root, dir string) (string, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return "", err
	}
	dir, err = filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	all, err := allEdits()
	if err != nil {
		return "", err
	}
	sources := map[string]string{bugFolder + "/overlay.go": overlayMark}
	for folder, edits := range all {
		changed, err := editPackage(os.DirFS(root), folder, edits)
		if err != nil {
			return "", err
		}
		maps.Copy(sources, changed)
	}

	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	replacements := make(map[string]string)
	for path, source := range sources {
		// With the ending .go, a copy inside the repository would be a package of "./...".
		copied := filepath.Join(dir, strings.ReplaceAll(path, "/", "-")+".txt")
		if err := os.WriteFile(copied, []byte(source), 0o644); err != nil {
			return "", err
		}
		replacements[filepath.Join(root, path)] = copied
	}
	index, err := json.Marshal(map[string]any{"Replace": replacements})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, index, 0o644)
}

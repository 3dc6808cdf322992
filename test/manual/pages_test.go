package manual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const root = "../.."

// page is a Markdown file.
type page struct {
	path  string // relative to the root of the repository
	lines []string
}

// pages returns the README, the changelog, and the manual, and the pages for contributors.
func pages(t *testing.T) []page {
	t.Helper()
	var out []page
	for _, pattern := range []string{
		"*.md", "docs/*.md", "docs/guide/*.md", "contributing/*.md",
		"bench/*/*.md", "test/*/README.md", "internal/*/*/README.md", "internal/server/redis/*/README.md",
	} {
		paths, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			content, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			name, err := filepath.Rel(root, path)
			if err != nil {
				t.Fatal(err)
			}
			out = append(out, page{filepath.ToSlash(name), strings.Split(string(content), "\n")})
		}
	}
	if len(out) < 10 {
		t.Fatalf("%d pages are found", len(out))
	}
	return out
}

// block is a fenced block of a page.
type block struct {
	language string
	line     int // of the first line of its text
	text     string
}

// split returns the blocks of the page, and its lines with those of the blocks empty.
func (p page) split() (blocks []block, prose []string) {
	var open *block
	for i, line := range p.lines {
		mark, isFence := strings.CutPrefix(strings.TrimSpace(line), "```")
		switch {
		case isFence && open == nil:
			open = &block{language: mark, line: i + 2}
		case isFence:
			blocks = append(blocks, *open)
			open = nil
		case open != nil:
			open.text += line + "\n"
		default:
			prose = append(prose, line)
			continue
		}
		prose = append(prose, "")
	}
	return blocks, prose
}

package manual

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode"
)

// TestLinks checks that each link of the manual to a file or heading of this repository leads
// somewhere, and that the README leads to each page.
func TestLinks(t *testing.T) {
	anchors := map[string]map[string]bool{} // of each page
	all := pages(t)
	for _, p := range all {
		anchors[p.path] = p.anchors()
	}
	link := regexp.MustCompile(`\]\(([^)\s]+)\)`)
	linked := map[string][]string{} // from each page to others
	for _, p := range all {
		_, prose := p.split()
		for i, line := range prose {
			for _, m := range link.FindAllStringSubmatch(line, -1) {
				target, anchor, _ := strings.Cut(m[1], "#")
				if strings.Contains(target, "://") {
					continue
				}
				to := p.path
				if target != "" {
					to = path.Join(path.Dir(p.path), target)
				}
				if _, err := os.Stat(filepath.Join(root, filepath.FromSlash(to))); err != nil {
					t.Errorf("%s:%d: the link %s leads to no file", p.path, i+1, m[1])
				} else if anchor != "" && !anchors[to][anchor] {
					t.Errorf("%s:%d: the link %s leads to no heading", p.path, i+1, m[1])
				}
				linked[p.path] = append(linked[p.path], to)
			}
		}
	}
	reached := map[string]bool{"README.md": true}
	for next := []string{"README.md"}; len(next) > 0; next = next[1:] {
		for _, to := range linked[next[0]] {
			if !reached[to] {
				reached[to] = true
				next = append(next, to)
			}
		}
	}
	for _, p := range all {
		// The old name of a page stays only for the links of earlier releases.
		if !reached[p.path] && !anchors[p.path]["moved"] {
			t.Errorf("no link leads from the README to %s", p.path)
		}
	}
}

// TestPrintedLinks checks the links that released programs, alerts and deployment files print. Users keep these files
// after an upgrade, so never remove a line from the list. If a subject moves, leave its anchor with a link to the new place.
func TestPrintedLinks(t *testing.T) {
	list, err := os.ReadFile("testdata/printed-links.txt")
	if err != nil {
		t.Fatal(err)
	}
	exists := map[string]bool{}
	for _, p := range pages(t) {
		exists[p.path] = true
		for name := range p.anchors() {
			exists[p.path+"#"+name] = true
		}
	}
	for link := range strings.FieldsSeq(string(list)) {
		if !exists[link] {
			t.Errorf("a release prints the link %s, which leads nowhere", link)
		}
	}
}

// anchors returns the names that GitHub gives the headings of the page, and those of its HTML
// anchors.
func (p page) anchors() map[string]bool {
	out := map[string]bool{}
	named := regexp.MustCompile(`<a (?:id|name)="([^"]+)"`)
	_, prose := p.split()
	for _, line := range prose {
		for _, m := range named.FindAllStringSubmatch(line, -1) {
			out[m[1]] = true
		}
		text := strings.TrimLeft(line, "#")
		if text == line || !strings.HasPrefix(text, " ") {
			continue
		}
		name := anchor(strings.TrimSpace(text))
		unique := name
		for n := 1; out[unique]; n++ {
			unique = fmt.Sprintf("%s-%d", name, n)
		}
		out[unique] = true
	}
	return out
}

// anchor returns the name that GitHub gives a heading.
func anchor(heading string) string {
	heading = regexp.MustCompile(`\[([^]]*)\]\([^)]*\)`).ReplaceAllString(heading, "$1")
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
			return unicode.ToLower(r)
		}
		return -1
	}, heading)
}

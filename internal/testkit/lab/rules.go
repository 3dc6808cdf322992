package lab

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

// Rule is a safety rule that the laboratory can turn off.
type Rule struct {
	Bug     bug.Bug `json:"bug"`     // that turns it off
	Group   string  `json:"group"`   // the heading of its table
	Rule    string  `json:"rule"`    // what the nodes do
	Failure string  `json:"failure"` // what happens without it
}

// reachableBugs lists the seeded bugs of the rules that actions can reach. The others concern what the laboratory
// lacks, such as layout changes, datacentres and counters.
func reachableBugs() []bug.Bug {
	return []bug.Bug{
		"equal-dots", "continue-epoch", "epoch-from-merge", "prune-keeps-actor", "two-hint-records",
		"context-covers-unseen", "context-not-joined", "overwrite-own-dot", "skip-fsync-wait", "success-below-w",
		"noop-at-once", "read-undurable", "count-fallback-twice", "forward-twice", "begin-late",
		"ignore-standstill", "repeat-unasked", "repeat-replaced", "overwrite-unread",
		"hints-expire", "stale-hint-ack", "hint-without-ack", "reap-without-others", "reap-without-silent",
		"reap-volatile", "reap-early", "second-round-at-once", "changes-untracked", "serve-old-disk",
		"serve-before-confirmation", "trust-clock", "drop-new-writes", "tree-skips-apply", "repair-one-way",
	}
}

func findRule(name string) (bug.Bug, error) {
	if !slices.Contains(reachableBugs(), bug.Bug(name)) {
		return bug.None, fmt.Errorf("%.40q is no rule of the laboratory; use the name of its seeded bug, such as %s", name, "skip-fsync-wait")
	}
	return bug.Bug(name), nil
}

// Rules returns the rules with their sentences, which it reads from the READMEs of the packages in the repository.
func Rules(repository fs.FS) (all []Rule, err error) {
	paths, err := fs.Glob(repository, "internal/*/*/README.md")
	if err != nil {
		return nil, err
	}
	var pages strings.Builder
	for _, path := range paths {
		page, err := fs.ReadFile(repository, path)
		if err != nil {
			return nil, err
		}
		pages.Write(page)
	}
	byName := readTables(pages.String())
	for _, b := range reachableBugs() {
		r, ok := byName[string(b)]
		if !ok {
			return nil, fmt.Errorf("no README of a package has a rule that is shown by the bug `%s`", b)
		}
		r.Bug = b
		all = append(all, r)
	}
	return all, nil
}

// readTables returns the first row for each bug in the last column of the tables with three columns.
func readTables(pages string) map[string]Rule {
	byName, heading := make(map[string]Rule), ""
	for line := range strings.Lines(pages) {
		if strings.HasPrefix(line, "#") {
			heading = strings.TrimSpace(strings.TrimLeft(line, "#"))
		}
		cells := strings.Split(strings.TrimSpace(line), "|")
		if len(cells) != 5 {
			continue
		}
		for _, rest := range strings.Split(cells[3], "bug `")[1:] {
			name, _, _ := strings.Cut(rest, "`")
			if _, known := byName[name]; !known {
				byName[name] = Rule{Group: heading, Rule: plainText(cells[1]), Failure: plainText(cells[2])}
			}
		}
	}
	return byName
}

// plainText removes the marks of code and links from Markdown.
func plainText(markdown string) string {
	for {
		before, rest, isLink := strings.Cut(markdown, "](")
		if !isLink {
			return strings.NewReplacer("`", "", "[", "").Replace(strings.TrimSpace(markdown))
		}
		_, after, _ := strings.Cut(rest, ")")
		markdown = before + after
	}
}

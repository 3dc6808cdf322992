// Suites lists the long test suites that the changes since a commit can have broken, as targets of the
// Makefile: go run ./test/suites COMMIT. Without a commit, it lists all of them.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/dynamo-kv/dynamo/test/internal/program"
)

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) == 0 || args[0] == "" {
		for _, s := range suites() {
			fmt.Println(s.target)
		}
		return nil
	}
	changed, err := changes(ctx, args[0])
	if err != nil {
		return err
	}
	for _, s := range suites() {
		if file := s.affected(changed); file != "" {
			fmt.Println(s.target)
			fmt.Fprintf(os.Stderr, "%s runs because of %s\n", s.target, file)
		}
	}
	return nil
}

// changes returns the files that differ between a commit and the working tree, without Go files in
// which only comments differ.
func changes(ctx context.Context, commit string) (files []string, err error) {
	all, err := program.Git(ctx, "diff", "--name-only", "--no-renames", "-z", commit)
	if err != nil {
		return nil, err
	}
	untracked, err := program.Git(ctx, "ls-files", "--others", "--exclude-standard", "-z")
	if err != nil {
		return nil, err
	}
	for name := range strings.SplitSeq(strings.TrimSuffix(all+untracked, "\x00"), "\x00") {
		if name == "" {
			continue
		}
		if strings.HasSuffix(name, ".go") {
			older, errOlder := program.Git(ctx, "show", commit+":"+name)
			newer, errNewer := os.ReadFile(name)
			if errOlder == nil && errNewer == nil && sameCode([]byte(older), newer) {
				continue
			}
		}
		files = append(files, name)
	}
	return files, nil
}

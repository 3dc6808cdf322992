package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// TestManualCommands checks that the program has the commands, arguments and flags that the manual
// uses: in its examples, and where it names a command or a flag in a sentence.
func TestManualCommands(t *testing.T) {
	var paths []string
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/guide/*.md", "contributing/*.md"} {
		found, err := filepath.Glob("../../" + pattern)
		if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, found...)
	}
	known := flagsOf(newRoot())
	inline := regexp.MustCompile("`(dynamo [a-z][^`]*|--[a-z][^`]*)`")
	examples := 0
	for _, path := range paths {
		if filepath.Base(path) == "older-releases.md" {
			continue // it is a part of the changelog, which names flags that are gone
		}
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		fenced := false
		for i, line := range strings.Split(string(content), "\n") {
			if strings.HasPrefix(strings.TrimSpace(line), "```") {
				fenced = !fenced
				continue
			}
			if fenced {
				command, ok := strings.CutPrefix(strings.TrimPrefix(strings.TrimSpace(line), "$ "), "dynamo ")
				if !ok || strings.HasSuffix(command, `\`) {
					continue
				}
				examples++
				if err := accepts(command, true); err != nil {
					t.Errorf("%s:%d: dynamo %s: %v", path, i+1, command, err)
				}
				continue
			}
			for _, m := range inline.FindAllStringSubmatch(line, -1) {
				if command, ok := strings.CutPrefix(m[1], "dynamo "); ok {
					if err := accepts(command, false); err != nil {
						t.Errorf("%s:%d: %s: %v", path, i+1, m[1], err)
					}
				} else if name := regexp.MustCompile(`^--[a-z0-9-]+`).FindString(m[1])[2:]; !known[name] {
					t.Errorf("%s:%d: there is no flag --%s", path, i+1, name)
				}
			}
		}
	}
	if examples < 10 {
		t.Errorf("%d examples are found", examples)
	}
}

// accepts returns an error if the program would refuse the command line. Arguments may be missing
// unless it is complete.
func accepts(line string, complete bool) error {
	var args []string
	for _, m := range regexp.MustCompile(`'([^']*)'|(\S+)`).FindAllStringSubmatch(line, -1) {
		if strings.HasPrefix(m[2], "#") || m[2] == ">" {
			break
		}
		args = append(args, m[1]+m[2])
	}
	root := newRoot()
	cmd, rest, err := root.Find(cli.ProtectNumbers(root, args))
	if err != nil {
		return err
	}
	cmd.InitDefaultHelpFlag()
	if err := cmd.ParseFlags(rest); err != nil || !complete {
		return err
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}

// flagsOf returns the names of the flags of a command and of those below it.
func flagsOf(cmd *cobra.Command) map[string]bool {
	out := map[string]bool{"help": true}
	cmd.Flags().VisitAll(func(f *pflag.Flag) { out[f.Name] = true })
	cmd.PersistentFlags().VisitAll(func(f *pflag.Flag) { out[f.Name] = true })
	for _, below := range cmd.Commands() {
		for name := range flagsOf(below) {
			out[name] = true
		}
	}
	return out
}

// TestManualKeys runs the manual's commands for keys with a new cluster, and again with what they have left.
func TestManualKeys(t *testing.T) {
	long.Only(t)
	if runtime.GOOS == "windows" {
		t.Skip("the commands need a Unix shell")
	}
	if _, err := exec.LookPath("bash"); err != nil {
		t.Fatalf("the commands need bash; install it: %v", err)
	}
	t.Parallel()
	testnode.UseSockets(t, "the commands are processes")
	addr := testnode.StartCluster(t, 3, testnode.Config(3))[0].Addr()
	script := `set -e -o pipefail
echo cat > cat.jpg
context() { dynamo get cart --json | sed 's/.*"context":"\([^"]*\)".*/\1/'; }
`
	here := strings.NewReplacer(`\|`, "|", "127.0.0.1:7173", addr, "CONTEXT", `"$(context)"`, "2030", strconv.Itoa(time.Now().Year()+1))
	command := regexp.MustCompile("(?m)(?:^\\$ |`)((?:date \\\\\\| )?dynamo (?:put|get|delete|keys|counter|set|map|ttl)\\b[^`\n]*)")
	for _, part := range []struct{ page, from, to string }{
		{"guide/start.md", "In another terminal", "```\n\n"},
		{"cli.md", "| store a value", "\n\n"},
	} {
		page, err := os.ReadFile("../../docs/" + part.page)
		if err != nil {
			t.Fatal(err)
		}
		_, text, _ := strings.Cut(string(page), part.from)
		text, _, _ = strings.Cut(part.from+text, part.to)
		found := command.FindAllStringSubmatch(text, -1)
		if len(found) < 2 {
			t.Fatalf("%s has %d commands after %q", part.page, len(found), part.from)
		}
		for _, m := range found {
			script += here.Replace(m[1]) + "\n"
		}
	}
	for run := 1; run <= 2; run++ {
		sh := exec.CommandContext(t.Context(), "bash", "-x", "-c", script) //nolint:gosec // the commands of the manual
		sh.Dir, sh.Env = t.TempDir(), []string{"PATH=" + os.Getenv("PATH"), "GORACE=" + gorace, "DYNAMO_ADDR=" + addr}
		if out, err := sh.CombinedOutput(); err != nil {
			t.Fatalf("run %d: %v\n%s", run, err, out)
		}
	}
}

//go:build unix

package manual

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/test/internal/program"
)

// script is an example of the manual for the shell, Python or JavaScript.
type script struct {
	page, heading string   // the example is the first block after this heading
	needs         []string // programs without which the test is skipped
	run           string   // shell commands that run the file "example" and print its effect
	want          string   // their output; a console block has its own
}

func scripts() map[string]script {
	return map[string]script{
		"rows":       {page: "rows.md", heading: "# Rows and watches", needs: []string{"curl"}, run: "sh -e example"},
		"set of IDs": {page: "errors.md", heading: "### With a set of IDs", needs: []string{"curl", "jq"}, run: "sh -e example"},
		"one winner": {
			page: "guarded.md", heading: "# Guarded keys: compare-and-set and locks",
			run: "sh -e example >&2 || echo $?; dynamo get seat --guarded", want: "9 ann",
		},
		"lock": {
			page: "guarded.md", heading: "## Locks",
			run: "sh -e example >&2; dynamo get nightly-job --guarded || echo $?", want: "1",
		},
		"erase a user": {
			page: "cli.md", heading: "## Erase a user", needs: []string{"jq"},
			run: `for user in user/7 user/70; do
					dynamo map put $user/profile name Ada
					dynamo put $user/credit 5 --guarded
					dynamo put $user/inbox --row 'first row' hello
					dynamo set add $user/inbox --row tags new
				done >&2
				sh -e example >&2
				dynamo export --prefix user/ | jq -r .key | sort`,
			want: "user/70/credit user/70/inbox user/70/inbox user/70/profile",
		},
		"import and restore rows": {
			page: "backup.md", heading: "## Rows",
			run: `sh -e example | grep -c '"row":"2026-12-26"'
				dynamo backup full.bak >&2
				dynamo delete inbox/bob --row 2026-12-26
				dynamo restore full.bak --prefix inbox/bob >&2
				dynamo get inbox/bob --row 2026-12-26`,
			want: "1 hello",
		},
		"Python": {
			page: "testing.md", heading: "### Python", needs: []string{"python3"},
			run: "mv example test_app.py; python3 -m unittest test_app.AppTest.test_session",
		},
		"JavaScript": {
			page: "testing.md", heading: "### JavaScript and TypeScript", needs: []string{"node"},
			run: "mv example app.test.mjs; node --test app.test.mjs >&2",
		},
	}
}

// TestScripts runs the scripts with the real program, against one cluster of three nodes.
func TestScripts(t *testing.T) {
	long.Only(t)
	bin := t.TempDir()
	if _, err := program.Build(t.Context(), bin); err != nil {
		t.Fatal(err)
	}
	addrs := startThree(t)
	here := strings.NewReplacer("127.0.0.1:7171", addrs[0], "127.0.0.1:7172", addrs[1], "127.0.0.1:7173", addrs[2])
	env := append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "DYNAMO_ADDR="+addrs[0], "DYNAMO_PROFILE=off", "no_proxy=*")
	for name, s := range scripts() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, tool := range s.needs {
				if _, err := exec.LookPath(tool); err != nil {
					t.Fatalf("the example needs %s; install it, or use test/run long", tool)
				}
			}
			code, want := s.read(t)
			sh := exec.CommandContext(t.Context(), "sh", "-ec", s.run) //nolint:gosec // the commands of this file
			sh.Dir, sh.Env = t.TempDir(), env
			if err := os.WriteFile(filepath.Join(sh.Dir, "example"), []byte(here.Replace(code)), 0o600); err != nil {
				t.Fatal(err)
			}
			got, err := program.Output(sh)
			if err != nil {
				t.Fatal(err)
			}
			if err := equal(masked(got), masked(want)); err != nil {
				t.Error(err)
			}
		})
	}
}

// startThree starts a cluster with three replicas of each key, and returns the addresses of its nodes.
func startThree(t *testing.T) (addrs []string) {
	t.Helper()
	m := newMachine(t)
	for _, id := range []string{"n1", "n2", "n3"} {
		addrs = append(addrs, m.add(id, quickConfig(3)).Addr())
	}
	for _, node := range slices.Backward(m.nodes) {
		if err := node.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return addrs
}

// read returns the code of the example, and the output that the test expects.
func (s script) read(t *testing.T) (code, want string) {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(root, "docs", s.page))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut("\n"+string(content), "\n"+s.heading+"\n")
	blocks, _ := page{lines: strings.Split(section, "\n")}.split()
	if len(blocks) == 0 {
		t.Fatalf("%s has no example after %q", s.page, s.heading)
	}
	if blocks[0].language != "console" {
		return blocks[0].text, s.want
	}
	var commands, output strings.Builder
	for line := range strings.Lines(blocks[0].text) {
		if command, ok := strings.CutPrefix(line, "$ "); ok {
			commands.WriteString(command)
		} else {
			output.WriteString(line)
		}
	}
	return commands.String(), output.String()
}

// masked returns an output with single spaces, and without the JSON values that differ between runs.
func masked(output string) string {
	output = regexp.MustCompile(`"(timestamp|context|cursor)":"[^"]*"`).ReplaceAllString(output, "$1")
	return strings.Join(strings.Fields(output), " ")
}

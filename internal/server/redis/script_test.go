package redis_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/redis"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// step is a command in a file of testdata, with its reply. In the reply, … stands for any text.
type step struct{ command, reply string }

// readScript reads a file in which each command is a line, and its reply the next line, after a tab.
func readScript(t *testing.T, path string) (steps []step) {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(content)) {
		line = strings.TrimSuffix(line, "\n")
		reply, isReply := strings.CutPrefix(line, "\t")
		switch {
		case line == "" || line[0] == '#':
		case isReply:
			steps[len(steps)-1].reply = reply
		default:
			steps = append(steps, step{command: line})
		}
	}
	return steps
}

// words splits a command at spaces. A word in quotes has none.
func words(t *testing.T, command string) (out []string) {
	t.Helper()
	for _, word := range regexp.MustCompile(`"[^"]*"|[^ ]+`).FindAllString(command, -1) {
		out = append(out, strings.Trim(word, `"`))
	}
	return out
}

func matches(pattern, reply string) bool {
	return regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), "…", ".*") + "$").MatchString(reply)
}

func scripts(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	return files
}

func TestScripts(t *testing.T) {
	for _, file := range scripts(t) {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			testnode.Run(t, func(t *testing.T) {
				c := connect(t, testnode.StartAlone(t, func(c *dynamo.Config) {
					c.MaxMemoryBytes = 1 << 30
					switch name := filepath.Base(file); {
					case strings.HasPrefix(name, "local_"):
						localConditions(c)
					case !strings.HasPrefix(name, "guarded_") && name != "sorted_sets.txt", name == "guarded_differences.txt":
						ordinaryKeys(c)
					}
				}).Addr())
				for _, s := range readScript(t, file) {
					if got := c.do(words(t, s.command)...); !matches(s.reply, got) {
						t.Errorf("%s\ngot  %s\nwant %s", s.command, got, s.reply)
					}
				}
			})
		})
	}
}

// Every command of the table has a script, except those that need a test of their own.
func TestScriptsHaveAllCommands(t *testing.T) {
	seen := map[string]bool{"quit": true, "auth": true}
	for _, file := range scripts(t) {
		for _, s := range readScript(t, file) {
			name, _, _ := strings.Cut(s.command, " ")
			seen[strings.ToLower(name)] = true
		}
	}
	ordinary := redis.Commands(0)
	for name, refused := range redis.Commands(2) {
		if (!refused || !ordinary[name]) && !seen[name] {
			t.Errorf("no script has %s", name)
		}
	}
}

// A refused command says why, and leaves the connection usable.
func TestRefusals(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := connect(t, testnode.StartAlone(t, ordinaryKeys).Addr())
		for database := range 2 {
			c.want("+OK", "SELECT", strconv.Itoa(database))
			for name, refused := range redis.Commands(kvstore.Database(database)) {
				if !refused {
					continue
				}
				code := "-ERR "
				if strings.HasPrefix(name, "flush") {
					code = "-UNSUPPORTED "
				}
				prefix := code + strings.ToUpper(name) + " is not supported: "
				if got := c.do(name); !strings.HasPrefix(got, prefix) || len(got) < len(prefix)+20 {
					t.Errorf("%s: %s", name, got)
				}
				c.want("+PONG", "PING")
			}
		}
	})
}

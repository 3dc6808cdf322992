package checkredis

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

// record returns what MONITOR shows for commands. Those of scripts begin with "lua ".
func record(database int, commands ...string) string {
	var b strings.Builder
	for _, command := range commands {
		client := "10.0.0.7:5000"
		if rest, ok := strings.CutPrefix(command, "lua "); ok {
			client, command = "lua", rest
		}
		fmt.Fprintf(&b, "1767225600.123456 [%d %s] \"%s\"\n", database, client, strings.ReplaceAll(command, " ", `" "`))
	}
	return b.String()
}

func run(ctx context.Context, input io.Reader, args ...string) (output string, code int) {
	var out strings.Builder
	cmd := newCheck() //nolint:contextcheck // ExecuteContext passes it
	cmd.SilenceUsage = true
	cmd.SetArgs(append([]string{}, args...))
	cmd.SetIn(input)
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	code = cli.CodeOf(cmd.ExecuteContext(ctx))
	return strings.Join(strings.Fields(out.String()), " "), code
}

func TestAdvice(t *testing.T) {
	for _, test := range []struct {
		input, want string
		code        int
	}{
		{record(0, "SET secret secret EX 5", "GET secret"), "2 commands: use database 0.", 0},
		{record(5, "GET secret"), "use database 2 to 15.", 0},
		{record(0, "SET secret 1 NX"), "use database 0. DATABASE REFUSED COMMANDS 0, 2 to 15 0 - 1 0 - 100 1 SET", 0},
		{record(1, "ZADD secret 1 secret"), "use database 1. DATABASE", 0},
		{record(0, "FLUSHDB"), "use database 0.", 0},
		{record(1, "FLUSHDB"), "use database 1.", 0},
		{record(0, "SET k "+strings.Repeat("x", 1<<20+1)), "--max-value-bytes 1048577", 0},
		{record(0, "HSET k"+strings.Repeat(" f "+strings.Repeat("x", 500_000), 3)), "use database 0. DATABASE", 0},
		{record(0, "CLUSTER SLOTS", "GET secret"), "CLUSTER 1 1 the client asks for the nodes of a Redis Cluster", 1},
		{record(1, "WATCH a") + record(2, "MULTI", "SET b 1", "EXEC"), "keys of two databases", 1},
		{record(1, "WATCH a", "UNWATCH") + record(2, "MULTI", "SET b 1", "EXEC"), "use database 2 to 15.", 0},
		{record(0, "EVALSHA abc 0"), "lacks the source for 1 call", 0},
		{record(0, "EVAL return 0", "lua DEL secret", "lua DEL secret"), "use database 0.", 0},
		{record(3, "EVAL return 0", "lua SELECT 3", "lua SELECT 4"), "SELECT 1 3 a script cannot call this command", 1},
		{record(0, "GET k", "PFADD secret secret", "secret\\x1b"), "PFADD 1 2 the command does not exist here", 1},
		{record(0, "GET k") + "secret", "1 line without a whole command could not be checked; the first is line 2.", 0},
		{"NOAUTH secret\n", "the input has no commands", 2},
	} {
		text, code := run(t.Context(), strings.NewReader(test.input))
		asJSON, _ := run(t.Context(), strings.NewReader(test.input), "--json")
		if !strings.Contains(text, test.want) || code != test.code || strings.Contains(strings.ToLower(text+asJSON), "secret") {
			t.Errorf("%.200s\nexits with %d: %s\n%s\nwant %d: %s", test.input, code, text, asJSON, test.code, test.want)
		}
	}
}

func TestEncodings(t *testing.T) {
	text := record(0, "GET a", "GET b")
	var unfinished bytes.Buffer
	packer := gzip.NewWriter(&unfinished)
	if _, err := io.WriteString(packer, text); err != nil || packer.Flush() != nil {
		t.Fatal("the text cannot be compressed")
	}
	utf16 := "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
	for _, input := range []string{unfinished.String(), utf16} {
		if got, code := run(t.Context(), strings.NewReader(input), "-"); !strings.Contains(got, "2 commands") || code != 0 {
			t.Errorf("%q: %s", input, got)
		}
	}
}

func TestInterruptPrintsTheResult(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	input, redis := io.Pipe()
	defer func() { _ = redis.Close() }()
	go func() {
		_, _ = io.WriteString(redis, record(0, "GET a"))
		_, _ = io.WriteString(redis, "\n") // returns when the first line has been passed on
		interrupt()
	}()
	if got, code := run(ctx, input); !strings.Contains(got, "1 command:") || code != 0 {
		t.Errorf("exit code %d: %s", code, got)
	}
}

package redis

import (
	"bufio"
	"os/exec"
	"strings"
	"testing"
)

// TestCheckRedis gives dynamo check-redis what redis-cli has recorded at a real Redis, in each of its formats.
func TestCheckRedis(t *testing.T) {
	for _, format := range []string{"--raw", "--no-raw", "--csv", "--json"} {
		socket := startRedis(t)
		monitor := exec.CommandContext(t.Context(), "redis-cli", "-s", socket, format, "monitor")
		output, err := monitor.StdoutPipe()
		must(t, err)
		must(t, monitor.Start())
		t.Cleanup(func() { _ = monitor.Wait() })
		lines := bufio.NewScanner(output)
		lines.Scan() // OK
		dial(t, "unix", socket).do(
			[]string{"MULTI"}, []string{"SET", "secret", "\xff\"\n"}, []string{"INCR", "secrets"}, []string{"EXEC"},
			[]string{"EVAL", "redis.call('get', KEYS[1])\nredis.call('del', \"secret\")", "1", "\xfe"}, []string{"FLUSHDB"})
		var recorded strings.Builder
		for !strings.Contains(recorded.String(), "FLUSHDB") && lines.Scan() {
			recorded.WriteString(lines.Text() + "\n")
		}
		check := exec.CommandContext(t.Context(), program, "check-redis")
		check.Stdin = strings.NewReader(recorded.String())
		report, _ := check.CombinedOutput()
		t.Logf("%s:\n%s", format, report)
		for _, want := range []string{"8 commands: use database 0", "MULTI", "EVAL", "FLUSHDB"} {
			if !strings.Contains(string(report), want) || strings.Contains(string(report), "secret") {
				t.Errorf("the report lacks %q, or shows a key; its input:\n%s", want, &recorded)
			}
		}
	}
}

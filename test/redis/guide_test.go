package redis

import (
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// TestGuideConnects runs the guide's example for redis-cli, and compares its output. One node stands for all three ports.
func TestGuideConnects(t *testing.T) {
	page, err := os.ReadFile("../../docs/guide/redis.md")
	must(t, err)
	_, example, _ := strings.Cut(string(page), "```console\n")
	example, _, found := strings.Cut(example, "```")
	if !found {
		t.Fatal("the guide has no example")
	}
	_, port, err := net.SplitHostPort(startCluster(t))
	must(t, err)
	example = regexp.MustCompile(`717[123]`).ReplaceAllString(example, port)
	example = strings.ReplaceAll(example, "redis-cli", "redis-cli --no-raw") // as in a terminal
	for _, step := range strings.Split(example, "$ ")[1:] {
		command, want, _ := strings.Cut(step, "\n")
		got, err := exec.CommandContext(t.Context(), "sh", "-c", command).Output()
		if err != nil || strings.TrimSpace(string(got)) != strings.TrimSpace(want) {
			t.Errorf("%s prints %q, %v; want %q", command, got, err, want)
		}
	}
}

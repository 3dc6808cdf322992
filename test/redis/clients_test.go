package redis

import (
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestPrograms runs each program in the folder clients against a cluster of its own. A program gets the cluster's URL.
// It checks the replies, and fails if one is wrong.
func TestPrograms(t *testing.T) {
	env, modules := clientEnvironment(t), os.Getenv("REDIS_CLIENTS")
	for name, command := range map[string][]string{
		"redis_py.py":        {"python3"},
		"django_throttle.py": {"python3"},
		"ioredis.js":         {"node"},
		"express_session.js": {"node"},
		"Jedis.java":         {"java", "-cp", modules + "/java/*"},

		// These show the table of frameworks in docs/redis.md, also what does not work.
		"django_cache.py":      {"python3"},
		"guarded_keys.py":      {"python3"},
		"python_frameworks.py": {"python3"},
		"node_frameworks.js":   {"node"},
		"JavaFrameworks.java":  {"java", "-XX:TieredStopAtLevel=1", "-cp", modules + "/java/*"},
		"ruby_frameworks.rb":   {"ruby"},
		"php_frameworks.php":   {"php"},
	} {
		t.Run(name, func(t *testing.T) {
			args := append(command[1:], "clients/"+name, "redis://"+startCluster(t))
			run(t, exec.CommandContext(t.Context(), command[0], args...), env...)
		})
	}
}

// clientEnvironment returns the variables with which Python and Node.js find the clients.
func clientEnvironment(t *testing.T) []string {
	t.Helper()
	modules := os.Getenv("REDIS_CLIENTS") // what the script install has printed
	if modules == "" {
		t.Fatal("REDIS_CLIENTS is not set: run make redis-check")
	}
	return []string{"PYTHONPATH=" + modules + "/python", "PYTHONDONTWRITEBYTECODE=1", "NODE_PATH=" + modules + "/node_modules"}
}

func TestRedisCLI(t *testing.T) {
	_, port, err := net.SplitHostPort(startCluster(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ command, want string }{
		{"set greeting hello ex 60", "OK"},
		{"get greeting", "hello"},
		{"incr visits", "1"},
		{"sadd fruits apple pear", "2"},
		{"hset user:1 name Ann", "1"},
		{"-3 hgetall user:1", "name Ann"},
		{"--scan --pattern user:*", "user:1"},
		{"setnx lock mine", "ERR SETNX is not supported: two nodes could execute it at the same time, so it would not work as a lock; " +
			"use database 1 (SELECT 1, or redis://host:port/1), or let --redis-database-0 replace database 0 with a guarded one; " +
			"for sessions and rate limits, see also the --redis-conditions setting"},
		{"-n 1 setnx lock mine", "1"},
		{"-n 1 setnx lock yours", "0"},
	} {
		args := append([]string{"-p", port}, strings.Fields(test.command)...)
		got := run(t, exec.CommandContext(t.Context(), "redis-cli", args...))
		if got = strings.TrimSpace(got); got != test.want {
			t.Errorf("redis-cli %s prints %q; want %q", test.command, got, test.want)
		}
	}
}

func TestRedisCLIFindsLargeKeys(t *testing.T) {
	_, port, err := net.SplitHostPort(startCluster(t))
	if err != nil {
		t.Fatal(err)
	}
	modes := []string{"--bigkeys", "--memkeys"}
	help, _ := exec.CommandContext(t.Context(), "redis-cli", "--help").CombinedOutput() // some releases exit with 1
	if strings.Contains(string(help), "--keystats") {
		modes = append(modes, "--keystats")
	}
	for _, database := range []string{"0", "1"} {
		cli := func(args ...string) string {
			return run(t, exec.CommandContext(t.Context(), "redis-cli", append([]string{"-p", port, "-n", database}, args...)...))
		}
		cli("set", "photo", strings.Repeat("x", 5000))
		cli("hset", "profile", "name", "Ann")
		for _, mode := range modes {
			if got := cli(mode); !strings.Contains(got, "photo") || !strings.Contains(got, "profile") || strings.Contains(got, "Warning") {
				t.Errorf("redis-cli -n %s %s prints %s", database, mode, got)
			}
		}
	}
}

func TestRedisBenchmark(t *testing.T) {
	_, port, err := net.SplitHostPort(startCluster(t))
	if err != nil {
		t.Fatal(err)
	}
	output := run(t, exec.CommandContext(t.Context(), "redis-benchmark", "-p", port, "-t", "set,get,incr,sadd,hset", "-n", "2000", "-r", "100", "-P", "4", "--csv"))
	for _, command := range []string{"SET", "GET", "INCR", "SADD", "HSET"} {
		if !strings.Contains(output, `"`+command+`","`) {
			t.Errorf("there is no result for %s in:\n%s", command, output)
		}
	}
}

// run runs a command, which must succeed, and returns its output.
func run(t *testing.T, command *exec.Cmd, env ...string) string {
	t.Helper()
	command.Env = append(os.Environ(), env...)
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, output)
	}
	return string(output)
}

package redis

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// interpreters has the programs for the endings of file names.
var interpreters = map[string]string{".py": "python3", ".js": "node", ".rb": "ruby", ".php": "php"}

// TestPrograms runs each program in the folder clients. They show the table of frameworks in docs/redis.md.
func TestPrograms(t *testing.T) {
	for _, p := range []clientProgram{
		{path: "clients/redis_py.py"},
		{path: "clients/ioredis.js"},
		{path: "clients/Jedis.java"},
		{path: "clients/locks.py"},
		{path: "clients/django_cache.py"},
		{path: "clients/django_throttle.py"},
		{path: "clients/express_session.js"},
		{path: "clients/python_frameworks.py"},
		{path: "clients/node_frameworks.js"},
		{path: "clients/JavaFrameworks.java"},
		{path: "clients/ruby_frameworks.rb"},
		{path: "clients/php_frameworks.php"},
	} {
		t.Run(filepath.Base(p.path), p.compare)
	}
}

// clientProgram gets the default URLs of three servers. It checks its results, and fails if one is wrong. It expects the same
// from Redis and from a cluster, except for what the manual names as refused; the variable WITH_REDIS tells it which it has.
type clientProgram struct {
	path    string
	refused []string // what dynamo status shows afterwards; libraries hide errors
}

// compare runs the program with a Redis and with a cluster.
func (p clientProgram) compare(t *testing.T) { compareWithRedis(t, p.refused, p.run) }

// compareWithRedis calls use with three addresses of one Redis, and then with those of three nodes that have the default settings.
// The nodes must report exactly the given refusals.
func compareWithRedis(t *testing.T, refused []string, use func(t *testing.T, addrs []string)) {
	t.Run("Redis", func(t *testing.T) {
		t.Setenv("WITH_REDIS", "1")
		use(t, slices.Repeat(startLoadRedis(t).addrs, 3))
	})
	t.Run("cluster", func(t *testing.T) {
		t.Setenv("WITH_REDIS", "")
		nodes := startDefaultCluster(t)
		awaitGuardedKeys(t, nodes)
		use(t, nodes.Addrs())
		awaitRefusals(t, nodes, refused)
	})
}

// awaitRefusals waits until dynamo status shows exactly the wanted refusals.
func awaitRefusals(t *testing.T, nodes procs.Cluster, want []string) {
	t.Helper()
	eventually.Reaches(t, "the expected refusals in the status", func() []string { return refusalsAtAnyNode(t, nodes) },
		func(shown []string) bool { return slices.Equal(shown, want) })
}

// together makes the calls with the numbers below count from twelve goroutines, and counts their results.
func together[T comparable](count int, call func(i int) T) map[T]int {
	const callers = 12
	results := make([]T, count)
	var running sync.WaitGroup
	for caller := range callers {
		running.Go(func() {
			for i := caller; i < count; i += callers {
				results[i] = call(i)
			}
		})
	}
	running.Wait()
	counts := map[T]int{}
	for _, result := range results {
		counts[result]++
	}
	return counts
}

func (p clientProgram) run(t *testing.T, addrs []string) {
	var words []string
	if kind := filepath.Ext(p.path); kind == ".java" {
		words = javaCommand(t, p.path, "-Djava.util.concurrent.ForkJoinPool.common.parallelism=12") // parallel streams on few cores
	} else {
		words = []string{interpreters[kind], p.path}
	}
	for _, addr := range addrs {
		words = append(words, "redis://"+addr)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	run(t, exec.CommandContext(ctx, words[0], words[1:]...), clientEnvironment(t)...)
}

// javaCommand returns the words that run a Java program. It compiles each version of the source only once, because the tests start
// some programs many times.
func javaCommand(t *testing.T, path string, options ...string) []string {
	t.Helper()
	// The optimizing compiler would take more CPU time from the servers than it saves in these short programs.
	const quickStart = "-XX:TieredStopAtLevel=1"
	source, err := os.ReadFile(path)
	must(t, err)
	libraries := os.Getenv("REDIS_CLIENTS") + "/java/*"
	classes := fmt.Sprintf("%s/classes/%x", os.Getenv("REDIS_CLIENTS"), sha256.Sum256(source))
	name := strings.TrimSuffix(filepath.Base(path), ".java")
	if _, err := os.Stat(filepath.Join(classes, name+".class")); err != nil {
		run(t, exec.CommandContext(t.Context(), "javac", "-J"+quickStart, "-proc:none", "-cp", libraries, "-d", classes, path))
	}
	return slices.Concat([]string{"java", quickStart}, options, []string{"-cp", classes + ":" + libraries, name})
}

// clientEnvironment returns the variables with which Python and Node.js find the clients.
func clientEnvironment(t *testing.T) []string {
	t.Helper()
	modules := os.Getenv("REDIS_CLIENTS") // what the script install has printed
	if modules == "" {
		t.Fatal("REDIS_CLIENTS is not set: run make redis-check")
	}
	return []string{"PYTHONPATH=" + modules + "/python", "NODE_PATH=" + modules + "/node_modules"}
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
		{"setnx lock mine", "1"},
		{"setnx lock yours", "0"},
		{"-n 100 setnx lock mine", "ERR SETNX is not supported: two nodes could execute it at the same time, so it would not work as a lock; " +
			"use a database with guarded keys, such as 1 (SELECT 1, or redis://host:port/1); " +
			"for sessions and rate limits, see also the --redis-conditions setting"},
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
	for _, database := range []string{"0", "100"} {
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
	command.Env = append(command.Environ(), env...)
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, output)
	}
	return string(output)
}

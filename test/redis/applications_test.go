package redis

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/test/internal/debian"
)

var applicationsFolder = flag.String("applications.folder", "", "the folder that applications/install prints")

// firstRound names the round before any fault. All rounds check that its state is still there.
const firstRound = "first"

// scenario uses a running application for one round, and describes what its users see. The names in a round derive from the
// round's name, so all rounds have the same results.
type scenario func(round string) (results []string)

// application is a program that uses Redis.
type application struct {
	start   func(t *testing.T, redisAddr string) scenario
	want    []string // the results of each round
	refused []string // what dynamo status shows afterwards
}

// TestApplications runs each application with a Redis, and then with three nodes behind HAProxy. It gives the application only an
// address, without the number of a database.
func TestApplications(t *testing.T) {
	if *applicationsFolder == "" {
		t.Skip("run make applications-check")
	}
	for name, app := range map[string]application{
		"Dapr":       dapr,
		"Envoy":      envoy,
		"Gitea":      gitea,
		"Hocuspocus": hocuspocus,
		"LiteLLM":    liteLLM,
		"MediaWiki":  mediaWiki,
		"pretalx":    pretalx,
		"Rspamd":     rspamd,
	} {
		t.Run(name+"/Redis", app.runWithRedis)
		t.Run(name+"/cluster", app.runWithCluster)
	}
}

// runWithRedis shows that the wanted results are those of Redis.
func (a application) runWithRedis(t *testing.T) {
	play := a.start(t, startLoadRedis(t).addrs[0])
	a.checkRound(t, play, firstRound)
	a.checkRound(t, play, "second")
}

// runWithCluster kills each node in turn, so that the application loses each of its connections, and each node its scripts.
func (a application) runWithCluster(t *testing.T) {
	nodes := startDefaultCluster(t)
	awaitGuardedKeys(t, nodes)
	haproxy, addr := startHAProxy(t, nodes.Addrs())
	play := a.start(t, addr)
	a.checkRound(t, play, firstRound)

	// Applications hide errors. A node forgets its refusals when it is killed, so look at them first.
	awaitRefusals(t, nodes, a.refused)

	for _, n := range nodes {
		must(t, n.Kill())

		// A command can fail until HAProxy has closed the node's connections. LiteLLM then allows a request without counting it.
		awaitServerState(t, haproxy, n.ID, "DOWN")
		a.checkRound(t, play, "without-"+n.ID)
		restart(t, n)
		awaitGuardedKeys(t, nodes)
		awaitServerState(t, haproxy, n.ID, "UP")
	}
	a.checkRound(t, play, "last")
}

func (a application) checkRound(t *testing.T, play scenario, round string) {
	t.Helper()
	began := time.Now()
	if got := play(round); !slices.Equal(got, a.want) {
		t.Fatalf("the round %q has the results\n\t%s\nwant\n\t%s", round, strings.Join(got, "\n\t"), strings.Join(a.want, "\n\t"))
	}
	t.Logf("the round %q took %v", round, time.Since(began).Round(time.Millisecond))
}

// refusalsAtAnyNode asks each node, because a node learns the refusals of the others with a delay.
func refusalsAtAnyNode(t *testing.T, nodes procs.Cluster) (shown []string) {
	for _, n := range nodes {
		shown = append(shown, refusalsInStatus(t, n.Addr)...)
	}
	slices.Sort(shown)
	return slices.Compact(shown)
}

// startHAProxy starts HAProxy with the shipped configuration, and also returns its address for Redis clients.
func startHAProxy(t *testing.T, nodes []string) (haproxy *procs.Process, addr string) {
	t.Helper()
	addrs := freeAddrs(t, 2)
	config := debian.Configure(t, "../../deploy/haproxy/haproxy.cfg",
		"user haproxy", "", "group haproxy", "", "/dev/log", "stderr",
		"maxconn 70000", "maxconn 400", // for a limit of 1,024 open files
		" port 9090", "", // the main address has /health too
		"bind :6379", "bind "+addrs[0], "bind :8080", "bind "+addrs[1],
		"10.0.0.1:7171", nodes[0], "10.0.0.2:7171", nodes[1], "10.0.0.3:7171", nodes[2])
	haproxy = startServer(t, "HAProxy", debian.Command(context.WithoutCancel(t.Context()), installed("debian"), "usr/sbin/haproxy", "-f", config))
	awaitListener(t, haproxy, addrs[0])
	return haproxy, addrs[0]
}

// awaitServerState waits until the latest state that HAProxy has logged for a node's Redis connections is the wanted one.
func awaitServerState(t *testing.T, haproxy *procs.Process, node, want string) {
	t.Helper()
	change := regexp.MustCompile(`Server tcp/` + node + ` is (\w+)`)
	eventually.True(t, "HAProxy logs that "+node+" is "+want, func() bool {
		changes := change.FindAllStringSubmatch(haproxy.Stderr(), -1)
		return len(changes) > 0 && changes[len(changes)-1][1] == want
	})
}

// installed returns the path of a file that applications/install has installed.
func installed(name string) string { return filepath.Join(*applicationsFolder, name) }

// startServer starts a command, and ends it with the test. The command's context must not end earlier, because a killed server
// would leave its workers behind.
func startServer(t *testing.T, name string, command *exec.Cmd) *procs.Process {
	t.Helper()
	server, err := procs.Start(name, command, nil)
	must(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), time.Minute)
		defer cancel()
		_ = server.Stop(ctx, syscall.SIGTERM) // the exit codes differ
		if t.Failed() {
			t.Logf("%s logged:\n%s", name, server.Stderr())
		}
	})
	return server
}

// serverCommand returns a command for startServer. It inherits only PATH and HOME, so that no variable can point an application at
// another Redis, a proxy or a collector of telemetry.
func serverCommand(t *testing.T, env []string, name string, args ...string) *exec.Cmd {
	command := exec.CommandContext(context.WithoutCancel(t.Context()), name, args...)
	command.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME")}, env...)
	return command
}

// awaitListener waits until a server accepts connections.
func awaitListener(t *testing.T, server *procs.Process, addr string) {
	t.Helper()
	const patience = 10 * time.Minute // LiteLLM's start alone can take minutes on a busy machine
	eventually.SucceedsWithin(t, patience, 100*time.Millisecond, "a server at "+addr, func() error {
		must(t, server.Err())
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// startScenario starts a program that has its own scenario. For each name of a round on its standard input, the program prints a
// line with the name, a colon, and the results as JSON.
func startScenario(t *testing.T, name string, command *exec.Cmd) scenario {
	t.Helper()
	input, err := command.StdinPipe()
	must(t, err)
	process := startServer(t, name, command)
	return func(round string) (results []string) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		_, _ = fmt.Fprintln(input, round) // if the program has exited, Await has its reason
		line, err := process.Await(ctx, round+": ")
		must(t, err)
		must(t, json.Unmarshal([]byte(line), &results))
		return results
	}
}

var dapr = application{
	start: func(t *testing.T, redisAddr string) scenario {
		return startScenario(t, "Dapr", serverCommand(t, nil, installed("dapr"), redisAddr))
	},
	want: []string{
		"create: ok", "update: ok", "outdated update: conflict", "outdated delete: conflict", "read: paid with ETag 2",
		"delete: ok", "read: missing",
		"create: ok", "race: 1 winner, 7 conflicts, taken with ETag 2",
		"transaction of 5: 5 stored, 2 left", "transaction of 50: 50 stored, 47 left", "transaction of 200: 200 stored, 197 left",
		"a record of the first round: paid with ETag 1",
	},
	// Dapr sends JSON.GET to find out whether the server has RedisJSON.
	refused: []string{"JSON.* in database 0: the command only inspects a server"},
}

var hocuspocus = application{
	start: func(t *testing.T, redisAddr string) scenario {
		env := []string{"NODE_PATH=" + installed("node_modules")}
		return startScenario(t, "Hocuspocus", serverCommand(t, env, "node", "applications/hocuspocus.js", redisAddr))
	},
	want: []string{
		"Ann types: shown: true, saved: true",
		"Bob types: shown: true, saved: true",
		"the database has: Hello world",
		"Ann moves her cursor: shown: true",
		"both type at once: the same 22 words: true, overlapping saves: 0",
		"Ann types in the old document: shown: true, saved: true",
		"Bob types in the old document: shown: true, saved: true",
	},
}

package redis

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/test/internal/proxy"
)

// loadServers is a Redis or a cluster, which ends with the test.
type loadServers struct {
	addrs []string // that the clients use
	pids  []int    // of all servers
}

// startLoadRedis starts a Redis that listens on TCP, as the nodes do.
func startLoadRedis(t *testing.T) loadServers {
	t.Helper()
	admin := connect(t, "unix", startRedis(t, "--bind", "127.0.0.1"), 0)
	pid, err := strconv.Atoi(admin.InfoMap(t.Context(), "server").Item("Server", "process_id"))
	must(t, err)

	// Redis cannot choose a free port itself, and another process may take the port that the test has found.
	var addr *net.TCPAddr
	await(t, "Redis listens on a free port", func() error {
		free := proxy.Listen(t)
		addr = free.Addr().(*net.TCPAddr)
		must(t, free.Close())
		return admin.ConfigSet(t.Context(), "port", strconv.Itoa(addr.Port)).Err()
	})
	return loadServers{addrs: []string{addr.String()}, pids: []int{pid}}
}

// startLoadCluster starts three nodes, of which the clients use the first usedNodes.
func startLoadCluster(t *testing.T, usedNodes int, settings []string) loadServers {
	t.Helper()
	nodes := startDefaultCluster(t, settings...)
	servers := loadServers{addrs: nodes.Addrs()[:usedNodes]}
	for _, n := range nodes {
		servers.pids = append(servers.pids, n.Process().PID())
	}
	return servers
}

// startDefaultCluster starts three nodes. Unlike startNodes, it keeps the default timeouts and has no proxies.
func startDefaultCluster(t *testing.T, settings ...string) procs.Cluster {
	t.Helper()
	nodes := procs.NewCluster(program, t.TempDir(), 3, settings...)
	must(t, nodes.Start(t.Context(), procs.AnyPort))
	t.Cleanup(nodes.Close)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	must(t, nodes.Ready(ctx))

	for _, n := range nodes {
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("%s logged:\n%s", n.ID, n.Process().Stderr())
			}
		})
	}
	return nodes
}

// cpuTime returns the CPU time that some processes have used. It needs Linux.
func cpuTime(t *testing.T, pids []int) (total time.Duration) {
	t.Helper()
	const (
		tick        = 10 * time.Millisecond
		userField   = 11 // counted from the end of the program's name
		systemField = 12
	)
	for _, pid := range pids {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		must(t, err)
		_, afterName, _ := strings.Cut(string(stat), ") ")
		for _, field := range strings.Fields(afterName)[userField : systemField+1] {
			ticks, err := strconv.Atoi(field)
			must(t, err)
			total += time.Duration(ticks) * tick
		}
	}
	return total
}

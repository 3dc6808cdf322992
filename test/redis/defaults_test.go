package redis

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/test/internal/proxy"
)

// TestDefaultOptions measures what the failures of a node cost clients that have their default options. It only logs the pauses,
// because they depend on the load of the machine.
func TestDefaultOptions(t *testing.T) {
	logging.Disable()
	nodes := procs.NewCluster(program, t.TempDir(), 3)
	sentinels := freeAddrs(t, len(nodes))
	for i, n := range nodes {
		n.Args = append(n.Args, "--sentinel-listen", sentinels[i])
	}
	must(t, nodes.Start(t.Context(), procs.AnyPort))
	t.Cleanup(nodes.Close)
	must(t, nodes.Ready(t.Context()))
	awaitGuardedKeys(t, nodes)
	first := slices.Index(nodes.Addrs(), agreedMaster(t, sentinels))
	victim := nodes[first]
	// In the worst case, the node that fails is also the first one that the clients ask.
	clients := startDefaultClients(t, slices.Concat(sentinels[first:], sentinels[:first]))

	clients.measure(t, "kill", func() { must(t, victim.Kill()) })
	bringBack := func() {
		restart(t, victim)
		if agreedMaster(t, sentinels) == victim.Addr {
			t.Error("the name has moved back")
		}
		clients.awaitAll(t)
	}
	for name, cost := range clients.measure(t, "return", bringBack) {
		if cost.failed+cost.repeated > 0 {
			t.Errorf("the return of the node has cost %s %+v", name, cost)
		}
	}
	clients.measure(t, "crash loop", func() {
		for range 3 {
			must(t, victim.Kill())
			clients.awaitAll(t)
			bringBack()
		}
	})
	clients.measure(t, "rolling restart", func() {
		for _, n := range nodes {
			must(t, n.Stop(t.Context()))
			restart(t, n)
			agreedMaster(t, sentinels)
			clients.awaitAll(t)
		}
	})
}

// awaitGuardedKeys waits until database 0 works through each node.
func awaitGuardedKeys(t *testing.T, nodes procs.Cluster) {
	t.Helper()
	for _, n := range nodes {
		db := connect(t, "tcp", n.Addr, 0)
		await(t, n.ID+" serves database 0", func() error {
			return cmp.Or(db.Incr(t.Context(), "probe").Err(), db.Del(t.Context(), "probe").Err())
		})
	}
}

// TestDefaultOptionsWithRedis measures the same kill for a Redis master with two replicas and three sentinels.
func TestDefaultOptionsWithRedis(t *testing.T) {
	logging.Disable()
	for _, downAfter := range []time.Duration{time.Second, 5 * time.Second} {
		t.Run(fmt.Sprint("down after ", downAfter), func(t *testing.T) {
			if downAfter > time.Second && !testing.Verbose() {
				t.Skip("this case only adds figures, which make redis-defaults prints")
			}
			addrs := freeAddrs(t, 6)
			servers, sentinels := addrs[:3], addrs[3:]
			master := startRedisAt(t, servers[0], "repl-diskless-sync-delay 0")
			hostAndPort := strings.Replace(servers[0], ":", " ", 1)
			for _, addr := range servers[1:] {
				startRedisAt(t, addr, "replicaof "+hostAndPort)
				awaitReplica(t, addr)
			}
			config := fmt.Sprintf("sentinel monitor mymaster %s 2\nsentinel down-after-milliseconds mymaster %d\n"+
				"sentinel failover-timeout mymaster 10000", hostAndPort, downAfter.Milliseconds())
			var processes []*procs.Process
			for _, addr := range sentinels {
				processes = append(processes, startRedisAt(t, addr, config, "--sentinel"))
			}
			agreedMaster(t, sentinels)
			startDefaultClients(t, sentinels).measure(t, "kill", func() {
				master.Close()
				processes[0].Close() // a node is a server and a sentinel too
			})
		})
	}
}

func startRedisAt(t *testing.T, addr, config string, args ...string) *procs.Process {
	t.Helper()
	host, port, err := net.SplitHostPort(addr)
	must(t, err)
	folder := t.TempDir()
	file := filepath.Join(folder, "redis.conf")
	must(t, os.WriteFile(file, fmt.Appendf(nil, "bind %s\nport %s\ndir %q\n%s\n", host, port, folder, config), 0o600))
	process, err := procs.Start("Redis", exec.CommandContext(t.Context(), os.Getenv("REDIS_SERVER"), append([]string{file}, args...)...), nil)
	must(t, err)
	t.Cleanup(process.Close)
	return process
}

func awaitReplica(t *testing.T, addr string) {
	t.Helper()
	db := connect(t, "tcp", addr, 0)
	await(t, addr+" replicates", func() error {
		if link := db.InfoMap(t.Context(), "replication").Item("Replication", "master_link_status"); link != "up" {
			return fmt.Errorf("its link is %q", link)
		}
		return nil
	})
}

// freeAddrs returns addresses that are free now, for servers that cannot choose a port or must keep it after a restart.
func freeAddrs(t *testing.T, count int) (addrs []string) {
	t.Helper()
	for range count {
		free := proxy.Listen(t)
		defer func() { must(t, free.Close()) }()
		addrs = append(addrs, free.Addr().String())
	}
	return addrs
}

// agreedMaster is awaitAgreement for sentinels without TLS and users.
func agreedMaster(t *testing.T, addrs []string) string {
	t.Helper()
	var sentinels []*redis.Options
	for _, addr := range addrs {
		sentinels = append(sentinels, &redis.Options{Addr: addr})
	}
	return awaitAgreement(t, sentinels)
}

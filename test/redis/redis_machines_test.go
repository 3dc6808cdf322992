package redis

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/test/internal/proxy"
)

// redisMachines are a Redis master and two replicas that sync each write, each beside a sentinel.
type redisMachines []*redisMachine

// redisMachine has a server and a sentinel. Both are behind relays, and connect from an address of their own, so that they can be cut off.
type redisMachine struct {
	source           string
	server, sentinel redisProcess
	links            sync.RWMutex // is locked while the machine is cut off
}

type redisProcess struct {
	*procs.Process
	addr string // of its relay
	args []string
}

func startRedisMachines(t *testing.T) redisMachines {
	machines := redisMachines{{source: "127.0.0.11"}, {source: "127.0.0.12"}, {source: "127.0.0.13"}}
	for i, m := range machines {
		config := "appendonly yes\nappendfsync always\nrepl-diskless-sync-delay 0\nreplica-announce-ip %s\nreplica-announce-port %s\n"
		if i > 0 {
			config += "replicaof " + strings.Replace(machines[0].server.addr, ":", " ", 1)
		}
		m.server = machines.prepare(t, m, config)
		m.sentinel = machines.prepare(t, m, "sentinel monitor mymaster "+strings.Replace(machines[0].server.addr, ":", " ", 1)+" 2\n"+
			"sentinel down-after-milliseconds mymaster 1000\nsentinel failover-timeout mymaster 5000\n"+
			"sentinel announce-ip %s\nsentinel announce-port %s\n", "--sentinel")
		m.start(t)
	}
	return machines
}

// prepare starts the relay of a process, and writes its configuration. That has verbs for the host and the port of the relay.
func (all redisMachines) prepare(t *testing.T, m *redisMachine, config string, args ...string) redisProcess {
	relay, direct, folder := proxy.Listen(t), freeAddrs(t, 1)[0], t.TempDir()
	host, port, _ := strings.Cut(relay.Addr().String(), ":")
	_, directPort, _ := strings.Cut(direct, ":")
	common := fmt.Sprintf("bind %s\nport %s\ndir %q\nbind-source-addr %s\n", host, directPort, folder, m.source)
	file := filepath.Join(folder, "redis.conf")
	must(t, os.WriteFile(file, fmt.Appendf([]byte(common), config, host, port), 0o600))
	go all.relay(t, relay, m, direct)
	return redisProcess{addr: relay.Addr().String(), args: append([]string{file}, args...)}
}

// relay forwards connections until the listener is closed. Data between two machines waits while one of them is cut off.
func (all redisMachines) relay(t *testing.T, l net.Listener, to *redisMachine, addr string) {
	for {
		in, err := l.Accept()
		if err != nil {
			return
		}
		out, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
		if err != nil {
			_ = in.Close()
			continue
		}
		var ends []*redisMachine
		source, _, _ := strings.Cut(in.RemoteAddr().String(), ":")
		if from := slices.IndexFunc(all, func(m *redisMachine) bool { return m.source == source }); from >= 0 && all[from] != to {
			ends = []*redisMachine{all[from], to}
		}
		for _, pair := range [][2]net.Conn{{in, out}, {out, in}} {
			go func() {
				_, _ = io.Copy(cutWriter{pair[1], ends}, pair[0])
				_ = pair[1].Close()
			}()
		}
	}
}

// cutWriter waits while one of its machines is cut off.
type cutWriter struct {
	to   io.Writer
	ends []*redisMachine
}

func (w cutWriter) Write(data []byte) (int, error) {
	for _, m := range w.ends {
		m.awaitLinks()
	}
	return w.to.Write(data)
}

func (m *redisMachine) awaitLinks() {
	m.links.RLock()
	defer m.links.RUnlock()
}

func (m *redisMachine) start(t *testing.T) {
	for _, p := range []*redisProcess{&m.server, &m.sentinel} {
		process, err := procs.Start("Redis", exec.CommandContext(t.Context(), os.Getenv("REDIS_SERVER"), p.args...), nil)
		must(t, err)
		t.Cleanup(process.Close)
		p.Process = process
	}
}

func (m *redisMachine) signal(t *testing.T, s os.Signal) {
	must(t, m.server.Signal(s))
	must(t, m.sentinel.Signal(s))
}

func (all redisMachines) sentinels() (addrs []string) {
	for _, m := range all {
		addrs = append(addrs, m.sentinel.addr)
	}
	return addrs
}

func (all redisMachines) awaitMaster(t *testing.T) (master int) {
	await(t, "both replicas follow the master", func() error {
		addr := agreedMaster(t, all.sentinels())
		master = slices.IndexFunc(all, func(m *redisMachine) bool { return m.server.addr == addr })
		info := connect(t, "tcp", addr, 0).Info(t.Context(), "replication").Val()
		if strings.Count(info, "state=online") != len(all)-1 {
			return fmt.Errorf("it reports %s", info)
		}
		return errors.Join(all[0].checkReplicas(t), all[1].checkReplicas(t), all[2].checkReplicas(t))
	})
	return master
}

// checkReplicas returns an error unless the sentinel knows both replicas. A failover leaves out those that it does not know.
func (m *redisMachine) checkReplicas(t *testing.T) error {
	sentinel := redis.NewSentinelClient(&redis.Options{Addr: m.sentinel.addr})
	replicas, err := sentinel.Replicas(t.Context(), "mymaster").Result()
	if len(replicas) != 2 || slices.ContainsFunc(replicas, func(r map[string]string) bool { return r["flags"] != "slave" }) {
		err = errors.Join(err, fmt.Errorf("a sentinel knows the replicas %v", replicas))
	}
	return errors.Join(err, sentinel.Close())
}

func (all redisMachines) kill(t *testing.T, i int) (end func()) {
	all[i].server.Close()
	all[i].sentinel.Close()
	return func() { all[i].start(t) }
}

func (all redisMachines) freeze(t *testing.T, i int) (end func()) {
	all[i].signal(t, syscall.SIGSTOP)
	return func() { all[i].signal(t, syscall.SIGCONT) }
}

func (all redisMachines) cut(_ *testing.T, i int) (end func()) {
	all[i].links.Lock()
	return all[i].links.Unlock
}

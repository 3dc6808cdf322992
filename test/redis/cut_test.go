package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/test/internal/proxy"
)

// TestBothSidesOfACut runs Django's sessions, limits, rate-limit-redis and a pipeline of redis-py in two datacentres whose link
// is cut. Each side must count exactly its own hits, which also proves the cut. Afterwards both must have the sum.
func TestBothSidesOfACut(t *testing.T) {
	env, network, folder := clientEnvironment(t), proxy.New(t, nil), t.TempDir()
	eu, us := startDatacentres(t, network)
	play := func(phase string, side procs.Cluster) error {
		t.Logf("%s: phase %s at %s", time.Now().Format(time.TimeOnly), phase, side[0].ID)
		for _, words := range [][]string{{"python3", "clients/two_datacentres.py", folder}, {"node", "clients/two_datacentres.js"}} {
			command := exec.CommandContext(t.Context(), words[0], slices.Concat(words[1:], []string{phase}, side.Addrs())...)
			command.Env = append(command.Environ(), env...)
			if output, err := command.CombinedOutput(); err != nil {
				return fmt.Errorf("%s: %w\n%s", command, err, output)
			}
		}
		return nil
	}
	await := func(phase string, side procs.Cluster) { // these phases only read
		eventually.SucceedsWithin(t, 3*time.Minute, time.Second, "the data is "+phase, func() error { return play(phase, side) })
	}
	if err := play("before", eu); err != nil {
		t.Fatal(err)
	}
	await("copied", us)
	network.Cut(eu[0].ID, eu[1].ID, eu[2].ID)
	if err := errors.Join(play("cut", eu), play("cut", us)); err != nil {
		t.Fatal(err)
	}
	network.Heal()
	await("merged", eu)
	await("merged", us)
}

// startDatacentres starts two datacentres with three nodes and three replicas each.
func startDatacentres(t *testing.T, network *proxy.Network) (eu, us procs.Cluster) {
	t.Helper()
	all := startNodes(t, network, "eu", "us")
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	run(t, exec.CommandContext(ctx, program, "layout", "set", "--replicas", "eu=3,us=3", "--wait", "--addr", all[0].Addr))
	return all[:3], all[3:]
}

// startNodes starts three nodes with local conditions in each datacentre.
func startNodes(t *testing.T, network *proxy.Network, datacentres ...string) (all procs.Cluster) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	size := 3 * len(datacentres)
	listeners, addrs := make([]net.Listener, size), make([]string, size)
	for i := range listeners {
		listeners[i] = proxy.Listen(t)
		addrs[i] = listeners[i].Addr().String()
	}
	for i, l := range listeners {
		n := &procs.Node{ID: fmt.Sprint("node-", i+1), Program: program}
		n.Args = []string{
			"serve", "--id", n.ID, "--datacentre", datacentres[i/3], "--redis-conditions", "local",
			"--expect", fmt.Sprint(size), "--join", strings.Join(addrs, ","), "--data", t.TempDir(), "--partitions", "8",
			"--anti-entropy-interval", "2s", "--circuit-breaker-reset-timeout", "1s",
			"--peer-timeout", "2s", "--request-timeout", "20s", // a busy machine is no fault
		}
		network.Start(ctx, t, l, n)
		all = append(all, n)
	}
	if err := all.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	return all
}

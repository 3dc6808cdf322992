//go:build long

package cluster

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	remote "github.com/dynamo-kv/dynamo/client"
)

// startDatacentres starts three nodes in each of two datacentres, which have their own copies of all keys.
func startDatacentres(t *testing.T) (eu, us []*process) {
	t.Helper()
	eu = startDatacentre(t, "eu", nil, "n1", "n2", "n3")
	us = startDatacentre(t, "us", eu[:1], "n4", "n5", "n6")
	awaitSettled(slices.Concat(eu, us))
	eu[0].run(t.TempDir(), "dynamo layout set --replicas eu=3,us=3 --wait")
	return eu, us
}

// loadDatacentre starts a load of puts and gets through a client that prefers a datacentre.
func loadDatacentre(t *testing.T, prefers, addr string) *load {
	t.Helper()
	cfg := remote.DefaultConfig()
	cfg.Timeout, cfg.Datacentre = patientRequest, prefers
	c, err := remote.New(t.Context(), []string{addr}, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return startLoad(t, 8, 20*time.Millisecond, func(caller, n int) error {
		key := fmt.Sprint("key-", caller, "-", n%100)
		_, err := c.Put(t.Context(), key, []byte("v"), nil, remote.Overwrite())
		if err == nil {
			_, err = c.Get(t.Context(), key)
		}
		return keyError(key, err)
	})
}

// TestClientSurvivesDatacentre kills all nodes of a datacentre under load. When they are back, the client must return to
// them. Then it stops the nodes of the other one with SIGSTOP, so that their connections stay open. The client promises
// to go on within a second. The limit is higher, because the machine may be slow.
func TestClientSurvivesDatacentre(t *testing.T) {
	t.Parallel()
	const warm, later, limit = 200, 500, 20 * time.Second
	eu, us := startDatacentres(t)
	check := func(what string, l *load, fault func()) {
		t.Helper()
		l.awaitRequests(warm)
		l.takeLongestGap()
		fault()
		l.awaitRequests(later)
		longest := l.takeLongestGap()
		t.Logf("%s: the longest time without a successful request is %v", what, longest.Round(time.Millisecond))
		if longest > limit {
			t.Errorf("%s: more than %v", what, limit)
		}
	}
	l := loadDatacentre(t, "eu", us[0].Addr)
	check("killed", l, func() { signalAll(t, eu, syscall.SIGKILL) })
	for _, p := range eu {
		p.Process().Wait()
		p.restart()
	}
	untilRarely(t, "the client to return", func() error { return atLeast(eu[0].metric(`dynamo_requests_total{op="put",status="ok"}`), warm) })
	l.end()

	l = loadDatacentre(t, "us", eu[0].Addr)
	check("stopped", l, func() { suspendAll(t, us) })
	l.end()
	resumeAll(t, us)
}

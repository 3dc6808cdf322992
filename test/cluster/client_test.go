//go:build long

package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	remote "github.com/dynamo-kv/dynamo/client"
)

// newClient returns a client that knows the addresses of these nodes. It has a long timeout, so that a slow
// machine causes no errors.
func newClient(t *testing.T, nodes ...*process) *remote.Client {
	t.Helper()
	cfg := remote.DefaultConfig()
	cfg.Timeout = patientRequest
	var addrs []string
	for _, p := range nodes {
		addrs = append(addrs, p.Addr)
	}
	c, err := remote.New(t.Context(), addrs, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// updateLoad adds elements to shared keys through a client.
type updateLoad struct {
	*load
	c *remote.Client

	mu    sync.Mutex
	added map[string][]string // acknowledged elements by key
}

func startUpdates(t *testing.T, c *remote.Client) *updateLoad {
	const callers = 8
	l := &updateLoad{c: c, added: map[string][]string{}}
	l.load = startLoad(t, callers, 0, l.add)
	return l
}

func (l *updateLoad) add(caller, n int) error {
	const keys = 64
	key, element := fmt.Sprint("set-", (caller+n)%keys), fmt.Sprintf("%d.%d", caller, n)
	_, err := l.c.Update(context.Background(), key, func(siblings []remote.Version) ([]byte, error) {
		siblings = append(siblings, remote.Version{Data: []byte(element)})
		return remote.Union(" ")(siblings)
	})
	if err != nil {
		return keyError(key, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.added[key] = append(l.added[key], element)
	return nil
}

// check stops the load and checks that the keys have all acknowledged elements.
func (l *updateLoad) check() {
	l.t.Helper()
	l.end()
	for key, added := range l.added {
		r, err := l.c.Get(l.t.Context(), key)
		if err != nil {
			l.t.Fatal(err)
		}
		var found []string
		for _, v := range r.Values {
			found = append(found, strings.Split(string(v.Data), " ")...)
		}
		for _, element := range added {
			if !slices.Contains(found, element) {
				l.t.Errorf("%s has lost %s", key, element)
			}
		}
	}
}

// TestClientSurvivesKilledNodes kills a node under load, restarts it and kills another one. No
// request may fail, and no acknowledged element may be lost.
func TestClientSurvivesKilledNodes(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	l := startUpdates(t, newClient(t, nodes[0]))
	l.awaitRequests(200)
	nodes[0].kill() // the client also watches the topology there
	l.awaitRequests(1000)
	nodes[0].restart()
	awaitSettled(nodes)
	l.awaitRequests(200)
	nodes[1].kill()
	l.awaitRequests(1000)
	l.check()
}

// TestClientSkipsStoppedNode stops a node with SIGSTOP under load, so that its connections stay
// open but carry no responses. Other nodes must answer its requests, and later requests must not
// wait for it.
func TestClientSkipsStoppedNode(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	l := startUpdates(t, newClient(t, nodes[0]))
	l.awaitRequests(200)
	suspendAll(t, nodes[1:2])
	l.awaitRequests(1000)
	resumeAll(t, nodes[1:2])
	l.awaitRequests(200)
	l.check()
}

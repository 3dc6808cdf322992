//go:build long

package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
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

// load is a load of callers that add elements to shared keys through a client, until it is
// stopped.
type load struct {
	t       *testing.T
	c       *remote.Client
	stop    chan struct{}
	end     func()
	done    atomic.Int64 // number of successful updates
	callers sync.WaitGroup

	mu    sync.Mutex
	added map[string][]string // acknowledged elements by key
}

const loadKeys = 64

func startLoad(t *testing.T, c *remote.Client, callers int) *load {
	t.Helper()
	l := &load{t: t, c: c, stop: make(chan struct{}), added: map[string][]string{}}
	for i := range callers {
		l.callers.Go(func() { l.run(i) })
	}
	l.end = sync.OnceFunc(func() {
		close(l.stop)
		l.callers.Wait()
	})
	t.Cleanup(l.end) // after a failure
	return l
}

func (l *load) run(caller int) {
	for i := 0; ; i++ {
		select {
		case <-l.stop:
			return
		default:
		}
		key, element := fmt.Sprint("set-", (caller+i)%loadKeys), fmt.Sprintf("%d.%d", caller, i)
		_, err := l.c.Update(context.Background(), key, func(siblings []remote.Version) ([]byte, error) {
			siblings = append(siblings, remote.Version{Data: []byte(element)})
			return remote.Union(" ")(siblings)
		})
		if err != nil {
			l.t.Errorf("update of %s: %v", key, err)
			return
		}
		l.done.Add(1)
		l.mu.Lock()
		l.added[key] = append(l.added[key], element)
		l.mu.Unlock()
	}
}

// await waits for that many more successful updates.
func (l *load) await(more int64) {
	l.t.Helper()
	goal := l.done.Load() + more
	until(l.t, fmt.Sprint(more, " more updates"), func() error {
		left := goal - l.done.Load()
		return unless(l.t.Failed() || left <= 0, "%d are left", left)
	})
}

// check stops the load and checks that the keys have all acknowledged elements.
func (l *load) check() {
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
	l := startLoad(t, newClient(t, nodes[0]), 8)
	l.await(200)
	nodes[0].kill() // the client also watches the topology there
	l.await(1000)
	nodes[0].restart()
	awaitSettled(nodes)
	l.await(200)
	nodes[1].kill()
	l.await(1000)
	l.check()
}

// TestClientSkipsStoppedNode stops a node with SIGSTOP under load, so that its connections stay
// open but carry no responses. Other nodes must answer its requests, and later requests must not
// wait for it.
func TestClientSkipsStoppedNode(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	l := startLoad(t, newClient(t, nodes[0]), 8)
	l.await(200)
	suspendAll(t, nodes[1:2])
	l.await(1000)
	resumeAll(t, nodes[1:2])
	l.await(200)
	l.check()
}

//go:build long

package cluster

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	remote "github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/auth/certs"
)

// steady is a steady load. Each caller writes its own keys and reads them again, so each read has
// one right answer. No request may fail.
type steady struct {
	t       *testing.T
	stop    chan struct{}
	callers sync.WaitGroup

	mu    sync.Mutex
	times []time.Duration // of all requests since the last call of p99
	wrong int
}

// store is how a caller reads and writes.
type store interface {
	put(key, value string) error
	get(key string) (string, error)
}

// startSteady starts a load with a number of requests a second, divided among the stores. A test should
// end it, because requests that fail after the test do not count.
func startSteady(t *testing.T, rate int, stores ...store) *steady {
	t.Helper()
	const callers = 20
	s := &steady{t: t, stop: make(chan struct{})}
	for i := range callers {
		every := time.NewTicker(time.Second * callers / time.Duration(rate))
		s.callers.Go(func() {
			defer every.Stop()
			s.run(i, stores[i%len(stores)], every.C)
		})
	}
	t.Cleanup(s.end) // after a failure
	return s
}

func (s *steady) run(caller int, to store, due <-chan time.Time) {
	filler := strings.Repeat("-", 1000)
	for i := 0; ; i++ {
		key, value := fmt.Sprintf("steady-%d-%d", caller, i/2%50), fmt.Sprint(i/2, filler)
		select {
		case <-s.stop:
			return
		case <-due:
		}
		began := time.Now()
		var err error
		if i%2 == 0 {
			err = to.put(key, value)
		} else {
			var got string
			if got, err = to.get(key); err == nil && got != value {
				err = fmt.Errorf("the value is %.20q; want %.20q", got, value)
			}
		}
		s.note(time.Since(began), key, err)
	}
}

func (s *steady) note(took time.Duration, key string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.times = append(s.times, took)
	if err != nil && s.t.Context().Err() == nil { // the end of the test cancels requests
		if s.wrong++; s.wrong <= 10 {
			s.t.Errorf("%s after %v: %v", key, took.Round(time.Millisecond), err)
		}
	}
}

// p99 returns the p99 latency since the last call.
func (s *steady) p99() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	slices.Sort(s.times)
	if len(s.times) == 0 {
		return 0
	}
	p := s.times[len(s.times)*99/100]
	s.times = nil
	return p
}

// awaitRequests waits until this many more requests have ended.
func (s *steady) awaitRequests(n int) {
	s.t.Helper()
	s.p99()
	until(s.t, fmt.Sprint(n, " requests"), func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		return unless(len(s.times) >= n, "%d have ended", len(s.times))
	})
}

func (s *steady) end() {
	select {
	case <-s.stop:
	default:
		close(s.stop)
	}
	s.callers.Wait()
}

// balanced sends the requests to the nodes in turn. It leaves out those that are stopping, as a load
// balancer does.
type balanced struct {
	mu    sync.Mutex
	nodes []*process
	next  int
}

// use replaces the nodes that get requests.
func (o *balanced) use(nodes ...*process) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.nodes = nodes
}

func (o *balanced) pick() *process {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.next++
	return o.nodes[o.next%len(o.nodes)]
}

func (o *balanced) put(key, value string) error {
	p := o.pick()
	code, body, err := p.put(key, value, "?overwrite=true&quorum=strict")
	if err == nil && code != http.StatusNoContent {
		err = fmt.Errorf("%s answers %d %s", p.ID, code, body)
	}
	return err
}

func (o *balanced) get(key string) (string, error) {
	p := o.pick()
	code, body, _, err := p.get(key, "?quorum=strict")
	if err == nil && code != http.StatusOK {
		err = fmt.Errorf("%s answers %d %s", p.ID, code, body)
	}
	return body, err
}

// want returns an error unless a key has this value.
func (o *balanced) want(key, value string) error {
	got, err := o.get(key)
	if err == nil && got != value {
		err = fmt.Errorf("%s is %.50q; want %.50q", key, got, value)
	}
	return err
}

// steadyClient uses the Go client.
type steadyClient struct{ c *remote.Client }

func (o steadyClient) put(key, value string) error {
	_, err := o.c.Put(context.Background(), key, []byte(value), nil, remote.Overwrite(), remote.Strict())
	return err
}

func (o steadyClient) get(key string) (string, error) {
	r, err := o.c.Get(context.Background(), key, remote.Strict())
	if err != nil {
		return "", err
	}
	if len(r.Values) != 1 {
		return "", fmt.Errorf("there are %d siblings", len(r.Values))
	}
	return string(r.Values[0].Data), nil
}

// steadyCalls uses the gRPC service of the nodes. It has a connection to each, by the node's ID.
type steadyCalls struct {
	to    *balanced
	mu    sync.Mutex
	conns map[string]*grpc.ClientConn

	secure *certs.Store // of a client; nil without TLS
}

func (o *steadyCalls) node() (dynamov1.KVClient, error) {
	p := o.to.pick()
	o.mu.Lock()
	defer o.mu.Unlock()
	conn, ok := o.conns[p.ID]
	if !ok {
		var err error
		options := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}
		if o.secure != nil {
			options = append(options, grpc.WithContextDialer(o.secure.Dial))
		}
		if conn, err = grpc.NewClient(p.Addr, options...); err != nil {
			return nil, err
		}
		p.t.Cleanup(func() { _ = conn.Close() })
		o.conns[p.ID] = conn
	}
	return dynamov1.NewKVClient(conn), nil
}

func (o *steadyCalls) put(key, value string) error {
	node, err := o.node()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), patientRequest)
	defer cancel()
	_, err = node.Put(ctx, &dynamov1.PutRequest{
		Key: []byte(key), Value: []byte(value), Overwrite: true, Quorum: dynamov1.QuorumKind_QUORUM_KIND_STRICT,
	}, grpc.WaitForReady(true)) // after a restart the connection needs a moment
	return err
}

func (o *steadyCalls) get(key string) (string, error) {
	node, err := o.node()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.Background(), patientRequest)
	defer cancel()
	r, err := node.Get(ctx, &dynamov1.GetRequest{Key: []byte(key), Quorum: dynamov1.QuorumKind_QUORUM_KIND_STRICT}, grpc.WaitForReady(true))
	if err != nil {
		return "", err
	}
	if len(r.GetValues()) != 1 {
		return "", fmt.Errorf("there are %d siblings", len(r.GetValues()))
	}
	return string(r.GetValues()[0].GetData()), nil
}

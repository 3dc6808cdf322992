//go:build long

package cluster

import (
	"context"
	"fmt"
	"net/http"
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

// store is how a caller reads and writes.
type store interface {
	put(key, value string) error
	get(key string) (string, error)
}

// startSteady starts a load of rate requests per second, divided among the stores. Each caller writes its own keys and
// reads them back, so each read has one right answer.
func startSteady(t *testing.T, rate int, stores ...store) *load {
	const callers = 20
	filler := strings.Repeat("-", 1000)
	return startLoad(t, callers, time.Second*callers/time.Duration(rate), func(caller, n int) error {
		to := stores[caller%len(stores)]
		key, value := fmt.Sprintf("steady-%d-%d", caller, n/2%50), fmt.Sprint(n/2, filler)
		if n%2 == 0 {
			return keyError(key, to.put(key, value))
		}
		got, err := to.get(key)
		if err != nil {
			return keyError(key, err)
		}
		return unless(got == value, "%s is %.20q; want %.20q", key, got, value)
	})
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

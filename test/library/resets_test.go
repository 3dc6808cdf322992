//go:build long || race || simbugs

package library

import (
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/dynamo-kv/dynamo"
	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// orPanic returns a value, and panics on an error.
func orPanic[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// contextOverHTTP returns the context in the answer to a request.
func contextOverHTTP(t *testing.T, method, url string) *dynamo.Context {
	response, err := checkedHTTP(t).Do(orPanic(http.NewRequestWithContext(t.Context(), method, url, nil)))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	orPanic(io.Copy(io.Discard, response.Body))
	return orPanic(dynamo.ParseContext(response.Header.Get("Dynamo-Context")))
}

func TestResetWithContext(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes, ctx := testnode.StartCluster(t, 4, testnode.Config(3)), t.Context()
		c := orPanic(client.New(ctx, []string{nodes[0].Addr()}, clientConfig(t)))
		defer c.Close()
		for name, read := range map[string]func(key string) *dynamo.Context{
			"node":   func(key string) *dynamo.Context { return get(t, nodes[0], key).Context },
			"client": func(key string) *dynamo.Context { return orPanic(c.Get(ctx, key)).Context },
			"http": func(key string) *dynamo.Context {
				return contextOverHTTP(t, http.MethodGet, "http://"+nodes[0].Addr()+"/v1/counters/"+key)
			},
			"list": func(key string) *dynamo.Context {
				for entry, err := range c.Entries(ctx, key) {
					return orPanic(entry, err).Context
				}
				return nil
			},
		} {
			for _, n := range nodes { // one of them forwards the write
				counter := nodes[0].Counter(name)
				orPanic(n.Delete(ctx, name, nil, dynamo.Overwrite()))
				orPanic(counter.Add(ctx, 100))
				seen := read(name)
				orPanic(counter.Add(ctx, 1))
				orPanic(n.Put(ctx, name, []byte("5"), seen))
				if got := orPanic(counter.Value(ctx)); got != 6 {
					t.Errorf("after a read with the %s, a put through %s leaves %d; want 6", name, n.Addr(), got)
				}
			}
		}
	})
}

// The answer to an increment does not say how much each node has counted.
func TestResetWithContextOfIncrement(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n, ctx := testnode.StartAlone(t), t.Context()
		url := "http://" + n.Addr() + "/v1/counters/k"
		first, second := contextOverHTTP(t, http.MethodPost, url), contextOverHTTP(t, http.MethodPost, url)
		if _, err := n.Delete(ctx, "k", first); !errors.Is(err, dynamo.ErrInvalidContext) {
			t.Errorf("the delete with an outdated context: %v", err)
		}
		c := orPanic(client.New(ctx, []string{n.Addr()}, clientConfig(t)))
		defer c.Close()
		if _, err := c.Delete(ctx, "k", first); !errors.Is(err, dynamo.ErrInvalidContext) {
			t.Errorf("the client's delete with an outdated context: %v", err)
		}
		orPanic(n.Delete(ctx, "k", second))
		if left := orPanic(n.Counter("k").Value(ctx)); left != 0 {
			t.Errorf("the delete with the latest context leaves %d", left)
		}
	})
}

// The Go client of release 0.9 does not ask for counts, and could not decode them.
func TestStreamsGetCountsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n, ctx := testnode.StartAlone(t), t.Context()
		orPanic(n.Counter("k").Add(ctx, 1))
		conn := channelTo(t, n.Addr())
		stream := orPanic(dynamov1.NewKVClient(conn).Stream(ctx))
		for _, asks := range []bool{false, true} {
			for _, r := range []*dynamov1.Request{
				{Op: &dynamov1.Request_Get{Get: &dynamov1.GetRequest{Key: []byte("k")}}},
				{Op: &dynamov1.Request_Get{Get: &dynamov1.GetRequest{Key: []byte("k"), Wait: new(dynamov1.Wait)}}},
				{Op: &dynamov1.Request_Keys{Keys: &dynamov1.KeysRequest{Values: true}}},
			} {
				r.Counts = asks
				if err := stream.Send(&dynamov1.Requests{Requests: []*dynamov1.Request{r}}); err != nil {
					t.Fatal(err)
				}
				reply := orPanic(stream.Recv()).Replies[0]
				encoded := reply.GetGot().GetContext()
				for _, content := range reply.GetKeys().GetContents() {
					encoded = content.Context
				}
				if c, err := version.DecodeContext(encoded); err != nil || (c.Counts != "") != asks {
					t.Errorf("%v gets the counts %q, %v", r, c.Counts, err)
				}
			}
		}
	})
}

//go:build long || race || simbugs

package library

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/transport/tcpframes"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// Each node sends with its own transport and accepts all of them, so clusters can be mixed.
func TestTransports(t *testing.T) {
	t.Parallel()
	for _, by := range [][]string{
		{dynamo.TransportTCP, dynamo.TransportTCP, dynamo.TransportTCP},
		{dynamo.TransportTCP, dynamo.TransportGRPC, dynamo.TransportHTTP},
		{dynamo.TransportGRPC, dynamo.TransportGRPC, dynamo.TransportGRPC},
		{dynamo.TransportHTTP, dynamo.TransportHTTP, dynamo.TransportHTTP},
		{dynamo.TransportHTTP, dynamo.TransportGRPC, dynamo.TransportHTTP},
	} {
		t.Run(fmt.Sprint(by), func(t *testing.T) {
			testnode.Run(t, func(t *testing.T) {
				var nodes []*dynamo.Node
				for i, one := range by {
					c := testnode.Config(3)
					c.Transport = one
					if i > 0 {
						c.Seeds = []string{nodes[0].Addr()}
					}
					nodes = append(nodes, testnode.Start(t, fmt.Sprintf("n%d", i+1), c))
				}
				for _, n := range nodes {
					testnode.AwaitReady(t, n)
				}
				for i := range 30 {
					key := fmt.Sprint("key-", i)
					put(t, nodes[i%3], key, key, nil, dynamo.WithW(3))
					wantValues(t, get(t, nodes[(i+1)%3], key), key)
				}
				for i, n := range nodes {
					// The metrics include what it has received with all transports.
					if st := testaccess.Service(n).Parts().Peers.Stats(); st.Sent.Envelopes == 0 || st.Received.Envelopes == 0 {
						t.Errorf("the metrics of n%d have %+v", i+1, st)
					}
				}
			})
		})
	}
}

// The setting decides the protocol, which the first bytes of a connection show.
func TestTransportIsUsed(t *testing.T) {
	t.Parallel()
	for by, want := range map[string]string{dynamo.TransportTCP: tcpframes.Preface, dynamo.TransportGRPC: "PRI * HTTP/2.0", dynamo.TransportHTTP: "GET /rpc/hello "} {
		t.Run(by, func(t *testing.T) {
			testnode.Run(t, func(t *testing.T) {
				seed := testnode.Listen(t)
				c := testnode.Config(2)
				c.Transport = by
				c.Seeds = []string{seed.Addr().String()}
				testnode.Start(t, "n1", c)
				conn, err := seed.Accept()
				if err != nil {
					t.Fatal(err)
				}
				defer func() { _ = conn.Close() }()
				got := make([]byte, len(want))
				if _, err := io.ReadFull(conn, got); err != nil || string(got) != want {
					t.Errorf("the connection begins with %q, want %q: %v", got, want, err)
				}
			})
		})
	}
}

// A malformed batch is counted, also if it uses another transport than the node.
func TestMalformedBatchIsCounted(t *testing.T) {
	t.Parallel()
	for _, transport := range []string{dynamo.TransportTCP, dynamo.TransportGRPC, dynamo.TransportHTTP} {
		t.Run(transport, func(t *testing.T) {
			testnode.Run(t, func(t *testing.T) {
				c := testnode.Config(1)
				c.Transport = transport
				n := testnode.Start(t, "n1", c)
				q, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+n.Addr()+"/rpc/envelopes", strings.NewReader("junk"))
				if err != nil {
					t.Fatal(err)
				}
				answer, err := checkedHTTP(t).Do(q)
				if err != nil {
					t.Fatal(err)
				}
				if err := answer.Body.Close(); err != nil || answer.StatusCode != http.StatusBadRequest {
					t.Errorf("the status is %d, %v; want 400", answer.StatusCode, err)
				}
				if got := value(t, n, "dynamo_transport_dropped_total", "invalid"); got != 1 {
					t.Errorf("%v malformed messages are counted, want 1", got)
				}
			})
		})
	}
}

// A merge can create a sibling set that is larger than a message between nodes: each of three owners
// can have accepted as much as a client may write. Other nodes can still read it.
func TestReadOfLargeSet(t *testing.T) {
	long.Only(t)
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		const key, want = "log", 3 * id.MaxSetBytes / id.MaxValueBytes
		c := testnode.Config(2)
		c.AntiEntropyInterval = 0
		c.PeerTimeout, c.RequestTimeout = time.Minute, time.Minute
		nodes := testnode.StartCluster(t, 2, c)
		var set version.Siblings
		data := make([]byte, id.MaxValueBytes+want)
		for i := range want {
			data[i] = byte(i) // so that all values differ
			set, _ = set.Put(version.Clock{}, version.Actor{Node: "n9", Epoch: version.Epoch{Seq: 1}}, version.Write{Data: data[i:][:id.MaxValueBytes]})
		}
		apply := &core.Apply{Key: kvstore.NewKey(key), Set: set}
		if reply, code := testaccess.Service(nodes[1]).Parts().Runtime.Ask(t.Context(), "n9", apply.Key, apply, patience); code != contract.CodeOK {
			t.Fatalf("the set is not stored: %v, %v", reply, code)
		}
		eventually.Succeeds(t, "a read through the other node", func() error {
			got, err := nodes[0].Get(t.Context(), key, dynamo.WithR(2))
			if err == nil && len(got.Values) != want {
				err = fmt.Errorf("%d values, want %d", len(got.Values), want)
			}
			return err
		})
	})
}

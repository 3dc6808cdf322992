//go:build long || race || simbugs

package library

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/httpjson"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
	"github.com/dynamo-kv/dynamo/internal/net/transport/tcpframes"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
	"github.com/dynamo-kv/dynamo/internal/server/debugapi"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// withCertificate returns a configuration with the certificate of a node.
func withCertificate(c *dynamo.Config, f certs.Files) *dynamo.Config {
	c = clone(c)
	c.TLSCert, c.TLSKey, c.TLSCA, c.NodeCertificates = f.Cert, f.Key, f.CA, true
	return c
}

// startCertified starts a cluster with node certificates.
func startCertified(t *testing.T, a *tlstest.Authority, c *dynamo.Config, ids ...string) (nodes []*dynamo.Node) {
	t.Helper()
	for i, name := range ids {
		n := testnode.Start(t, name, withCertificate(c, a.Node(name)))
		if i > 0 {
			if err := n.Join([]string{nodes[0].Addr()}); err != nil {
				t.Fatal(err)
			}
		}
		nodes = append(nodes, n)
	}
	for _, n := range nodes {
		testnode.AwaitReady(t, n)
	}
	return nodes
}

// batchOf returns a message from one node to another.
func batchOf(from, to string) []byte {
	var enc wire.Encoder
	return bytes.Clone(enc.Encode(0, []core.Envelope{{
		From: id.Node(from), To: id.Node(to), Deadline: time.Second, Msg: &core.Read{Key: kvstore.NewKey("k")},
	}}, func(size int) []byte { return make([]byte, size) }))
}

// intruder tries to use what nodes say to each other.
type intruder struct {
	t    *testing.T
	cert *certs.Store
	to   string
}

// frames sends a message over a stream of frames, and a ping. It returns an error unless the node has
// answered the ping.
func (i *intruder) frames(from string) error {
	i.t.Helper()
	c, err := i.cert.Dial(i.t.Context(), i.to)
	if err != nil {
		i.t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if err := c.SetDeadline(time.Now().Add(patience)); err != nil {
		i.t.Fatal(err)
	}
	conn := frame.NewConn(c, 1<<20)
	if _, err := io.WriteString(c, tcpframes.Preface); err != nil {
		return err
	}
	if _, err := conn.Next(); err != nil { // the hello
		return err
	}
	for _, message := range [][]byte{batchOf(from, "n1"), {0}} {
		copy(conn.Alloc(len(message)), message)
		if err := conn.Send(); err != nil {
			return err
		}
	}
	_, err = conn.Next()
	return err
}

// stream does the same over gRPC, but returns only the error of a refusal.
func (i *intruder) stream(from string) error {
	i.t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+i.to, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(i.cert.Dial))
	if err != nil {
		i.t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(i.t.Context(), patience)
	defer cancel()
	stream, err := peerpb.NewPeerClient(conn).Stream(ctx)
	if err != nil {
		return err
	}
	if _, err := stream.Recv(); err != nil { // the hello
		return err
	}
	batch := new(peerpb.Batch)
	if err := batch.UnmarshalVT(batchOf(from, "n1")); err != nil {
		i.t.Fatal(err)
	}
	if err := errors.Join(stream.Send(batch), stream.CloseSend()); err != nil {
		return err
	}
	if _, err = stream.Recv(); errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// post sends a request to a path and returns the status and the error in the answer.
func (i *intruder) post(path, body string) (code int, fault string) {
	i.t.Helper()
	method := http.MethodPost
	if path == httpjson.HelloPath {
		method = http.MethodGet
	}
	q, err := http.NewRequestWithContext(i.t.Context(), method, "http://"+i.to+path, strings.NewReader(body))
	if err != nil {
		i.t.Fatal(err)
	}
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return i.cert.Dial(ctx, addr) }}
	answer, err := transport.RoundTrip(q)
	if err != nil {
		i.t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	var said struct{ Error string }
	if err := json.NewDecoder(answer.Body).Decode(&said); err != nil {
		i.t.Errorf("%s: %v", path, err)
	}
	return answer.StatusCode, said.Error
}

const forged = `{"key":"k","value":{"data":"dg==","vector_clock":{},"timestamp":"2026-01-01T00:00:00Z","is_tombstone":false}}`

// A client's certificate is good for clients only.
func TestClientsAreNoNodes(t *testing.T) {
	t.Parallel()
	testnode.UseSockets(t, "it tests TLS as certificate stores dial it")
	a := tlstest.NewAuthority(t)
	nodes := startCertified(t, a, testnode.Config(2), "n1", "n2")
	put(t, nodes[0], "k", "v", nil, dynamo.Strict())
	alice := intruder{t, tlstest.Open(t, a.Client("alice")), nodes[0].Addr()}
	if got, err := fetch(t, httpsClient(t, alice.cert.Config()), "https://"+nodes[1].Addr()+"/v1/kv/k"); err != nil || got != "v" {
		t.Errorf("a client gets %q, %v", got, err)
	}

	hint := `{"original_node":"n2",` + forged[1:]
	for path, body := range map[string]string{
		debugapi.GetPath: `{"key":"k"}`, debugapi.PutPath: forged, debugapi.HintPath: hint, debugapi.GossipPath: `{"from_node":"alice","members":[]}`,
		debugapi.SyncPath: `{}`, httpjson.HelloPath: "", httpjson.EnvelopesPath: `{"from":"n2"}`,
	} {
		if code, fault := alice.post(path, body); code != http.StatusForbidden || !strings.Contains(fault, "only nodes may use this path") {
			t.Errorf("%s answers a client with %d %s", path, code, fault)
		}
	}
	for _, from := range []string{"n2", "alice"} {
		if err := alice.frames(from); err == nil {
			t.Errorf("a client sends frames as %s", from)
		}
		if err := alice.stream(from); status.Code(err) != codes.PermissionDenied {
			t.Errorf("a client opens a gRPC stream as %s: %v", from, err)
		}
	}
	wantValues(t, get(t, nodes[1], "k"), "v")
}

// A node can only speak for itself.
func TestNodesHaveOneName(t *testing.T) {
	t.Parallel()
	testnode.UseSockets(t, "it tests TLS as certificate stores dial it")
	a := tlstest.NewAuthority(t)
	nodes := startCertified(t, a, testnode.Config(2), "n1", "n2")
	other := intruder{t, tlstest.Open(t, a.Node("n9")), nodes[0].Addr()}
	if err := other.frames("n9"); err != nil {
		t.Errorf("a node cannot send frames: %v", err)
	}
	if err := other.frames("n2"); err == nil {
		t.Error("n9 sends frames as n2")
	}
	if err := other.stream("n9"); err != nil {
		t.Errorf("a node cannot use gRPC: %v", err)
	}
	if err := other.stream("n2"); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("n9 sends messages over gRPC as n2: %v", err)
	}
	for from, want := range map[string]int{"n9": http.StatusOK, "n2": http.StatusBadRequest} {
		if code, fault := other.post(httpjson.EnvelopesPath, fmt.Sprintf(`{"from":%q}`, from)); code != want {
			t.Errorf("n9 sends messages as %s: %d %s", from, code, fault)
		}
	}
	for from, want := range map[string]int{"n9": http.StatusOK, "n2": http.StatusForbidden} {
		if code, fault := other.post(debugapi.GossipPath, fmt.Sprintf(`{"from_node":%q,"members":[]}`, from)); code != want {
			t.Errorf("n9 gossips as %s: %d %s", from, code, fault)
		}
	}
	if code, fault := other.post(debugapi.PutPath, forged); code != http.StatusOK {
		t.Errorf("a node stores a version: %d %s", code, fault)
	}
	if _, err := testnode.New(t, "n1", testnode.AnyPort, withCertificate(testnode.Config(1), a.Node("n9"))); !errors.Is(err, dynamo.ErrInvalidConfig) || !strings.Contains(err.Error(), "n9") {
		t.Errorf("n1 starts with the certificate of n9: %v", err)
	}
}

// lines is a log that tests can read.
type lines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *lines) await(t *testing.T, text string) {
	t.Helper()
	eventually.Reaches(t, "the log to have "+text, func() string {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.text.String()
	}, func(log string) bool { return strings.Contains(log, text) })
}

// A node sends nothing to another one that uses the address of a member.
func TestAnotherNodeAtAnAddress(t *testing.T) {
	t.Parallel()
	for _, transport := range []string{dynamo.TransportTCP, dynamo.TransportGRPC, dynamo.TransportHTTP} {
		t.Run(transport, func(t *testing.T) {
			testnode.Run(t, func(t *testing.T) {
				a, log := tlstest.NewAuthority(t), new(lines)
				c := testnode.Config(2)
				c.Transport = transport
				c.Logger = slog.New(slog.NewTextHandler(log, nil))
				nodes := startCertified(t, a, c, "n1", "n2")
				addr := nodes[1].Addr()
				if err := nodes[1].Stop(); err != nil {
					t.Fatal(err)
				}
				stranger, err := testnode.New(t, "n3", addr, withCertificate(testnode.Config(1), a.Node("n3")))
				if err != nil {
					t.Fatal(err)
				}
				if err := stranger.Start(); err != nil {
					t.Fatal(err)
				}
				defer func() { _ = stranger.Stop() }()
				log.await(t, "does not name the node")
			})
		})
	}
}

// The host name of a member can lead to another node for a while. Then the member gets no messages, and the
// node connects again until the name is right.
func TestAddressLeadsElsewhere(t *testing.T) {
	t.Parallel()
	testnode.UseSockets(t, "it tests TLS as certificate stores dial it")
	for _, by := range []string{dynamo.TransportTCP, dynamo.TransportGRPC, dynamo.TransportHTTP} {
		t.Run(by, func(t *testing.T) {
			a, c, log := tlstest.NewAuthority(t), testnode.Config(3), new(lines)
			c.W = 3
			c.Transport = by
			nodes := []*dynamo.Node{testnode.Start(t, "n2", withCertificate(c, a.Node("n2"))), testnode.Start(t, "n3", withCertificate(c, a.Node("n3")))}
			if err := nodes[1].Join([]string{nodes[0].Addr()}); err != nil {
				t.Fatal(err)
			}
			var right atomic.Bool
			c = withCertificate(c, a.Node("n1"))
			c.Seeds, c.Logger = []string{nodes[1].Addr()}, slog.New(slog.NewTextHandler(log, nil))
			n, err := testnode.New(t, "n1", testnode.AnyPort, c)
			if err != nil {
				t.Fatal(err)
			}
			o := testaccess.Options(n)
			o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				if addr == nodes[0].Addr() && !right.Load() {
					addr = nodes[1].Addr()
				}
				return transport.Dial(ctx, addr)
			}
			if err := testaccess.Reconfigure(n, o); err != nil {
				t.Fatal(err)
			}
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
			defer func() { _ = n.Stop() }()
			log.await(t, "does not name the node")
			right.Store(true)
			testnode.AwaitReady(t, n)
			put(t, n, "k", "v", nil, dynamo.Strict())
		})
	}
}

// A node notes the certificate of its client, and not those of its peers. Other nodes learn of it when they are asked.
func TestExpiringClientCertificate(t *testing.T) {
	t.Parallel()
	testnode.UseSockets(t, "it tests TLS as certificate stores dial it")
	a := tlstest.NewAuthority(t)
	nodes := startCertified(t, a, testnode.Config(2), "n1", "n2")
	billing := httpsClient(t, tlstest.Open(t, a.OldClient("billing")).Config().Clone())
	admin := httpsClient(t, tlstest.Open(t, a.Client("admin")).Config().Clone())
	probe(t, billing, http.MethodGet, "https://"+nodes[0].Addr()+"/health")
	noted := nodes[0].Status().ClientCertificates
	if len(noted) != 1 || noted[0].Name != "billing" {
		t.Fatalf("the certificates are %v", noted)
	}
	if got := value(t, nodes[0], "dynamo_client_certificate_end_time_seconds", ""); got != float64(noted[0].Until.Unix()) {
		t.Errorf("the metric is %v for %v", got, noted)
	}
	for path, want := range map[string]string{"/v1/status?all=true": `"name":"billing"`, "/v1/overview": "client certificates expire soon"} {
		eventually.Reaches(t, "the certificate in "+path, func() string {
			_, body := probe(t, admin, http.MethodGet, "https://"+nodes[1].Addr()+path)
			return body
		}, func(body string) bool { return strings.Contains(body, want) })
	}
}

// Renewed files are used for new connections. Files that cannot be used change nothing, and operators
// learn of both.
func TestRenewedCertificates(t *testing.T) {
	t.Parallel()
	testnode.UseSockets(t, "it tests TLS as certificate stores dial it")
	a := tlstest.NewAuthority(t)
	nodes := startCertified(t, a, testnode.Config(1), "n1")
	n, client := nodes[0], tlstest.Open(t, a.Client("alice"))
	serial := func() string {
		t.Helper()
		c, err := client.Dial(t.Context(), n.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		return certs.StateOf(c).PeerCertificates[0].SerialNumber.String()
	}
	first := serial()
	if st := n.Status().TLS; time.Until(st.Until) > time.Hour || time.Until(st.Until) < time.Minute || st.Fault != "" || st.Optional {
		t.Errorf("the status is %+v", st)
	}
	if got := value(t, n, "dynamo_certificate_end_time_seconds", ""); got != float64(n.Status().TLS.Until.Unix()) {
		t.Errorf("the metric has the end %v", got)
	}
	files := a.Node("n1")
	eventually.Reaches(t, "the renewed certificate", serial, func(now string) bool { return now != first })
	if err := os.WriteFile(files.Key, []byte("-----BEGIN"), 0o600); err != nil {
		t.Fatal(err)
	}
	eventually.Reaches(t, "the node to report the fault", n.Status, func(s dynamo.Status) bool { return s.TLS.Fault != "" })
	if got := value(t, n, "dynamo_certificate_files_unusable", ""); got != 1 {
		t.Errorf("the metric for files is %v", got)
	}
	if serial() == first {
		t.Error("the first certificate is in use again")
	}
	body, err := fetch(t, httpsClient(t, client.Config()), "https://"+n.Addr()+"/v1/status")
	if err != nil || !strings.Contains(body, `"tls":{"certificate_until":"`) || !strings.Contains(body, `"fault":"`) {
		t.Errorf("the status is %s, %v", body, err)
	}
}

// While a cluster moves to TLS, a node accepts both kinds of connections, and uses both.
func TestOptionalTLS(t *testing.T) {
	long.Only(t)
	t.Parallel()
	testnode.UseSockets(t, "it tests TLS as certificate stores dial it")
	for _, transport := range []string{dynamo.TransportTCP, dynamo.TransportGRPC, dynamo.TransportHTTP} {
		t.Run(transport, func(t *testing.T) {
			a, c := tlstest.NewAuthority(t), testnode.Config(3)
			c.W = 3
			c.Transport = transport
			moving := func(name string) *dynamo.Config {
				c := withCertificate(c, a.Node(name))
				c.TLSOptional = true
				return c
			}
			nodes := []*dynamo.Node{testnode.Start(t, "n1", c), testnode.Start(t, "n2", moving("n2")), testnode.Start(t, "n3", moving("n3"))}
			for _, n := range nodes[1:] {
				if err := n.Join([]string{nodes[0].Addr()}); err != nil {
					t.Fatal(err)
				}
			}
			for i, n := range nodes {
				testnode.AwaitReady(t, n)
				put(t, n, fmt.Sprint("k", i), "v", nil, dynamo.Strict())
			}
			client := tlstest.Open(t, a.Client("alice"))
			for name, get := range map[string]func() (string, error){
				"plain": func() (string, error) { return fetch(t, httpsClient(t, nil), "http://"+nodes[1].Addr()+"/v1/kv/k0") },
				"TLS": func() (string, error) {
					return fetch(t, httpsClient(t, client.Config()), "https://"+nodes[1].Addr()+"/v1/kv/k0")
				},
			} {
				if got, err := get(); got != "v" || err != nil {
					t.Errorf("a client with %s gets %q, %v", name, got, err)
				}
			}
			if st := nodes[1].Status().TLS; !st.Optional || time.Since(st.LastPlain) > time.Minute {
				t.Errorf("the status is %+v", st)
			}
			if got := value(t, nodes[1], "dynamo_last_plain_connection_time_seconds", ""); got < float64(time.Now().Add(-time.Minute).Unix()) {
				t.Errorf("the metric has the time %v", got)
			}
			alice := intruder{t, client, nodes[1].Addr()}
			if err := alice.frames("n1"); err == nil {
				t.Error("a client with a certificate sends frames as n1")
			}
		})
	}
}

// A new node says if TLS is why its seed does not answer.
func TestSeedWithOtherTLS(t *testing.T) {
	long.Only(t)
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		ours, theirs, plain := tlstest.NewAuthority(t), tlstest.NewAuthority(t), testnode.Config(1)
		secureSeed, plainSeed := testnode.Start(t, "n1", withCertificate(plain, ours.Node("n1"))), testnode.Start(t, "n1", plain)
		joining := func(c *dynamo.Config, seed *dynamo.Node) *dynamo.Node {
			c.Seeds = []string{"127.0.0.1:1", seed.Addr()}
			return testnode.Start(t, "n2", c)
		}
		for want, n := range map[string]*dynamo.Node{
			"uses TLS, and this node does not":         joining(clone(plain), secureSeed),
			"this node uses TLS, and the seed":         joining(withCertificate(plain, ours.Node("n2")), plainSeed),
			"do not accept each other's certificates;": joining(withCertificate(plain, theirs.Node("n2")), secureSeed),
		} {
			eventually.Reaches(t, want, n.Status, func(s dynamo.Status) bool { return strings.Contains(s.NotJoined, want) })
		}
	})
}

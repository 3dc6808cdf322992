//go:build long || race || simbugs

package library

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/dynamo-kv/dynamo"
	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/auth/secret"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
	"github.com/dynamo-kv/dynamo/internal/net/transport/tcpframes"
	"github.com/dynamo-kv/dynamo/internal/ops/bench/resp"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// The ports of a node in inSecretLab.
const mainPort, redisPort, sentinelPort, monitorPort = "n1:7171", "n1:6379", "n1:26379", "n1:9090"

// secretFile returns the path of a new file with these secrets.
func secretFile(t *testing.T, secrets ...secret.Secret) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "dynamo.secret")
	writeSecrets(t, path, secrets...)
	return path
}

func writeSecrets(t *testing.T, path string, secrets ...secret.Secret) {
	t.Helper()
	var text strings.Builder
	for _, s := range secrets {
		text.WriteString(s.Line())
	}
	if err := os.WriteFile(path, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
}

// inSecretLab runs a test with three nodes that have a secret. The first one has all optional ports, and the key k.
func inSecretLab(t *testing.T, change func(*dynamo.Config), test func(l *lab, s secret.Secret)) {
	t.Helper()
	s := secret.New()
	inLab(t, 3, 1, func(c *dynamo.Config) {
		c.SecretFile = secretFile(t, s)
		if c.Seeds == nil {
			c.RedisAddr, c.SentinelAddr, c.MonitorAddr = redisPort, sentinelPort, monitorPort
		}
		if change != nil {
			change(c)
		}
	}, func(t *testing.T, l *lab) {
		put(t, l.hosts[0].node, "k", "private", nil)
		test(l, s)
	})
}

// visitor is a client on a machine of the lab.
type visitor struct {
	l        *lab
	from     string
	tls      *certs.Store // nil: none
	password string       // empty: none
}

func trusting(t *testing.T, secrets ...secret.Secret) *certs.Store {
	t.Helper()
	return certs.Trusting(must(secret.List(secrets).Authorities())(t))
}

func (v visitor) String() string {
	return fmt.Sprintf("a client on %s (TLS: %t, password: %t)", v.from, v.tls != nil, v.password != "")
}

func (v visitor) dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := v.l.net.Dialer(v.from)(ctx, addr)
	if err != nil || v.tls == nil {
		return c, err
	}
	return v.tls.Client(ctx, c, addr)
}

func (v visitor) user() credentials.Credentials {
	if v.password == "" {
		return credentials.Credentials{}
	}
	return credentials.Credentials{Name: users.Default, Secret: v.password}
}

// http returns the status and the body of an answer. The status is 0 if there is none.
func (v visitor) http(addr, method, path string) (int, string) {
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return v.dial(ctx, addr) }}
	header := map[string]string{"Accept": "text/html, */*"}
	if v.password != "" {
		header["Authorization"] = v.user().Authorization()
	}
	a, err := testclient.Client{Addr: addr, HTTP: &http.Client{Transport: transport}}.Do(v.l.t.Context(), method, path, nil, header)
	if err != nil {
		return 0, err.Error()
	}
	return a.Status, string(a.Body)
}

// redis returns the reply to a command on a new connection, or its error.
func (v visitor) redis(addr string, args ...any) string {
	db := resp.New([]string{addr}, 0, 1, v.dial, v.user())
	defer db.Close()
	reply, err := db.Command(v.l.t.Context(), args...)
	if err != nil {
		return "error: " + err.Error()
	}
	return fmt.Sprintf("%s", reply)
}

// grpc returns the code of the first answer of a method to an empty request.
func (v visitor) grpc(method string) codes.Code {
	t := v.l.t
	conn := must(grpc.NewClient("passthrough:///"+mainPort, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(v.dial)))(t)
	defer func() { _ = conn.Close() }()
	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", v.user().Authorization())
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
	if err == nil {
		_ = stream.SendMsg(&emptypb.Empty{}) // RecvMsg returns the reason
		err = stream.RecvMsg(&emptypb.Empty{})
	}
	return status.Code(err)
}

// goClient reads the key k with the Go client.
func (v visitor) goClient() error {
	cfg := client.DefaultConfig()
	cfg.Dial, cfg.User, cfg.Secret = v.dial, v.user().Name, v.password
	ctx, cancel := context.WithTimeout(v.l.t.Context(), 5*time.Second)
	defer cancel()
	c, err := client.New(ctx, []string{mainPort}, cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Get(ctx, "k")
	return err
}

// greetedAsPeer returns a connection on which the node has sent its hello for peers, or nil.
func (v visitor) greetedAsPeer() net.Conn {
	c, err := v.dial(v.l.t.Context(), mainPort)
	if err != nil {
		return nil
	}
	if _, err = io.WriteString(c, tcpframes.Preface); err == nil {
		_, err = bufio.NewReader(c).ReadByte()
	}
	if err != nil {
		_ = c.Close()
		return nil
	}
	return c
}

// servedPaths returns the paths that the node lists in its error about an unknown one.
func (v visitor) servedPaths() []string {
	_, body := v.http(mainPort, http.MethodGet, "/unknown")
	paths := regexp.MustCompile(`/[\w/.-]+`).FindAllString(regexp.MustCompile(`\{\w+}`).ReplaceAllString(body, "k"), -1)
	for _, want := range []string{"/v1/kv/k", "/v1/backup", "/metrics", "/rpc/get", "/rpc/envelopes", "/rpc/v1/explain/k"} {
		if !slices.Contains(paths, want) {
			v.l.t.Fatalf("%s is not among the paths in %s", want, body)
		}
	}
	return append(paths, "/debug/vars", "/debug/pprof/")
}

// grpcMethods returns the paths of all methods of the API, with those for peers.
func grpcMethods() (paths []string) {
	protoregistry.GlobalFiles.RangeFilesByPackage("dynamo.v1", func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			service := f.Services().Get(i)
			for j := range service.Methods().Len() {
				paths = append(paths, fmt.Sprintf("/%s/%s", service.FullName(), service.Methods().Get(j).Name()))
			}
		}
		return true
	})
	return paths
}

// TestAllPortsAndRoutesWithSecret walks all ports and routes of a node with a secret. Without credentials, only the probes,
// the API description and the console's files answer. No route for peers answers a client.
func TestAllPortsAndRoutesWithSecret(t *testing.T) {
	t.Parallel()
	for _, plainClients := range []bool{false, true} {
		inSecretLab(t, func(c *dynamo.Config) { c.PlainClients = plainClients }, func(l *lab, s secret.Secret) {
			ca := trusting(l.t, s)
			paths := visitor{l, "app", ca, s.Password()}.servedPaths()
			for _, password := range []string{"", s.Password()} {
				for _, v := range []visitor{{l, "app", ca, password}, {l, "127.0.0.1", nil, password}, {l, "app", nil, password}} {
					if v.tls == nil && v.from == "app" && !plainClients {
						v.wantRefusalWithoutTLS(paths)
					} else if password == "" {
						v.wantOnlyPublicRoutes(paths)
					} else {
						v.wantClientRoutes()
					}
					v.wantNoPeerRoutes(paths)
				}
			}
			visitor{l: l, from: "app"}.wantOnlyMonitoring(paths)
		})
	}
}

func httpMethods() []string {
	return []string{http.MethodGet, http.MethodPut, http.MethodPost, http.MethodDelete}
}

func (v visitor) wantOnlyPublicRoutes(paths []string) {
	t := v.l.t
	public := []string{"/health", "/live", "/v1/openapi.json", "/"}
	for _, path := range append(paths, "/") {
		for _, method := range httpMethods() {
			want := []int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed}
			if method == http.MethodGet && slices.Contains(public, path) {
				want = []int{http.StatusOK}
			}
			code, body := v.http(mainPort, method, path)
			searchedKey := code == http.StatusNotFound && !strings.Contains(body, "no_such_path")
			if !slices.Contains(want, code) || searchedKey {
				t.Errorf("%v: %s %s answers %d %.200s", v, method, path, code, body)
			}
		}
	}
	for _, method := range grpcMethods() {
		// The stream for many requests answers each of them with the refusal, as it does for the Go client below.
		isChecked := method != peerpb.Peer_Stream_FullMethodName && method != dynamov1.KV_Stream_FullMethodName
		if isChecked && v.grpc(method) != codes.Unauthenticated {
			t.Errorf("%v: %s answers %v", v, method, v.grpc(method))
		}
	}
	if err := v.goClient(); !errors.Is(err, client.ErrUnauthenticated) {
		t.Errorf("%v: the Go client gets %v", v, err)
	}
	for _, port := range []string{mainPort, redisPort, sentinelPort} {
		for _, c := range commands.All() {
			args := []any{}
			for word := range strings.FieldsSeq(strings.ReplaceAll(c.Name, "|", " ")) {
				args = append(args, word)
			}
			for len(args) < max(c.Arity, -c.Arity) {
				args = append(args, "k")
			}
			reply := v.redis(port, args...)
			isUnknown := strings.Contains(reply, "ERR") && (port == sentinelPort || c.Refusal() != "")
			if !strings.Contains(reply, "NOAUTH") && !isUnknown && !slices.Contains([]string{"auth", "quit", "reset"}, c.Name) {
				t.Errorf("%v: %v at %s answers %s", v, args, port, reply)
			}
		}
	}
}

func (v visitor) wantClientRoutes() {
	t := v.l.t
	for _, path := range []string{"/v1/kv/k", "/v1/explain/k", "/v1/keys", "/v1/status", "/metrics"} {
		if code, body := v.http(mainPort, http.MethodGet, path); code != http.StatusOK {
			t.Errorf("%v: %s answers %d %s", v, path, code, body)
		}
	}
	for _, port := range []string{mainPort, redisPort, sentinelPort} {
		if reply := v.redis(port, "PING"); reply != "PONG" {
			t.Errorf("%v: PING at %s answers %s", v, port, reply)
		}
	}
	if err, code := v.goClient(), v.grpc(dynamov1.KV_Topology_FullMethodName); err != nil || code != codes.OK {
		t.Errorf("%v: the Go client gets %v, and gRPC %v", v, err, code)
	}
}

func (v visitor) wantRefusalWithoutTLS(paths []string) {
	t := v.l.t
	for _, path := range paths {
		if code, body := v.http(mainPort, http.MethodPost, path); code != http.StatusBadRequest || !strings.Contains(body, "plain-clients") {
			t.Errorf("%v: %s answers %d %s", v, path, code, body)
		}
	}
	for _, port := range []string{mainPort, redisPort, sentinelPort} {
		if reply := v.redis(port, "GET", "k"); !strings.Contains(reply, "requires TLS") {
			t.Errorf("%v: GET at %s answers %s", v, port, reply)
		}
	}
	if err, code := v.goClient(), v.grpc(dynamov1.KV_Topology_FullMethodName); err == nil || code != codes.Unavailable {
		t.Errorf("%v: the Go client gets %v, and gRPC %v", v, err, code)
	}
}

func (v visitor) wantNoPeerRoutes(paths []string) {
	t := v.l.t
	for _, path := range paths {
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			if !strings.HasPrefix(path, "/rpc/") {
				continue
			}
			code, body := v.http(mainPort, method, path)
			if code != 0 && code != http.StatusForbidden && !strings.Contains(body, "requires TLS") {
				t.Errorf("%v: %s %s answers %d %s", v, method, path, code, body)
			}
		}
	}
	if code := v.grpc(peerpb.Peer_Stream_FullMethodName); code != codes.PermissionDenied && code != codes.Unavailable {
		t.Errorf("%v: the gRPC stream for peers answers %v", v, code)
	}
	if v.greetedAsPeer() != nil {
		t.Errorf("%v is greeted as a peer", v)
	}
}

func (v visitor) wantOnlyMonitoring(paths []string) {
	for _, path := range paths {
		code, body := v.http(monitorPort, http.MethodGet, path)
		if isServed := slices.Contains([]string{"/health", "/live", "/metrics"}, path); isServed != (code == http.StatusOK) {
			v.l.t.Errorf("the monitoring port answers %s with %d %.200s", path, code, body)
		}
	}
}

// A node without the secret, or with another one, cannot join, and says why.
func TestStrangersCannotJoin(t *testing.T) {
	t.Parallel()
	inSecretLab(t, nil, func(l *lab, _ secret.Secret) {
		for file, want := range map[string]string{"": "set secret-file", secretFile(t, secret.New()): "different secrets"} {
			c := dynamo.DefaultConfig()
			c.SecretFile, c.Seeds = file, []string{mainPort}
			l.add(c)
			stranger := l.hosts[len(l.hosts)-1].node
			l.await("the stranger to say "+want, func() bool { return strings.Contains(stranger.Status().NotJoined, want) })
		}
		if members := l.hosts[0].node.Status().Members; len(members) != 3 {
			l.t.Errorf("the members are %+v", members)
		}
	})
}

// A rotation loses no message between nodes. Afterwards, the old secret and its password are useless, even on open connections.
func TestRotation(t *testing.T) {
	t.Parallel()
	for _, transport := range []string{dynamo.TransportTCP, dynamo.TransportGRPC, dynamo.TransportHTTP} {
		inSecretLab(t, func(c *dynamo.Config) {
			c.Transport, c.W, c.Retry.Enabled = transport, 3, false // so that one lost message fails a write
		}, func(l *lab, old secret.Secret) {
			t, next := l.t, secret.New()
			oldNode := must(certs.NewIssuer("n9", nil, must(secret.List{old}.Authorities())(t)))(t)
			oldPeer := visitor{l, "n9", oldNode.Store(), ""}.greetedAsPeer()
			oldClient := resp.New([]string{mainPort}, 0, 1, visitor{l, "app", trusting(t, old, next), ""}.dial, visitor{password: old.Password()}.user())
			defer oldClient.Close()
			if _, err := oldClient.Command(t.Context(), "PING"); err != nil || oldPeer == nil {
				t.Fatalf("before the rotation, the client gets %v, and the peer has the connection %v", err, oldPeer)
			}

			for _, secrets := range []secret.List{{old, next}, {next, old}, {next}} {
				first := must(secrets[0].Authority())(t).ID()
				for _, h := range l.hosts {
					writeSecrets(t, h.config.SecretFile, secrets...)
					for end := time.Now().Add(1200 * time.Millisecond); time.Now().Before(end); {
						put(t, h.node, "k", "v", nil, dynamo.Overwrite(), dynamo.Strict())
					}
					if ids := h.node.Status().Secret.IDs; len(ids) != len(secrets) || ids[0] != first {
						t.Fatalf("%s has the secrets %v; want %d, and %s first", h.name, ids, len(secrets), first)
					}
				}
			}

			if _, err := oldClient.Command(t.Context(), "PING"); err == nil {
				t.Error("the old password still works on its connection")
			}
			if err := oldPeer.SetReadDeadline(time.Now().Add(time.Second)); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadAll(oldPeer); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error("the connection of a peer with the old secret is still open")
			}
			visitor{l, "app", trusting(t, next), next.Password()}.wantClientRoutes()
		})
	}
}

// A node keeps its secrets while the file is damaged, and says so.
func TestDamagedSecretFile(t *testing.T) {
	t.Parallel()
	inSecretLab(t, nil, func(l *lab, s secret.Secret) {
		h := l.hosts[0]
		writeSecrets(l.t, h.config.SecretFile)
		l.await("the fault", func() bool { return strings.Contains(h.node.Status().Secret.Fault, "no secret") })
		if got := value(l.t, h.node, "dynamo_certificate_files_unusable", ""); got != 1 {
			l.t.Errorf("the metric is %v", got)
		}
		visitor{l, "app", trusting(l.t, s), s.Password()}.wantClientRoutes()
		writeSecrets(l.t, h.config.SecretFile, s)
		l.await("the fault to end", func() bool { return h.node.Status().Secret.Fault == "" })
	})
}

// While a cluster moves to a secret, all clients work, and the status names those that would be locked out.
func TestAnonymousRequests(t *testing.T) {
	t.Parallel()
	inSecretLab(t, func(c *dynamo.Config) { c.Insecure = true }, func(l *lab, s secret.Secret) {
		n := l.hosts[0].node
		visitor{l, "moved", trusting(l.t, s), s.Password()}.wantClientRoutes()
		visitor{l: l, from: "probe"}.http(mainPort, http.MethodGet, "/health")
		if got := n.Status().Secret; !got.Optional || !got.LastAnonymous.IsZero() {
			l.t.Errorf("after requests with the password, the status is %+v", got)
		}
		for _, password := range []string{"", "ignored so far"} {
			for from, request := range map[string]func(visitor) bool{
				"http": func(v visitor) bool {
					code, _ := v.http(mainPort, http.MethodGet, "/v1/kv/k")
					return code == http.StatusOK
				},
				"redis": func(v visitor) bool { return v.redis(redisPort, "PING") == "PONG" },
				"grpc":  func(v visitor) bool { return v.grpc(dynamov1.KV_Topology_FullMethodName) == codes.OK },
				"go":    func(v visitor) bool { return v.goClient() == nil },
			} {
				time.Sleep(time.Second)
				began := time.Now()
				served := request(visitor{l, from, nil, password})
				if got := n.Status().Secret; !served || got.LastAnonymous.Before(began) || !strings.HasPrefix(got.LastAnonymousFrom, from+":") {
					l.t.Errorf("%s with the password %q: served: %t, and the status is %+v", from, password, served, got)
				}
			}
		}
	})
}

func usersFileOf(t *testing.T, password string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "users.txt")
	if err := os.WriteFile(path, []byte("default "+must(users.Hash(password))(t)+" read\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A users file replaces the password of the secret, and Insecure does not turn its users off.
func TestSecretWithUsers(t *testing.T) {
	t.Parallel()
	file := usersFileOf(t, "from the file")
	inSecretLab(t, func(c *dynamo.Config) { c.Users, c.Insecure = file, true }, func(l *lab, s secret.Secret) {
		for password, want := range map[string]int{"": http.StatusUnauthorized, s.Password(): http.StatusUnauthorized, "from the file": http.StatusOK} {
			if code, body := (visitor{l, "app", trusting(l.t, s), password}).http(mainPort, http.MethodGet, "/v1/kv/k"); code != want {
				l.t.Errorf("the password %q gets %d %s; want %d", password, code, body, want)
			}
		}
	})
}

// A local program cannot bypass the users of a node on loopback by acting as a peer.
func TestUsersOnLoopbackAcceptNoPeers(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(1)
		c.Users = usersFileOf(t, "from the file")
		n, open := testnode.Start(t, "n1", c), testnode.Start(t, "n2", testnode.Config(1))
		put(t, n, "k", "private", nil)
		a, err := (testclient.Client{Addr: n.Addr(), HTTP: testnode.HTTP(t)}).Do(t.Context(), http.MethodPost, "/rpc/get", []byte(`{"key":"k"}`), nil)
		if err != nil || a.Status != http.StatusForbidden || !strings.Contains(string(a.Body), "secret-file") {
			t.Errorf("/rpc/get answers %d %s, %v", a.Status, a.Body, err)
		}
		conn := must(testnode.Dialer(t)(t.Context(), n.Addr()))(t)
		defer func() { _ = conn.Close() }()
		must(io.WriteString(conn, tcpframes.Preface))(t)
		if _, err := conn.Read(make([]byte, 1)); err == nil {
			t.Error("a local program is greeted as a peer")
		}
		if err := n.Join([]string{open.Addr()}); !errors.Is(err, dynamo.ErrJoinRefused) {
			t.Errorf("Join: %v", err)
		}
	})
}

// The first node of a cluster has no seeds, so only its data shows that it needs peers.
func TestMemberWithUsersNeedsSecret(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(2)
		c.StorageEngine, c.StoragePath = "pebble", t.TempDir()
		first, second := must(testnode.New(t, "n1", testnode.AnyPort, c))(t), testnode.Start(t, "n2", testnode.Config(2))
		if err := cmp.Or(first.Start(), second.Join([]string{first.Addr()})); err != nil {
			t.Fatal(err)
		}
		testnode.AwaitReady(t, first)
		if err := first.Stop(); err != nil {
			t.Fatal(err)
		}
		c.Users = usersFileOf(t, "from the file")
		if err := must(testnode.New(t, "n1", testnode.AnyPort, c))(t).Start(); !errors.Is(err, dynamo.ErrInvalidConfig) || !strings.Contains(err.Error(), "SecretFile") {
			t.Fatalf("Start: %v", err)
		}
		c.Insecure = true
		again := must(testnode.New(t, "n1", testnode.AnyPort, c))(t)
		if err := cmp.Or(again.Start(), again.Stop()); err != nil {
			t.Errorf("with Insecure: %v", err)
		}
	})
}

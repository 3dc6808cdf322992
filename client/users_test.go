package client_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo"
	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/auth/secret"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/osutil/self"
	"github.com/dynamo-kv/dynamo/internal/testkit/documents"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

const usersSecret = "the secret"

// usersFile writes a file of users with these rights. All of them have usersSecret.
func usersFile(t testing.TB, rights map[string]string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "users.txt")
	hash, err := users.Hash(usersSecret)
	if err != nil {
		t.Fatal(err)
	}
	err = users.Edit(path, func(f *users.File) error {
		for name, text := range rights {
			u := &users.User{Name: name, Hash: hash}
			if u.Rights, err = users.ParseRights(strings.Fields(text)); err != nil {
				return err
			}
			f.Set(u)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// as returns the configuration of a client with the name of a user.
func as(name, secret string) *client.Config {
	cfg := patient()
	cfg.User, cfg.Secret = name, secret
	return cfg
}

// wantKind fails unless the error has this kind. A nil kind means success.
func wantKind(t *testing.T, what string, err, kind error) {
	t.Helper()
	if kind == nil && err != nil || !errors.Is(err, kind) {
		t.Errorf("%s: %v; want %v", what, err, kind)
	}
}

// ask sends a get over HTTP with the credentials of a user.
func ask(t testing.TB, c *http.Client, url, name string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	if name != "" {
		r.Header.Set("Authorization", credentials.Credentials{Name: name, Secret: usersSecret}.Authorization())
	}
	answer, err := c.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, string(body)
}

func TestUsers(t *testing.T) {
	long.Only(t)
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(3)
		c.Users = usersFile(t, map[string]string{"ann": "read=cart/ write=cart/", "op": "read admin"})
		c.SecretFile = secretFile(t)
		nodes := testnode.StartCluster(t, 3, c)

		ann := connect(t, as("ann", usersSecret), nodes...)
		_, err := ann.Put(t.Context(), "cart/1", []byte("v"), nil)
		wantKind(t, "a put", err, nil)
		_, err = ann.Get(t.Context(), "cart/1")
		wantKind(t, "a get", err, nil)
		_, err = ann.Put(t.Context(), "user/1", []byte("v"), nil)
		wantKind(t, "a put of another prefix", err, client.ErrForbidden)
		if e, ok := errors.AsType[*client.Error](err); !ok || e.Outcome != client.NotWritten || !strings.Contains(e.Detail, "needs the right write for user/1") {
			t.Errorf("the error of a put is %v", err)
		}
		for prefix, kind := range map[string]error{"cart/": nil, "": client.ErrForbidden} {
			var keys []string
			err = nil
			for key, failed := range ann.Keys(t.Context(), prefix) {
				if err = failed; err == nil {
					keys = append(keys, key)
				}
			}
			wantKind(t, fmt.Sprintf("a list of %q", prefix), err, kind)
			if want := 1; kind == nil && len(keys) != want {
				t.Errorf("the list has %q", keys)
			}
		}
		for what, cfg := range map[string]*client.Config{"no name": patient(), "a wrong secret": as("ann", "another"), "nobody": as("joe", usersSecret)} {
			cfg.Dial = testnode.Dialer(t)
			_, err := client.New(t.Context(), []string{nodes[0].Addr(), nodes[1].Addr()}, cfg)
			wantKind(t, what, err, client.ErrUnauthenticated)
		}

		// The node asks the others on behalf of the user, who has shown the right to this one only.
		status, body := ask(t, testnode.HTTP(t), "http://"+nodes[0].Addr()+"/v1/explain/cart/1", "op")
		if status != http.StatusOK || strings.Contains(body, `"error"`) || strings.Count(body, `"held"`) != 3 {
			t.Errorf("the key is explained with %d: %s", status, body)
		}
		if status, body := ask(t, testnode.HTTP(t), "http://"+nodes[0].Addr()+"/v1/explain/cart/1", "ann"); status != http.StatusForbidden {
			t.Errorf("a user without the right gets %d: %s", status, body)
		}
	})
}

// While the file changes, the users whose lines stay notice nothing.
func TestUsersChangeUnderLoad(t *testing.T) {
	long.Only(t)
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(3)
		c.Users = usersFile(t, map[string]string{"ann": "read write", "eve": "read write"})
		c.SecretFile = secretFile(t)
		nodes := testnode.StartCluster(t, 3, c)
		ann, eve := connect(t, as("ann", usersSecret), nodes...), connect(t, as("eve", usersSecret), nodes...)
		var requests atomic.Int64
		var enough atomic.Bool
		defer enough.Store(true)
		loads := make(chan error, 4)
		for i := range cap(loads) {
			go func() {
				var err error
				for !enough.Load() && err == nil {
					if _, err = ann.Put(t.Context(), fmt.Sprint(i), []byte("v"), nil, client.Overwrite()); err == nil {
						_, err = ann.Get(t.Context(), fmt.Sprint(i))
					}
					if i == 0 && err == nil {
						if status, body := ask(t, testnode.HTTP(t), "http://"+nodes[0].Addr()+"/v1/kv/0", "ann"); status != http.StatusOK {
							err = fmt.Errorf("status %d: %s", status, body)
						}
					}
					requests.Add(1)
				}
				loads <- err
			}()
		}
		edit := func(change func(*users.File)) {
			t.Helper()
			if err := users.Edit(c.Users, func(f *users.File) error {
				change(f)
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		}
		until := func(status int) {
			t.Helper()
			for _, n := range nodes { // each reads the file twice a second
				for got := 0; got != status; {
					got, _ = ask(t, testnode.HTTP(t), "http://"+n.Addr()+"/v1/kv/k", "eve")
				}
			}
		}
		line := users.User{Name: "eve"}
		edit(func(f *users.File) {
			line = *f.Find("eve")
			f.Remove("eve")
		})
		until(http.StatusUnauthorized)
		edit(func(f *users.File) { f.Set(&line) })
		until(http.StatusNotFound)
		if err := os.WriteFile(c.Users, []byte("no file of users"), 0o600); err != nil {
			t.Fatal(err)
		}
		began := requests.Load()
		for requests.Load() < began+1000 {
			if _, err := eve.Get(t.Context(), "k"); !errors.Is(err, client.ErrKeyNotFound) {
				t.Fatalf("with a wrong file: %v", err)
			}
		}
		enough.Store(true)
		for range cap(loads) {
			if err := <-loads; err != nil {
				t.Errorf("a request failed: %v", err)
			}
		}
	})
}

// The name in a client certificate is that of a user, over each protocol. With users, clients need no certificate.
func TestUsersWithCertificates(t *testing.T) {
	t.Parallel()
	testnode.UseSockets(t, "it tests TLS as the client dials it")
	cert, err := tlstest.Certificate("ann")
	if err != nil {
		t.Fatal(err)
	}
	c := testnode.Config(1)
	c.TLS = tlstest.Config(t)
	c.TLS.ClientCAs.AddCert(cert.Leaf)
	c.Users = usersFile(t, map[string]string{"ann": "read=cart/ write=cart/", "bob": "read"})
	node := testnode.StartCluster(t, 1, c)[0]

	plain := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: c.TLS.RootCAs}
	withCert := plain.Clone()
	withCert.Certificates = []tls.Certificate{cert}
	cfg := patient()
	cfg.TLS = withCert
	ann := connect(t, cfg, node)
	_, err = ann.Put(t.Context(), "cart/1", []byte("v"), nil)
	wantKind(t, "a put", err, nil)
	_, err = ann.Get(t.Context(), "user/1")
	wantKind(t, "a get of another prefix", err, client.ErrForbidden)

	bob := as("bob", usersSecret)
	bob.TLS = plain
	_, err = connect(t, bob, node).Get(t.Context(), "user/1")
	wantKind(t, "a get without a certificate", err, client.ErrKeyNotFound)

	for name, test := range map[string]struct {
		tls    *tls.Config
		user   string
		status int
	}{"certificate": {withCert, "", 200}, "secret": {plain, "bob", 200}, "nothing": {plain, "", 401}} {
		https := &http.Client{Transport: &http.Transport{TLSClientConfig: test.tls, DisableKeepAlives: true}}
		if status, body := ask(t, https, "https://"+node.Addr()+"/v1/kv/cart/1", test.user); status != test.status {
			t.Errorf("%s: status %d, want %d: %s", name, status, test.status, body)
		}
	}
}

// Without node certificates, only this machine may reach a node with users.
func TestUsersNeedNodeCertificates(t *testing.T) {
	c := testnode.Config(3)
	c.Users = usersFile(t, map[string]string{"ann": "read"})
	if _, err := dynamo.NewNode("n1", "10.0.0.1:7171", c); !errors.Is(err, dynamo.ErrInvalidConfig) || !strings.Contains(err.Error(), "could act as another node") {
		t.Errorf("a node that others reach: %v", err)
	}
}

// A client does not send its secret where others can read it.
func TestSecretsNeedTLS(t *testing.T) {
	if _, err := client.New(t.Context(), []string{"10.0.0.1:7171"}, as("ann", usersSecret)); !errors.Is(err, client.ErrInvalidConfig) || !strings.Contains(err.Error(), "turn TLS on") {
		t.Errorf("a client without TLS: %v", err)
	}
	for _, cfg := range []*client.Config{as("ann", ""), as("", usersSecret), as("a:b", usersSecret)} {
		if err := cfg.Validate(); !errors.Is(err, client.ErrInvalidConfig) {
			t.Errorf("the user %q: %v", cfg.User, err)
		}
	}
}

// A request that the user may not make is not sent to one node after the other.
func TestForbiddenIsFinal(t *testing.T) {
	for reason, kind := range map[dynamov1.Reason]error{
		dynamov1.Reason_REASON_FORBIDDEN: client.ErrForbidden, dynamov1.Reason_REASON_UNAUTHENTICATED: client.ErrUnauthenticated,
	} {
		fakes, cl := startFakes(t, patient(), fails(reason, notWritten), succeeds, succeeds)
		_, err := cl.Put(t.Context(), key, []byte("v"), nil, client.Overwrite())
		wantKind(t, reason.String(), err, kind)
		for i, f := range fakes {
			if got, want := len(f.puts()), max(0, 1-i); got != want {
				t.Errorf("%v: node %d was asked %d times, want %d", reason, i+1, got, want)
			}
		}
	}
}

// BenchmarkSecurity measures puts and gets of 1 KiB documents with TLS, users, encrypted disks, and all of them. It has 64
// callers and three nodes in this process, with N=3, R=W=2 and pebble.
func BenchmarkSecurity(b *testing.B) {
	testnode.UseSockets(b, "it measures real time")
	for _, v := range []struct {
		name               string
		tls, users, sealed bool
	}{{name: "plain"}, {"tls", true, false, false}, {"users", false, true, false}, {"encrypted disks", false, false, true}, {"all", true, true, true}} {
		b.Run(v.name, func(b *testing.B) {
			c, cfg := testnode.Config(3), patient()
			c.StorageEngine, c.StoragePath = "pebble", b.TempDir()
			if v.users {
				c.Users, cfg = usersFile(b, map[string]string{"ann": "read=key- write=key-"}), as("ann", usersSecret)
				c.Insecure = true // so that the cost of users shows without that of TLS
			}
			if v.tls {
				c.TLS = tlstest.Config(b)
				cfg.TLS = c.TLS
			}
			if v.sealed {
				c.EncryptionKeyFile = "../internal/storage/engines/testdata/disk.key"
			}
			benchmarkSecurity(b, c, cfg)
		})
	}
}

func benchmarkSecurity(b *testing.B, c *dynamo.Config, cfg *client.Config) {
	b.Helper()
	nodes := testnode.StartCluster(b, 3, c)
	cl := connect(b, cfg, nodes...)
	value := documents.New(1).Next()
	put := func(key string) error {
		_, err := cl.Put(b.Context(), key, value, nil, client.Overwrite())
		return err
	}
	key := func(i int64) string { return fmt.Sprint("key-", i%1000) }
	for i := range int64(1000) {
		if err := put(key(i)); err != nil {
			b.Fatal(err)
		}
	}
	run := func(what string, op func(key string) error) {
		var next atomic.Int64
		b.Run(what, func(b *testing.B) {
			b.SetParallelism(64 / runtime.GOMAXPROCS(0))
			used := self.CPU()
			b.RunParallel(func(p *testing.PB) {
				for p.Next() {
					if err := op(key(next.Add(1))); err != nil {
						b.Error(err)
						return
					}
				}
			})
			b.ReportMetric(float64((self.CPU()-used).Microseconds())/float64(b.N), "cpu-µs/op")
		})
	}
	run("put", put)
	run("get", func(key string) error {
		_, err := cl.Get(b.Context(), key)
		return err
	})
}

// People write NAME:SECRET where only the name belongs, and errors end in logs.
func TestInvalidUserIsNotShown(t *testing.T) {
	err := as("ann:"+usersSecret, "").Validate()
	if !errors.Is(err, client.ErrInvalidConfig) || strings.Contains(err.Error(), usersSecret) || !strings.Contains(err.Error(), "User") {
		t.Errorf("the error is %v", err)
	}
}

// secretFile returns the path of a new cluster secret. Nodes with users accept peers only with one.
func secretFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "dynamo.secret")
	if err := os.WriteFile(path, []byte(secret.New().Line()), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

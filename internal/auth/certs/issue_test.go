package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// folder has the files of an authority.
type folder struct {
	t    *testing.T
	path string
	*Authority
}

func newFolder(t *testing.T, lifetime time.Duration) *folder {
	t.Helper()
	f := &folder{t: t, path: filepath.Join(t.TempDir(), "certs")}
	made, err := NewAuthority(time.Now(), lifetime)
	files := f.save("ca")(made, err)
	if f.Authority, err = OpenAuthority(files.Cert, files.Key); err != nil {
		t.Fatal(err)
	}
	return f
}

// save returns a function that writes what was made.
func (f *folder) save(name string) func(*Issued, error) Files {
	return func(made *Issued, err error) Files {
		f.t.Helper()
		if err != nil {
			f.t.Fatal(err)
		}
		cert, key, err := made.Save(f.path, name, true)
		if err != nil {
			f.t.Fatal(err)
		}
		return Files{Cert: cert, Key: key, CA: filepath.Join(f.path, "ca.pem")}
	}
}

func (f *folder) node(n id.Node) Files {
	return f.save(string(n))(f.Node(n, []string{"127.0.0.1", "n1.example.com"}, time.Now(), time.Hour))
}

func TestCertificates(t *testing.T) {
	f := newFolder(t, 10*time.Hour)
	s, err := Open(Options{Files: f.node("n1"), Node: "n1"})
	if err != nil {
		t.Fatal(err)
	}
	leaf := s.Config().Certificates[0].Leaf
	if nodes, err := nodesIn(leaf); err != nil || nodes.String() != "n1" || leaf.URIs[0].String() != "dynamo://node/n1" {
		t.Errorf("the certificate names %v (%v): %v", nodes, leaf.URIs, err)
	}
	for host, valid := range map[string]bool{"127.0.0.1:7171": true, "n1.example.com:7171": true, "n2.example.com:7171": false, "10.0.0.1:1": false} {
		if err := s.CheckHost(host); (err == nil) != valid {
			t.Errorf("%s: %v", host, err)
		}
	}
	if left := time.Until(s.Status().Until); left < 59*time.Minute || left > time.Hour {
		t.Errorf("the certificate ends in %v", left)
	}

	client := f.save("alice")(f.Client("alice", time.Now(), 100*time.Hour))
	c, err := Open(Options{Files: client})
	if err != nil {
		t.Fatal(err)
	}
	if leaf := c.Config().Certificates[0].Leaf; leaf.Subject.CommonName != "alice" || len(leaf.URIs) > 0 {
		t.Errorf("the client is %s, %v", leaf.Subject, leaf.URIs)
	}
	if left := time.Until(c.Status().Until); left > 10*time.Hour {
		t.Errorf("the certificate ends in %v, after its authority", left)
	}
	if _, err := Open(Options{Files: client, Node: "n1"}); err == nil || !strings.Contains(err.Error(), "not a node certificate") {
		t.Errorf("a node with the certificate of a client: %v", err)
	}
	if _, err := Open(Options{Files: f.node("n2"), Node: "n1"}); err == nil || !strings.Contains(err.Error(), "for the node n2, and this is n1") {
		t.Errorf("a node with the certificate of another one: %v", err)
	}
	if _, err := OpenAuthority(client.Cert, client.Key); err == nil || !strings.Contains(err.Error(), "not a CA certificate") {
		t.Errorf("a client as authority: %v", err)
	}
}

func TestHosts(t *testing.T) {
	f := newFolder(t, time.Hour)
	for host, valid := range map[string]bool{
		"10.0.0.1": true, "::1": true, "[::1]": true, "localhost": true, "db_1": true, "*.db.svc": true, "a.example.com.": true,
		"": false, "10.0.0.1:7171": false, "0.0.0.0": false, "::": false, "10.0.0.256": false, "a b": false, "a..b": false, "*": false, "n*.db": false,
		"zürich": false, strings.Repeat("a", 64): false, "http://a": false,
	} {
		if _, err := f.Node("n1", []string{host}, time.Now(), time.Hour); (err == nil) != valid {
			t.Errorf("%q: %v", host, err)
		}
	}
}

func TestEndedAuthority(t *testing.T) {
	f := newFolder(t, time.Hour)
	if _, err := f.Client("alice", time.Now().Add(2*time.Hour), time.Hour); err == nil || !strings.Contains(err.Error(), "expired at") {
		t.Errorf("an authority that has ended issues a certificate: %v", err)
	}
}

// Keys are secret, and files are only replaced on request.
func TestSave(t *testing.T) {
	f := newFolder(t, time.Hour)
	files := f.node("n1")
	if info, err := os.Stat(files.Key); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key: %v, %v", info, err)
	}
	if info, err := os.Stat(files.Cert); err != nil || info.Mode().Perm() != 0o644 {
		t.Errorf("the certificate: %v, %v", info, err)
	}
	before, err := os.ReadFile(files.Key)
	if err != nil {
		t.Fatal(err)
	}
	made, err := f.Client("n1", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	for _, missing := range []string{"", files.Cert} {
		if missing != "" {
			if err := os.Remove(missing); err != nil {
				t.Fatal(err)
			}
		}
		if _, _, err := made.Save(f.path, "n1", false); !errors.Is(err, fs.ErrExist) {
			t.Errorf("files are replaced: %v", err)
		}
	}
	if after, err := os.ReadFile(files.Key); err != nil || string(after) != string(before) {
		t.Errorf("the key has changed: %v", err)
	}
	if left, err := filepath.Glob(filepath.Join(f.path, ".new-*")); err != nil || len(left) > 0 {
		t.Errorf("temporary files are left: %v, %v", left, err)
	}
}

func TestRule(t *testing.T) {
	named := func(names ...string) *tls.ConnectionState {
		c := new(x509.Certificate)
		for _, name := range names {
			u, err := url.Parse(name)
			if err != nil {
				t.Fatal(err)
			}
			c.URIs = append(c.URIs, u)
		}
		return &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{c}}}
	}
	strict, moving := Rule{NodeCertificates: true}, Rule{NodeCertificates: true, Plain: true}
	for name, c := range map[string]struct {
		rule  Rule
		state *tls.ConnectionState
		nodes string // all: any node
		fault string
	}{
		"no rule":                        {Rule{}, nil, "all", ""},
		"no rule, a client":              {Rule{}, named(), "all", ""},
		"TLS 1.2":                        {Rule{TLS13: true}, &tls.ConnectionState{Version: tls.VersionTLS12}, "", "nodes need TLS 1.3"},
		"TLS 1.3":                        {Rule{TLS13: true}, &tls.ConnectionState{Version: tls.VersionTLS13}, "all", ""},
		"no TLS":                         {strict, nil, "", "has no TLS"},
		"no TLS while moving":            {moving, nil, "all", ""},
		"no certificate":                 {moving, new(tls.ConnectionState), "", "no certificate"},
		"an unverified one":              {strict, &tls.ConnectionState{PeerCertificates: named("dynamo://node/n1").VerifiedChains[0]}, "", "no certificate"},
		"a client":                       {moving, named("spiffe://a/b", "dynamo://client/n1"), "", "not a node certificate"},
		"a node":                         {strict, named("spiffe://a/b", "dynamo://node/n1"), "n1", ""},
		"several nodes":                  {strict, named("dynamo://node/n1", "dynamo://node/n2"), "n1, n2", ""},
		"an invalid node beside another": {strict, named("dynamo://node/n1", "dynamo://node/n1%2Fx"), "", "has the name"},
		"a node without a name":          {strict, named("dynamo://node/"), "", "has the name"},
	} {
		nodes, err := c.rule.Nodes(c.state)
		got := nodes.String()
		if nodes == nil && err == nil {
			got = "all"
		}
		if got != c.nodes || (err == nil) != (c.fault == "") || err != nil && !strings.Contains(err.Error(), c.fault) {
			t.Errorf("%s: %s, %v; want %s and an error with %q", name, got, err, c.nodes, c.fault)
		}
	}
	if n := (Nodes{}); n.Include("n1") || !Nodes(nil).Include("n1") {
		t.Error("no nodes include n1, or all do not")
	}
}

func TestHostNamesHaveTheFormThatClientsCompare(t *testing.T) {
	f := newFolder(t, time.Hour)
	hosts := []string{"N1.Example.com.", "*.db.example", "my_host", "db--1"}
	s, err := Open(Options{Files: f.save("n1")(f.Node("n1", hosts, time.Now(), time.Hour))})
	if err != nil {
		t.Fatal(err)
	}
	const want = "n1.example.com *.db.example my_host db--1"
	if got := strings.Join(s.Config().Certificates[0].Leaf.DNSNames, " "); got != want {
		t.Errorf("the certificate has %s; want %s", got, want)
	}
}

package client_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// A client can name its certificates as files. TestRenewCertificates in test/cluster replaces them.
func TestTLSFiles(t *testing.T) {
	testnode.UseSockets(t, "it tests TLS as the client dials it")
	a := tlstest.NewAuthority(t)
	c, node := testnode.Config(1), a.Node("n1")
	c.TLSCert, c.TLSKey, c.TLSCA = node.Cert, node.Key, node.CA
	nodes := testnode.StartCluster(t, 1, c)
	alice, cfg := a.Client("alice"), patient()
	var err error
	if cfg.Dial, err = (client.TLSFiles{CA: alice.CA, Cert: alice.Cert, Key: alice.Key}).Dialer(); err != nil {
		t.Fatal(err)
	}
	if _, err := connect(t, cfg, nodes[0]).Put(t.Context(), "k", []byte("v"), nil); err != nil {
		t.Error(err)
	}
	for _, f := range []client.TLSFiles{{}, {Cert: alice.Cert, Key: alice.Key}, {CA: alice.CA, Cert: alice.Cert}, {CA: alice.Key}} {
		if _, err := f.Dialer(); err == nil {
			t.Errorf("%+v are accepted", f)
		}
	}
}

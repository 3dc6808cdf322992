package client_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// With node certificates, users have only their rights, also those with a certificate of the same authority.
func TestUsersWithNodeCertificates(t *testing.T) {
	long.Only(t)
	testnode.UseSockets(t, "it tests TLS as the client dials it")
	c := testnode.Config(3)
	c.Users = usersFile(t, map[string]string{"ann": "read=cart/ write=cart/ admin=cart/", "bob": "read"})
	a := tlstest.NewAuthority(t)
	var nodes []*dynamo.Node
	for i := range 3 {
		own, id := *c, fmt.Sprint("n", i+1)
		f := a.Node(id)
		own.TLSCert, own.TLSKey, own.TLSCA, own.NodeCertificates = f.Cert, f.Key, f.CA, true
		if i > 0 {
			own.Seeds = []string{nodes[0].Addr()}
		}
		nodes = append(nodes, testnode.Start(t, id, &own))
	}
	testnode.AwaitReady(t, nodes...)

	ann := tlstest.Open(t, a.Client("ann"))
	cfg := patient()
	cfg.Dial = ann.Dial
	cl := connect(t, cfg, nodes...)
	_, err := cl.Put(t.Context(), "cart/1", []byte("v"), nil)
	wantKind(t, "a put", err, nil)
	_, err = cl.Get(t.Context(), "user/1")
	wantKind(t, "a get of another prefix", err, client.ErrForbidden)

	nobody := tlstest.Open(t, certs.Files{CA: a.Client("bob").CA})
	cfg = as("bob", usersSecret)
	cfg.Dial = nobody.Dial
	_, err = connect(t, cfg, nodes...).Get(t.Context(), "cart/1")
	wantKind(t, "a get with a secret", err, nil)

	web := func(s *certs.Store) *http.Client {
		return &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return s.Dial(ctx, addr)
		}}}
	}
	at := "http://" + nodes[0].Addr()
	if status, body := ask(t, web(ann), at+"/v1/explain/cart/1", ""); status != http.StatusOK || strings.Contains(body, `"error"`) || strings.Count(body, `"held"`) != 3 {
		t.Errorf("the key is explained with %d: %s", status, body)
	}
	for _, path := range []string{"/rpc/v1/explain/user/1", "/rpc/v1/layout", "/rpc/v1/status", "/rpc/v1/top", "/rpc/hello"} {
		for name, s := range map[string]*certs.Store{"a client": ann, "nobody": nobody} {
			if status, body := ask(t, web(s), at+path, ""); status != http.StatusForbidden {
				t.Errorf("%s gets %s with %d: %s", name, path, status, body)
			}
		}
	}
}

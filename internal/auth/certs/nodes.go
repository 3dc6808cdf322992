package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// nodePrefix begins the URI names of nodes. The ID follows.
const nodePrefix = "dynamo://node/"

// Nodes are the IDs of the nodes that a certificate names. nil stands for all nodes.
type Nodes []id.Node

// Include reports whether n is one of the nodes.
func (a Nodes) Include(n id.Node) bool { return a == nil || slices.Contains(a, n) }

func (a Nodes) String() string {
	names := make([]string, len(a))
	for i, n := range a {
		names[i] = string(n)
	}
	return strings.Join(names, ", ")
}

// nodesIn returns the nodes that a certificate names.
func nodesIn(c *x509.Certificate) (Nodes, error) {
	var nodes Nodes
	for _, u := range c.URIs {
		name, ok := strings.CutPrefix(u.String(), nodePrefix)
		if !ok {
			continue
		}
		n, err := id.ParseNode(name)
		if err != nil {
			return nil, fmt.Errorf("the certificate has the name %q: %w", u, err)
		}
		nodes = append(nodes, n)
	}
	if nodes == nil {
		return nil, errors.New("the certificate is not a node certificate, which has a URI name such as " + nodePrefix + "n1")
	}
	return nodes, nil
}

// uriOf returns the URI name of a node.
func uriOf(n id.Node) *url.URL {
	return &url.URL{Scheme: "dynamo", Host: "node", Path: "/" + string(n)}
}

// Rule says which connections nodes may use between each other. The zero value allows all.
type Rule struct {
	// NodeCertificates demands that the other side has the certificate of a node.
	NodeCertificates bool
	// Plain also allows connections without TLS, while a cluster moves to TLS.
	Plain bool
	// TLS13 refuses older versions of TLS. Clients may use them on the same port, so the handshake cannot.
	TLS13 bool
	// NoPeers refuses all connections, for a node that has users and cannot tell nodes from clients.
	NoPeers bool
}

// AllowsAll reports whether Nodes refuses no connection.
func (r Rule) AllowsAll() bool { return !r.NodeCertificates && !r.TLS13 && !r.NoPeers }

// Nodes returns the nodes that can be at the other side of a connection with this TLS state, which is
// nil without TLS. It returns an error if the connection is not allowed.
func (r Rule) Nodes(state *tls.ConnectionState) (Nodes, error) {
	switch {
	case r.NoPeers:
		return nil, errors.New("this node has users, so it accepts peers only with secret-file, node-certificates or insecure")
	case r.TLS13 && state != nil && state.Version < tls.VersionTLS13:
		return nil, fmt.Errorf("the connection has %s, and nodes need TLS 1.3", tls.VersionName(state.Version))
	case !r.NodeCertificates, state == nil && r.Plain:
		return nil, nil
	case state == nil:
		return nil, errors.New("the connection has no TLS, and nodes need a certificate")
	case len(state.VerifiedChains) == 0:
		return nil, errors.New("there is no certificate, and nodes need one")
	}
	return nodesIn(state.VerifiedChains[0][0])
}

package client

import (
	"context"
	"errors"
	"net"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
)

// TLSFiles names the PEM files of a client.
type TLSFiles struct {
	// CA has the authorities that have certified the nodes.
	CA string
	// Cert and Key have the certificate of the client and its private key, if the nodes require one.
	Cert, Key string
}

// Dialer returns a function for [Config.Dial] that connects over TLS; Config.TLS must be nil then. It
// reads the files again when they change, so that a program that runs long uses renewed certificates.
func (f TLSFiles) Dialer() (func(ctx context.Context, addr string) (net.Conn, error), error) {
	if f.CA == "" || (f.Cert == "") != (f.Key == "") {
		return nil, errors.New("CA must be set, and Cert and Key must be used together")
	}
	s, err := certs.Open(certs.Options{Files: certs.Files{Cert: f.Cert, Key: f.Key, CA: f.CA}})
	if err != nil {
		return nil, err
	}
	return s.Dial, nil
}

package main

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// writeCertificate writes a self-signed certificate for 127.0.0.1 to NAME.pem, and its key
// to NAME-key.pem.
func writeCertificate(name string) error {
	cert, err := tlstest.Certificate(name)
	if err != nil {
		return err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	if err != nil {
		return err
	}
	write := func(path, kind string, b []byte) error {
		return os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: b}), 0o600)
	}
	return errors.Join(write(name+".pem", "CERTIFICATE", cert.Certificate[0]), write(name+"-key.pem", "PRIVATE KEY", secret))
}

func cmdCertificate(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: certificate NAME")
	}
	ts.Check(writeCertificate(ts.MkAbs(args[0])))
}

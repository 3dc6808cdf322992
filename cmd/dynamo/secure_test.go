package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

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

// TestSecurity checks the errors for the files of a client.
func TestSecurity(t *testing.T) {
	folder := t.TempDir()
	one, two := filepath.Join(folder, "one"), filepath.Join(folder, "two")
	for _, name := range []string{one, two} {
		if err := writeCertificate(name); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]struct {
		files security
		fault string // the expected error; empty for none, "off" for no TLS
	}{
		"nothing":                        {security{}, "off"},
		"all":                            {security{one + ".pem", one + "-key.pem", two + ".pem"}, ""},
		"a certificate alone":            {security{one + ".pem", one + "-key.pem", ""}, "set --tls-ca"},
		"an authority alone":             {security{"", "", one + ".pem"}, ""},
		"no key":                         {security{one + ".pem", "", two + ".pem"}, "set both"},
		"no certificate":                 {security{"", one + "-key.pem", two + ".pem"}, "set both"},
		"the key of another certificate": {security{one + ".pem", two + "-key.pem", two + ".pem"}, "does not match"},
		"no file":                        {security{one + ".pem", one + "-key.pem", folder + "/none"}, "no such file"},
		"no certificate in a file":       {security{one + ".pem", one + "-key.pem", one + "-key.pem"}, "has no certificate in PEM"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := c.files.client()
			switch {
			case c.fault == "off":
				if got != nil || err != nil {
					t.Errorf("TLS is on: %v, %v", got, err)
				}
			case c.fault == "":
				if err != nil || got == nil || got.Config().MinVersion != tls.VersionTLS13 {
					t.Errorf("%v, %v", got, err)
				}
			case err == nil || !strings.Contains(err.Error(), c.fault):
				t.Errorf("%v; want an error with %q", err, c.fault)
			}
		})
	}
}

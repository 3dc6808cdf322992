package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// access has what servers and clients need for TLS and a user. The zero value means neither.
type access struct {
	dir           string // has the files of `dynamo cert cluster`, and users.txt
	tls           *tls.Config
	user, secret  string
	clusterSecret bool // dir has only dynamo.secret
}

// runDynamo runs the program that DYNAMO names, and returns its output.
func runDynamo(args ...string) ([]byte, error) {
	return exec.CommandContext(context.Background(), os.Getenv("DYNAMO"), args...).Output()
}

// newSecretAccess makes a cluster secret in a folder.
func newSecretAccess(dir string) (a access, err error) {
	a.dir, a.clusterSecret = dir, true
	file := a.file("dynamo.secret")
	made, errNew := runDynamo("secret", "new")
	errWrite := os.WriteFile(file, made, 0o600)
	password, errPassword := runDynamo("secret", "password", "--secret-file", file)
	authority, errAuthority := runDynamo("secret", "ca", "--secret-file", file)
	if err := errors.Join(errNew, errWrite, errPassword, errAuthority); err != nil {
		return a, fmt.Errorf("make a secret with the program that DYNAMO names: %w", err)
	}
	a.user, a.secret, a.tls = "default", strings.TrimSpace(string(password)), trusting(authority)
	return a, nil
}

func trusting(authority []byte) *tls.Config {
	c := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13}
	c.RootCAs.AppendCertsFromPEM(authority)
	return c
}

// newAccess makes certificates for three servers on loopback and a user, in a folder.
func newAccess(dir string) (a access, err error) {
	a.dir = dir
	_, errCerts := runDynamo("cert", "cluster", "--dir", dir)
	login, errUser := runDynamo("user", "add", "bench", "read", "write", "admin", "--users", a.file("users.txt"))
	authority, errRead := os.ReadFile(a.file("ca.pem"))
	if err := errors.Join(errCerts, errUser, errRead); err != nil {
		return a, fmt.Errorf("make certificates and a user with the program that DYNAMO names: %w", err)
	}
	a.user, a.secret, _ = strings.Cut(strings.TrimSpace(string(login)), ":")
	a.tls = trusting(authority)
	return a, nil
}

func (a access) file(name string) string { return filepath.Join(a.dir, name) }

// nodeFlags returns the flags of dynamo serve. {n} stands for the number of the node.
func (a access) nodeFlags() []string {
	if a.tls == nil {
		return nil
	}
	if a.clusterSecret {
		return []string{"--secret-file", a.file("dynamo.secret")}
	}
	return []string{
		"--tls-cert", a.file("n{n}.pem"), "--tls-key", a.file("n{n}-key.pem"), "--tls-ca", a.file("ca.pem"),
		"--node-certificates", "--users", a.file("users.txt"),
	}
}

// redisFlags returns the flags with which redis-server listens at a port. With TLS, the replication uses TLS too.
func (a access) redisFlags(port string) []string {
	if a.tls == nil {
		return []string{"--port", port}
	}
	return []string{
		"--port", "0", "--tls-port", port, "--tls-replication", "yes", "--tls-auth-clients", "no",
		"--tls-cert-file", a.file("n1.pem"), "--tls-key-file", a.file("n1-key.pem"), "--tls-ca-cert-file", a.file("ca.pem"),
		"--user", a.user, "on", ">" + a.secret, "~*", "+@all",
	}
}

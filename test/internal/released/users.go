package released

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

// The recorded files about users.
const (
	UsersFile   = "users.txt"   // for `dynamo serve --users`
	SecretsFile = "secrets.txt" // NAME:SECRET of each user; without a secret, the user has a certificate
	AccessFile  = "access.txt"  // what Access has returned
)

// requests are requests that need different rights.
func requests() []string {
	return []string{
		"GET /v1/status",
		"GET /v1/keys",
		"GET /v1/keys?prefix=cart/",
		"GET /v1/kv/cart/1",
		"GET /v1/kv/user/1",
		"GET /v1/kv/a%20b,c%25/1",
		"PUT /v1/kv/cart/1?overwrite",
		"PUT /v1/kv/user/1?overwrite",
		"POST /v1/counters/cart/2",
		"GET /v1/guarded",
		"GET /v1/guarded?prefix=cart/",
		"GET /v1/guarded/cart/1",
		"GET /v1/guarded/user/1?db=2",
		"PUT /v1/guarded/cart/1",
		"DELETE /v1/guarded/user/1?db=2",
		"GET /v1/rows/cart/1",
		"GET /v1/rows/user/1?prefix=cart/",
		"GET /v1/rows/cart/1?row=user/1",
		"PUT /v1/rows/cart/1?row=user/1&overwrite",
		"DELETE /v1/rows/user/1?row=cart/1&overwrite",
		"POST /v1/counters/cart/1?row=visits",
		"GET /v1/watch/cart/1",
		"GET /v1/watch/user/1",
		"GET /v1/ttl/user/1",
		"DELETE /v1/ttl/cart/1",
		"GET /v1/explain/cart/1",
		"GET /v1/backup?partition=0",
		"POST /v1/may-stop?node=n1",
	}
}

// Access starts a node of a program with the users in a folder, and returns a line for each user and
// request. It says whether the node allows the request. Of those whom it does not know, it has only the first request.
// The folder scratch is for certificates.
func Access(ctx context.Context, program, folder, scratch string) (lines []string, err error) {
	secrets, err := os.ReadFile(filepath.Join(folder, SecretsFile))
	if err != nil {
		return nil, err
	}
	cert := func(args ...string) error {
		_, err := Run(ctx, program, append([]string{"cert", "--dir", scratch}, args...)...)
		return err
	}
	if err := errors.Join(cert("authority"), cert("node", "n1", "127.0.0.1")); err != nil {
		return nil, err
	}
	n, err := StartAlone(ctx, program, scratch, "--engine", "memory",
		"--users", filepath.Join(folder, UsersFile), "--tls-ca", filepath.Join(scratch, "ca.pem"),
		"--tls-cert", filepath.Join(scratch, "n1.pem"), "--tls-key", filepath.Join(scratch, "n1-key.pem"))
	if err != nil {
		return nil, err
	}
	defer n.Close()
	authority, err := os.ReadFile(filepath.Join(scratch, "ca.pem"))
	if err != nil {
		return nil, err
	}
	for user := range strings.FieldsSeq(string(secrets)) {
		secure := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13}
		secure.RootCAs.AppendCertsFromPEM(authority)
		header := map[string]string{"Authorization": "Basic " + base64.StdEncoding.EncodeToString([]byte(user))}
		if !strings.Contains(user, ":") { // the user has a certificate in place of a secret
			if err := cert("client", user); err != nil {
				return nil, err
			}
			own, err := tls.LoadX509KeyPair(filepath.Join(scratch, user+".pem"), filepath.Join(scratch, user+"-key.pem"))
			if err != nil {
				return nil, err
			}
			secure.Certificates, header = []tls.Certificate{own}, nil
		}
		client := &http.Client{Transport: &http.Transport{DialContext: (&tls.Dialer{Config: secure}).DialContext}, Timeout: time.Minute}
		answers, err := tryRequests(ctx, testclient.Client{Addr: n.Addr, HTTP: client}, user, header)
		if err != nil {
			return nil, err
		}
		lines = append(lines, answers...)
	}
	return lines, nil
}

// tryRequests sends all requests as a user, and says what became of each.
func tryRequests(ctx context.Context, node testclient.Client, user string, header map[string]string) (lines []string, err error) {
	for _, request := range requests() {
		method, path, _ := strings.Cut(request, " ")
		switch a, err := exchange(ctx, node, method, path, nil, header); {
		case err != nil:
			return nil, err
		case a.Status == http.StatusUnauthorized:
			return append(lines, user+" "+request+" unknown user"), nil // all others take half a second, too
		case a.Status == http.StatusForbidden:
			lines = append(lines, user+" "+request+" forbidden")
		case a.Status >= http.StatusInternalServerError || a.Status == http.StatusBadRequest:
			return nil, fmt.Errorf("%s %s: status %d", user, request, a.Status)
		default:
			lines = append(lines, user+" "+request+" allowed")
		}
	}
	return lines, nil
}

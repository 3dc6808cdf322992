//go:build long

package cluster

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// The manual uses curl and openssl. These are small versions for machines without them, with the options
// that the manual uses. The test program runs them if it is called by their names.
var ownCommands = map[string]func(args []string, in io.Reader, out io.Writer) error{"curl": curl, "openssl": randomKey}

// ownFolder returns a folder that has them as programs.
var ownFolder = sync.OnceValues(func() (string, error) {
	folder := filepath.Join(programs, "own")
	err := os.Mkdir(folder, 0o700)
	self, selfErr := os.Executable()
	for name := range ownCommands {
		err = cmp.Or(err, selfErr, os.Symlink(self, filepath.Join(folder, name)))
	}
	return folder, err
})

// shell returns a command that runs in a shell. It finds the programs in the folders first, and then those of
// the system. It ignores the proxies of the environment, which curl would otherwise use for loopback addresses.
func shell(t *testing.T, command string, first []string, env ...string) *exec.Cmd {
	t.Helper()
	own, err := ownFolder()
	if err != nil {
		t.Fatal(err)
	}
	path := strings.Join(append(first, os.Getenv("PATH"), own), string(os.PathListSeparator))
	cmd := exec.CommandContext(t.Context(), "sh", "-c", command)
	cmd.Env = append(append(os.Environ(), "no_proxy=*", "NO_PROXY=*", "PATH="+path), env...)
	return cmd
}

// curl sends a request over HTTP, and writes the answer.
func curl(args []string, in io.Reader, out io.Writer) error {
	o := flag.NewFlagSet("curl", flag.ContinueOnError)
	method, status, body := o.String("X", "", ""), o.String("w", "", ""), io.Reader(nil)
	data := func(text string) error {
		if body = strings.NewReader(text); text == "@-" {
			body = in
		}
		return nil
	}
	header := http.Header{"User-Agent": {"curl"}, "Accept": {"*/*"}}
	for _, name := range []string{"d", "data", "data-binary"} {
		o.Func(name, "", data)
	}
	o.Func("H", "", func(line string) error {
		name, value, _ := strings.Cut(line, ": ")
		header.Set(name, value)
		return nil
	})
	o.Func("oauth2-bearer", "", func(secret string) error {
		header.Set("Authorization", "Bearer "+secret)
		return nil
	})
	o.Bool("s", true, "")
	head, ca, cert, key := o.Bool("i", false, ""), o.String("cacert", "", ""), o.String("cert", "", ""), o.String("key", "", "")
	if err := o.Parse(args); err != nil {
		return err
	}
	url := o.Arg(0)
	if !strings.Contains(url, "://") {
		url = "http://" + url
	}
	if body != nil {
		header.Set("Content-Type", "application/x-www-form-urlencoded")
		content, err := io.ReadAll(body)
		if err != nil {
			return err
		}
		body, *method = bytes.NewReader(content), cmp.Or(*method, http.MethodPost)
	}
	r, err := http.NewRequestWithContext(context.Background(), *method, url, body)
	if err != nil {
		return err
	}
	r.Header = header
	conn, err := connect(r, *ca, *cert, *key)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	if err := r.Write(conn); err != nil {
		return err
	}
	var raw bytes.Buffer
	answer, err := http.ReadResponse(bufio.NewReader(io.TeeReader(conn, &raw)), r)
	if err != nil {
		return err
	}
	var text bytes.Buffer
	if *head {
		const end = "\r\n\r\n"
		text.Write(raw.Bytes()[:bytes.Index(raw.Bytes(), []byte(end))+len(end)])
	}
	if _, err := io.Copy(&text, answer.Body); err != nil {
		return err
	}
	text.WriteString(strings.NewReplacer("%{http_code}", fmt.Sprint(answer.StatusCode), `\n`, "\n").Replace(*status))
	_, err = out.Write(text.Bytes())
	return errors.Join(err, answer.Body.Close())
}

// connect opens the connection for a request, with TLS if the URL says so.
func connect(r *http.Request, ca, cert, key string) (net.Conn, error) {
	if r.URL.Scheme != "https" {
		return new(net.Dialer).DialContext(r.Context(), "tcp", r.URL.Host)
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool()}
	authorities, err := os.ReadFile(ca)
	if err != nil {
		return nil, err
	}
	c.RootCAs.AppendCertsFromPEM(authorities)
	if cert != "" {
		own, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			return nil, err
		}
		c.Certificates = []tls.Certificate{own}
	}
	return (&tls.Dialer{Config: c}).DialContext(r.Context(), "tcp", r.URL.Host)
}

// randomKey is `openssl rand -base64 32`.
func randomKey(args []string, _ io.Reader, out io.Writer) error {
	if command := strings.Join(args, " "); command != "rand -base64 32" {
		return fmt.Errorf("install openssl for the command openssl %s", command)
	}
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	_, err := fmt.Fprintln(out, base64.StdEncoding.EncodeToString(key))
	return err
}

package certs

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf16"
)

// Files as editors and people save them are read.
func TestTextFormats(t *testing.T) {
	f := newFolder(t, time.Hour)
	files := f.node("n1")
	wide := func(text string, order binary.AppendByteOrder) string {
		b := order.AppendUint16(nil, 0xfeff)
		for _, unit := range utf16.Encode([]rune(text)) {
			b = order.AppendUint16(b, unit)
		}
		return string(b)
	}
	for name, c := range map[string]struct {
		change func(string) string
		fault  string
	}{
		"plain":           {func(s string) string { return s }, ""},
		"byte order mark": {func(s string) string { return "\ufeff" + s }, ""},
		"Windows":         {func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") }, ""},
		"old Mac":         {func(s string) string { return strings.ReplaceAll(s, "\n", "\r") }, ""},
		"UTF-16":          {func(s string) string { return wide(s, binary.LittleEndian) }, ""},
		"other UTF-16":    {func(s string) string { return wide(s, binary.BigEndian) }, ""},
		"indented":        {func(s string) string { return "  " + strings.ReplaceAll(s, "\n", " \n\t") }, ""},
		"with a comment":  {func(s string) string { return "subject=Zürich\n" + s }, ""},
		"half":            {func(s string) string { return s[:len(s)/2] }, "is not complete"},
		"empty":           {func(string) string { return "" }, "contains no PEM text"},
		"another file":    {func(string) string { return strings.Repeat("log\n", maxFileBytes/4+1) }, "more than"},
		"a password":      {func(s string) string { return strings.ReplaceAll(s, "PRIVATE", "ENCRYPTED PRIVATE") + "ENCRYPTED" }, "without a password"},
	} {
		t.Run(name, func(t *testing.T) {
			other := Files{Cert: filepath.Join(t.TempDir(), "cert"), Key: filepath.Join(t.TempDir(), "key"), CA: filepath.Join(t.TempDir(), "ca")}
			for from, to := range map[string]string{files.Cert: other.Cert, files.Key: other.Key, files.CA: other.CA} {
				text, err := os.ReadFile(from)
				if err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(to, []byte(c.change(string(text))), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			_, err := Open(Options{Files: other, Node: "n1"})
			if (err == nil) != (c.fault == "") || err != nil && !strings.Contains(err.Error(), c.fault) {
				t.Errorf("%v; want %q", err, c.fault)
			}
		})
	}
}

// watched is a Store whose files change.
type watched struct {
	*Store
	t   *testing.T
	log bytes.Buffer
}

func watch(t *testing.T, f Files) *watched {
	t.Helper()
	w := &watched{t: t}
	var err error
	if w.Store, err = Open(Options{Files: f, Node: "n1", Logger: slog.New(slog.NewTextHandler(&w.log, nil))}); err != nil {
		t.Fatal(err)
	}
	return w
}

// want lets time pass, and checks which certificate is in use, the fault and the new log lines.
func (w *watched) want(what, serial, fault string, lines int) {
	w.t.Helper()
	for range 3 {
		time.Sleep(checkInterval)
		if got := w.serial(); got != serial {
			w.t.Errorf("%s: the certificate is %s; want %s", what, got, serial)
		}
	}
	if got := w.Status().Fault; (got == "") != (fault == "") || !strings.Contains(got, fault) {
		w.t.Errorf("%s: the fault is %q; want %q", what, got, fault)
	}
	if got := strings.Count(w.log.String(), "\n"); got != lines {
		w.t.Errorf("%s: %d lines are logged; want %d:\n%s", what, got, lines, w.log.String())
	}
	w.log.Reset()
}

func (w *watched) serial() string { return w.Config().Certificates[0].Leaf.SerialNumber.String() }

// Changed files are used, whole or not at all.
func TestFilesAreReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFolder(t, 100*time.Hour)
		files := f.node("n1")
		w := watch(t, files)
		first := w.serial()
		w.want("nothing has changed", first, "", 0)

		f.node("n1")
		if w.serial() != first {
			t.Error("the files are read for each connection")
		}
		time.Sleep(checkInterval)
		second := w.serial()
		if second == first {
			t.Fatal("the new certificate is not in use")
		}
		w.want("a new certificate", second, "", 1)

		whole, err := os.ReadFile(files.Key)
		if err != nil {
			t.Fatal(err)
		}
		write := func(path string, text []byte) {
			t.Helper()
			if err := os.WriteFile(path, text, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write(files.Key, whole[:50])
		w.want("half a key", second, "is not complete", 1)
		write(files.Key, whole)
		w.want("the whole key again", second, "", 0)
		if err := os.Remove(files.CA); err != nil {
			t.Fatal(err)
		}
		w.want("no authority", second, "no such file", 1)
		authority, err := os.ReadFile(files.Cert)
		if err != nil {
			t.Fatal(err)
		}
		write(files.CA, authority) // not the same one
		w.want("another authority", second, "", 1)

		f.save("n1")(f.Node("n2", []string{"127.0.0.1"}, time.Now(), time.Hour))
		w.want("the certificate of another node", second, "is for the node n2", 1)
		f.save("n1")(f.Node("n1", []string{"127.0.0.1"}, time.Now().Add(-3*time.Hour), time.Hour))
		w.want("a certificate that has ended", second, "expired at", 1)
		f.save("n1")(f.Node("n1", []string{"127.0.0.1"}, time.Now().Add(time.Hour+10*time.Second), time.Hour))
		w.want("one that begins later", second, "is not valid until", 1)
		time.Sleep(10 * time.Second)
		if w.serial() == second {
			t.Error("the certificate is not used after its begin")
		}
	})
}

// Kubernetes changes all files of a secret with one link.
func TestSecretsOfKubernetes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, mount := newFolder(t, time.Hour), t.TempDir()
		link := func(target, name string) {
			t.Helper()
			if err := os.Symlink(target, filepath.Join(mount, ".new")); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(filepath.Join(mount, ".new"), filepath.Join(mount, name)); err != nil {
				t.Fatal(err)
			}
		}
		fill := func(version string) {
			t.Helper()
			files := f.node("n1")
			for name, from := range map[string]string{"tls.crt": files.Cert, "tls.key": files.Key, "ca.crt": files.CA} {
				text, err := os.ReadFile(from)
				if err != nil {
					t.Fatal(err)
				}
				if err := os.MkdirAll(filepath.Join(mount, version), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(filepath.Join(mount, version, name), text, 0o600); err != nil {
					t.Fatal(err)
				}
				if version == "..1" {
					link(filepath.Join("..data", name), name)
				}
			}
			link(version, "..data")
		}
		fill("..1")
		w := watch(t, Files{filepath.Join(mount, "tls.crt"), filepath.Join(mount, "tls.key"), filepath.Join(mount, "ca.crt")})
		first := w.serial()
		fill("..2")
		if err := os.RemoveAll(filepath.Join(mount, "..1")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(checkInterval)
		if w.serial() == first {
			t.Error("the new secret is not in use")
		}
		w.want("a new secret", w.serial(), "", 1)
	})
}

// A file with several certificates is refused if it ends within one of them.
func TestCutAuthorities(t *testing.T) {
	one, err := NewAuthority(time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	path, size := filepath.Join(t.TempDir(), "ca.pem"), len(one.Cert)
	for _, n := range []int{1, 5, 10, 11, 20, size / 2, size - 20, size - 10, size - 2} {
		if err := os.WriteFile(path, slices.Concat(one.Cert, one.Cert[:n]), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(Options{Files: Files{CA: path}}); err == nil || !strings.Contains(err.Error(), "is not complete") {
			t.Errorf("with %q at the end: %v", one.Cert[max(0, n-20):n], err)
		}
	}
}

// A node keeps its certificate if the file is cut off before that of an intermediate authority.
func TestCutChain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root, middle := newFolder(t, time.Hour), newFolder(t, time.Hour)
		files := middle.node("n1")
		pairOf := func(f *folder) tls.Certificate {
			pair, err := tls.LoadX509KeyPair(filepath.Join(f.path, "ca.pem"), filepath.Join(f.path, "ca-key.pem"))
			if err != nil {
				t.Fatal(err)
			}
			return pair
		}
		above, below := pairOf(root), pairOf(middle)
		above.Leaf.MaxPathLen, above.Leaf.MaxPathLenZero = 1, false
		certify := func(c *x509.Certificate) []byte {
			der, err := x509.CreateCertificate(rand.Reader, c, above.Leaf, c.PublicKey, above.PrivateKey)
			if err != nil {
				t.Fatal(err)
			}
			return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		}
		leaf, err := os.ReadFile(files.Cert)
		err = errors.Join(err, os.WriteFile(files.CA, certify(above.Leaf), 0o600), os.WriteFile(files.Cert, slices.Concat(leaf, certify(below.Leaf)), 0o600))
		if err != nil {
			t.Fatal(err)
		}
		w := watch(t, files)
		if err := os.WriteFile(files.Cert, leaf, 0o600); err != nil {
			t.Fatal(err)
		}
		w.want("without the intermediate authority", w.serial(), "is incomplete", 1)
		if n := len(w.Config().Certificates[0].Certificate); n != 2 {
			t.Errorf("the node shows %d certificates", n)
		}
	})
}

// The status says when the certificate or its authority is not valid, also if that is so from the start.
func TestInvalidCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFolder(t, 10*time.Hour)
		want := func(files Files, says string) {
			t.Helper()
			w := watch(t, files)
			fixed, err := Fixed(w.Config(), "n1")
			if err != nil {
				t.Fatal(err)
			}
			for _, got := range []string{w.Status().Invalid, fixed.Status().Invalid} {
				if (got == "") != (says == "") || !strings.Contains(got, says) {
					t.Errorf("the status says %q; want %q", got, says)
				}
			}
		}
		files := f.save("n1")(f.Node("n1", []string{"127.0.0.1"}, time.Now().Add(3*time.Hour), 100*time.Hour))
		want(files, "not valid until")
		time.Sleep(3 * time.Hour)
		want(files, "")
		time.Sleep(8 * time.Hour)
		want(files, "expired at 2000-01-01T10:00:00Z") // with its authority
	})
}

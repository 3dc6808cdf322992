package users

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/osutil/textfile"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

const annsSecret = "the secret of ann"

// open opens a file with these lines. The result has what the guard logs.
func open(t *testing.T, lines ...string) (g *Guard, path string, log *bytes.Buffer) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "users.txt")
	write(t, path, lines...)
	log = &bytes.Buffer{}
	g, err := Open(path, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(g.Close)
	return g, path, log
}

func write(t *testing.T, path string, lines ...string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
}

func as(name, secret string) Client {
	return Client{Authorization: credentials.Credentials{Name: name, Secret: secret}.Authorization(), Addr: "10.0.0.1:5000"}
}

func readNeed(t *testing.T) Need {
	t.Helper()
	n, ok := NeedOf("/dynamo.v1.KV/Get")
	if !ok {
		t.Fatal("a get needs nothing that is known")
	}
	return n
}

func wantCode(t *testing.T, what string, err error, want contract.Code) {
	t.Helper()
	refused, ok := errors.AsType[*Refused](err)
	if want == contract.CodeOK && err != nil || want != contract.CodeOK && (!ok || refused.Code != want) {
		t.Errorf("%s: %v; want %v", what, err, want)
	}
}

func TestWhoMayRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _, _ := open(t, "ann "+hashOf(t, annsSecret)+" read=cart/", "bob - read", "eve "+hashOf(t, "the secret of eve")+" write admin=cart/")
		read := readNeed(t)
		for name, test := range map[string]struct {
			client Client
			keys   string
			want   contract.Code
		}{
			"the right secret":              {as("ann", annsSecret), "cart/1", contract.CodeOK},
			"another prefix":                {as("ann", annsSecret), "user/1", contract.CodeForbidden},
			"all keys":                      {as("ann", annsSecret), "", contract.CodeForbidden},
			"another right":                 {as("eve", "the secret of eve"), "cart/1", contract.CodeForbidden},
			"a wrong secret":                {as("ann", "the secret of eve"), "cart/1", contract.CodeUnauthenticated},
			"nobody":                        {as("joe", annsSecret), "cart/1", contract.CodeUnauthenticated},
			"a user without a secret":       {as("bob", "-"), "cart/1", contract.CodeUnauthenticated},
			"a token":                       {Client{Authorization: "bearer ann:" + annsSecret}, "cart/1", contract.CodeOK},
			"another scheme":                {Client{Authorization: "Digest ann:" + annsSecret}, "cart/1", contract.CodeUnauthenticated},
			"a token without a name":        {Client{Authorization: "Bearer " + annsSecret}, "cart/1", contract.CodeUnauthenticated},
			"nothing":                       {Client{}, "cart/1", contract.CodeUnauthenticated},
			"a certificate":                 {Client{Certificate: "bob"}, "user/1", contract.CodeOK},
			"a certificate of nobody":       {Client{Certificate: "joe"}, "user/1", contract.CodeUnauthenticated},
			"a wrong secret, a certificate": {Client{Certificate: "bob", Authorization: "Bearer ann:wrong"}, "user/1", contract.CodeUnauthenticated},
		} {
			wantCode(t, name, g.Session(test.client).Check(t.Context(), read, test.keys), test.want)
		}
		if err := g.Session(as("ann", annsSecret)).Check(t.Context(), read, "a\x1bb"); err == nil || err.Error() != "the user ann needs the right read for a%1Bb, and has read=cart/" {
			t.Errorf("the error is %v", err)
		}
		var everybody *Guard
		wantCode(t, "without users", everybody.Session(Client{}).Check(t.Context(), read, "k"), contract.CodeOK)
		g.Close()
	})
}

// A right secret is hashed once. A wrong one costs as much for a name that does not exist as for one that does.
func TestHashesAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _, log := open(t, "ann "+hashOf(t, annsSecret)+" read", "bob - read")
		read := readNeed(t)
		for i, c := range []struct {
			client Client
			hashes uint64 // in all
			took   time.Duration
			want   contract.Code
		}{
			{as("ann", annsSecret), 1, 0, contract.CodeOK},
			{as("ann", annsSecret), 1, 0, contract.CodeOK},
			{as("ann", "wrong 1"), 2, wrongPause, contract.CodeUnauthenticated},
			{as("joe", "wrong 1"), 3, wrongPause, contract.CodeUnauthenticated},
			{as("joe", annsSecret), 4, wrongPause, contract.CodeUnauthenticated},
			{as("bob", "wrong 1"), 5, wrongPause, contract.CodeUnauthenticated},
			{as("ann", "wrong 1"), 5, wrongPause, contract.CodeUnauthenticated}, // known to be wrong
			{as("joe", "wrong 1"), 5, wrongPause, contract.CodeUnauthenticated},
			{as("ann", annsSecret), 5, 0, contract.CodeOK},
		} {
			began := time.Now()
			wantCode(t, fmt.Sprint("request ", i), g.Session(c.client).Check(t.Context(), read, "k"), c.want)
			if got := g.Stats().Hashes; got != c.hashes {
				t.Errorf("request %d: %d hashes, want %d", i, got, c.hashes)
			}
			if took := time.Since(began); took != c.took {
				t.Errorf("request %d took %v, want %v", i, took, c.took)
			}
		}
		if got := g.Stats().Wrong; got != 6 {
			t.Errorf("%d wrong secrets are counted", got)
		}
		g.Close()
		text := log.String()
		if !strings.Contains(text, "user=ann") || !strings.Contains(text, "from=10.0.0.1") || strings.Contains(text, "wrong 1") || strings.Contains(text, annsSecret) || strings.Contains(text, "joe") {
			t.Errorf("the log has %s", text)
		}
	})
}

// More connections do not give more guesses, and those who guess do not delay others.
func TestGuessesAreSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _, _ := open(t, "ann "+hashOf(t, annsSecret)+" read")
		read := readNeed(t)
		var guesses sync.WaitGroup
		began := time.Now()
		for i := range 100 {
			guesses.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond) // leaves without the answer
				defer cancel()
				_ = g.Session(as("ann", fmt.Sprint("guess ", i))).Check(ctx, read, "k")
			})
		}
		guesses.Wait()
		if got := g.Stats().Hashes; got != 1 {
			t.Errorf("%d guesses were checked at once", got)
		}
		other := as("ann", annsSecret)
		other.Addr = "10.0.0.2:5000"
		wantCode(t, "another client", g.Session(other).Check(t.Context(), read, "k"), contract.CodeOK)
		if took := time.Since(began); took > 10*time.Millisecond {
			t.Errorf("another client waited for %v", took)
		}
		busy := make([]error, 20)
		for i := range busy {
			guesses.Go(func() { busy[i] = g.Session(as("joe", fmt.Sprint("guess ", i))).Check(t.Context(), read, "k") })
		}
		guesses.Wait()
		refused := 0
		for _, err := range busy {
			if r, ok := errors.AsType[*Refused](err); ok && r.Code == contract.CodeOverloaded {
				refused++
			}
		}
		if most := int(patience / wrongPause); refused < len(busy)-most-1 || refused == len(busy) {
			t.Errorf("%d of %d guesses had no time to be checked", refused, len(busy))
		}
		wait(t.Context(), wrongPause)
		synctest.Wait()
		g.turns.mu.Lock()
		if len(g.turns.all) != 0 {
			t.Errorf("%d turns are left", len(g.turns.all))
		}
		g.turns.mu.Unlock()
		g.Close()
	})
}

// A changed file applies at once, unless it is wrong. Users whose lines stay notice nothing.
func TestFileChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ann, eve := "ann "+hashOf(t, annsSecret)+" read", "eve "+hashOf(t, "the secret of eve")+" read"
		g, path, log := open(t, ann, eve)
		read := readNeed(t)
		first, second := g.Session(as("ann", annsSecret)), g.Session(as("eve", "the secret of eve"))
		check := func(what string, wantFirst, wantSecond contract.Code) {
			t.Helper()
			wait(t.Context(), 2*readInterval+time.Millisecond)
			wantCode(t, what, first.Check(t.Context(), read, "k"), wantFirst)
			wantCode(t, what, second.Check(t.Context(), read, "k"), wantSecond)
		}
		check("at first", contract.CodeOK, contract.CodeOK)
		write(t, path, ann)
		check("without eve", contract.CodeOK, contract.CodeUnauthenticated)
		write(t, path, "ann - reed")
		check("a wrong file", contract.CodeOK, contract.CodeUnauthenticated)
		if fault := g.Fault(); !strings.Contains(fault, "is wrong") || strings.Contains(fault, "reed") {
			t.Errorf("the fault of a wrong file is %q", fault)
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		check("no file", contract.CodeOK, contract.CodeUnauthenticated)
		write(t, path, "ann "+hashOf(t, annsSecret)+" write", eve)
		check("other rights", contract.CodeForbidden, contract.CodeOK)
		if fault := g.Fault(); fault != "" {
			t.Errorf("the fault of a right file is %q", fault)
		}
		g.Close()
		for _, want := range []string{"reed is not a right", "no such file", "users=2"} {
			if n := strings.Count(log.String(), want); n != 1 {
				t.Errorf("the log says %q %d times:\n%s", want, n, log)
			}
		}
		if got := g.Stats().Hashes; got != 4 {
			t.Errorf("%d hashes were computed, want one for each user, and two for the user who went and came back", got)
		}
	})
}

// An editor may write a file in several steps.
func TestHalfAFile(t *testing.T) {
	g, _, _ := open(t, "ann - read", "bob - read")
	g.Close()
	g.reload([]byte("ann - read\n"), nil)
	if g.table.Load().entries["bob"] == nil {
		t.Error("half a file is used")
	}
	g.reload([]byte("ann - read\nbob - read\neve - read\n"), nil)
	g.reload([]byte("ann - read\nbob - read\neve - read\n"), nil)
	if g.table.Load().entries["eve"] == nil {
		t.Error("the whole file is not used")
	}
}

// Wherever a copy of the file is interrupted, nobody gets more rights. If the file has a last line, nobody loses any.
func TestCutFile(t *testing.T) {
	const lines = "ops - read write admin\nann - read=cart/ write=cart/"
	enclosed := string(textfile.Enclose([]byte(lines + "\n")))
	for _, c := range []struct{ name, inUse, copied string }{
		{"with a last line", enclosed, enclosed},
		{"the first one with a last line", lines + "\n", enclosed},
		{"of an earlier release", lines + "\n", strings.ReplaceAll(lines, "ann", "bob") + "\n"},
		{"without a line end", lines, lines},
	} {
		g, _, log := open(t, c.inUse)
		g.Close()
		for n := range len(c.copied) - 1 {
			for _, content := range []string{c.inUse, c.inUse, c.copied[:n], c.copied[:n]} {
				g.reload([]byte(content), nil)
			}
			entries := g.table.Load().entries
			for name, e := range entries {
				if name != "ops" && (e.Rights.has(clientop.RightWrite, "car") || e.Rights.has(clientop.RightRead, "car")) {
					t.Errorf("%s: after %q, %s has %s", c.name, c.copied[:n], name, e.Rights.String())
				}
			}
			if entries["ops"] == nil || c.copied == enclosed && (entries["ann"] == nil || !entries["ann"].Rights.has(clientop.RightWrite, "cart/1")) {
				t.Errorf("%s: rights are lost after %q", c.name, c.copied[:n])
			}
		}
		if !strings.Contains(log.String(), "level=ERROR") || !strings.Contains(log.String(), "the file is empty") {
			t.Errorf("%s: the log has:\n%s", c.name, log)
		}
		for range 2 {
			g.reload(textfile.Enclose(nil), nil)
		}
		if n := len(g.table.Load().entries); n != 0 {
			t.Errorf("%s: %d users stay after the last one was removed", c.name, n)
		}
	}
}

// A node does not start with a file that is cut off, and warns about one that may be.
func TestCutFileAtTheStart(t *testing.T) {
	_, path, log := open(t, "ann - write")
	if !strings.Contains(log.String(), "may be incomplete") {
		t.Errorf("the log has %q", log)
	}
	path += ".cut"
	write(t, path, textfile.FirstLine, "ann - write")
	if _, err := Open(path, slog.New(slog.DiscardHandler)); !errors.Is(err, textfile.ErrCut) {
		t.Errorf("open: %v", err)
	}
	if err := Edit(path, func(*File) error { return nil }); !errors.Is(err, textfile.ErrCut) {
		t.Errorf("edit: %v", err)
	}
}

// The secrets of this package have the cost and the format that it promises.
func TestHash(t *testing.T) {
	hash, err := Hash(NewSecret())
	if err != nil || !strings.HasPrefix(hash, "$argon2id$v=19$m=19456,t=2,p=1$") {
		t.Errorf("a hash is %s, %v", hash, err)
	}
	if s, err := parseHash(hash); err != nil || s.matches("another secret") {
		t.Errorf("the hash cannot be used: %v", err)
	}
	if _, err := Hash("short"); err == nil {
		t.Error("a short secret is accepted")
	}
}

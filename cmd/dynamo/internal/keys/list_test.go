package keys

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

func TestKeysAsLines(t *testing.T) {
	for key, want := range map[string]string{
		"cart/7 ü":         "cart/7 ü",
		`a\b"c`:            `a\b"c`,
		`"quoted"`:         `"\"quoted\""`,
		"two\nlines":       `"two\nlines"`,
		"\x1b[31mred":      `"\x1b[31mred"`,
		"\xff":             `"\xff"`,
		"right\u202eto":    `"right\u202eto"`,
		"replaced \ufffd!": "replaced \ufffd!",
	} {
		if got := keyText(key); got != want {
			t.Errorf("%q is printed as %s; want %s", key, got, want)
		}
	}
}

// keysOf runs dynamo keys against a server that answers each cursor with a page, and others with an error.
func keysOf(t *testing.T, pages map[string]string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page, ok := pages[r.URL.Query().Get("cursor")]
		if !ok {
			w.WriteHeader(http.StatusServiceUnavailable)
			page = `{"error":{"code":"quorum","message":"too few replicas"}}`
		}
		if _, err := io.WriteString(w, page); err != nil {
			t.Error(err)
		}
	}))
	defer srv.Close()
	var out, errs bytes.Buffer
	cmd := newRoot()
	cmd.SetArgs(append([]string{"keys", "--addr", strings.TrimPrefix(srv.URL, "http://")}, args...))
	cmd.SetOut(&out)
	cmd.SetErr(&errs)
	code = cli.Report(&errs, cmd.ExecuteContext(t.Context()))
	return out.String(), strings.ReplaceAll(errs.String(), srv.Listener.Addr().String(), "ADDR"), code
}

// Only a delete asks its lists to confirm earlier deletes.
func TestListsOfADeleteConfirmDeletes(t *testing.T) {
	for command, want := range map[string][]string{
		"keys p":                                {""},
		"delete --prefix p":                     {"default", ""}, // the collections are only counted
		"delete --prefix p --collections --w 3": {"3", "3"},
	} {
		var got []string
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			got = append(got, r.Header.Get("Dynamo-Confirm-Deletes"))
			if _, err := io.WriteString(w, `{"keys":[],"collections":[]}`); err != nil {
				t.Error(err)
			}
		}))
		cmd := newRoot()
		cmd.SetArgs(append(strings.Fields(command), "--addr", srv.Listener.Addr().String()))
		cmd.SetOut(io.Discard)
		err := cmd.ExecuteContext(t.Context())
		srv.Close()
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("dynamo %s sends the headers %q, and ends with %v; want %q", command, got, err, want)
		}
	}
}

// A list that ends too early says how to go on, behind the last page that was printed.
func TestInterruptedKeys(t *testing.T) {
	pages := map[string]string{
		"":   `{"keys":[{"key":"a"},{"key_base64":"/w=="}],"cursor":"c1"}`,
		"c1": `{"keys":[],"cursor":"c2"}`,
		"c2": `{"keys":[{"key":"b"}],"cursor":"c3"}`,
	}
	out, errs, code := keysOf(t, pages, "pre")
	if out != "a\n\"\\xff\"\nb\n" || code != cli.ExitNotDone || !strings.Contains(errs, "too few replicas\n3 keys printed. To continue: dynamo keys pre --cursor c3 --addr ADDR\n") {
		t.Errorf("exit code %d, output %q, errors %s", code, out, errs)
	}
	out, errs, code = keysOf(t, pages, "--count", "--cursor", "c2")
	if out != "" || code != cli.ExitNotDone || !strings.Contains(errs, "1 key counted. To continue: dynamo keys --count --cursor c3 --addr ADDR\n") {
		t.Errorf("a count: exit code %d, output %q, errors %s", code, out, errs)
	}
	if _, errs, code = keysOf(t, nil); code != cli.ExitNotDone || strings.Contains(errs, "To continue") {
		t.Errorf("without any page: exit code %d, errors %s", code, errs)
	}
	pages["c3"] = `{"keys":[{"key":"c"}]}`
	for args, want := range map[string]string{
		"--json":          `{"key":"a"}|{"key_base64":"/w=="}|{"key":"b"}|{"key":"c"}|`,
		"--count":         "4|",
		"--count --json":  `{"count":4}|`,
		"--limit 2":       `a|"\xff"|`,
		"--cursor c3":     "c|",
		"--limit 4 --r 1": `a|"\xff"|b|c|`,
	} {
		out, errs, code := keysOf(t, pages, strings.Fields(args)...)
		if got := strings.ReplaceAll(out, "\n", "|"); got != want || code != cli.ExitOK {
			t.Errorf("%s: exit code %d, output %s, errors %s", args, code, got, errs)
		}
		more := fmt.Sprintf("There may be more keys: dynamo keys --cursor %s --addr ADDR\n", "c1")
		if (args == "--limit 2") != (errs == more) {
			t.Errorf("%s: errors %q", args, errs)
		}
	}
}

// With --values, a line has the content of a key, and --json loses nothing of it.
func TestListedValues(t *testing.T) {
	for listed, want := range map[string]string{
		`{"key":"v","type":"value","values":[{"value":"","timestamp":"t"},{"value_base64":"/w==","timestamp":"t","expires":"e"}],"context":"c"}`: `v|value||"\xff"`,
		`{"key":"g","type":"value","values":[{"value":"a\tb"}],"version":"7"}`:                                                                   `g|value|"a\tb"`,
		`{"key":"s","type":"set","members":[],"members_base64":["/w=="],"expires":"e"}`:                                                          `s|set|"\xff"`,
		`{"key":"m","type":"map","fields":{"a=b":"c=d"},"fields_base64":{"YQ==":"/w=="}}`:                                                        `m|map|a="\xff"|"a=b"=c=d`,
		`{"key":"large","type":"map","omitted":true}`:                                                                                            `large|map (omitted)`,
	} {
		pages := map[string]string{"": `{"keys":[` + listed + `]}`}
		if out, errs, _ := keysOf(t, pages, "--values"); strings.ReplaceAll(out, "\t", "|") != want+"\n" {
			t.Errorf("%s is printed as %q; want %s\n%s", listed, out, want, errs)
		}
		if out, errs, _ := keysOf(t, pages, "--values", "--json"); out != listed+"\n" {
			t.Errorf("%s is printed as %s%s", listed, out, errs)
		}
	}
}

// A list that breaks off makes dynamo delete --prefix fail, and keys that are no plain text are deleted too.
func TestDeletePrefix(t *testing.T) {
	deleted := make(chan string, 3)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodDelete:
			deleted <- strings.TrimPrefix(r.URL.Path, "/v1/kv/")
		case r.URL.Query().Get("cursor") == "":
			_, _ = io.WriteString(w, `{"keys":[{"key":"a\nb"},{"key_base64":"Yf8A"}],"cursor":"c1"}`)
		default:
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = io.WriteString(w, `{"error":{"code":"quorum","message":"too few replicas"}}`)
		}
	}))
	defer srv.Close()
	var errs bytes.Buffer
	cmd := newRoot()
	cmd.SetArgs([]string{"delete", "--prefix", "a", "--addr", srv.URL})
	if code := cli.Report(&errs, cmd.ExecuteContext(t.Context())); code != cli.ExitNotDone || !strings.Contains(errs.String(), "Repeat the command") || len(deleted) != 2 {
		t.Fatalf("exit code %d after %d deletes: %s", code, len(deleted), &errs)
	}
	if first, second := <-deleted, <-deleted; min(first, second) != "a\nb" || max(first, second) != "a\xff\x00" {
		t.Errorf("%q and %q are deleted", first, second)
	}
}

package install

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestAPI checks that programs for the latest release compile with the working tree. `make released` has recorded the
// API of that release, and has checked that programs for older ones compile with it.
func TestAPI(t *testing.T) {
	released, err := ReadAPI(filepath.Join("testdata", "api"))
	if err != nil {
		t.Fatal(err)
	}
	commit, err := os.ReadFile(filepath.Join("..", "internal", "released", "latest.txt"))
	if err != nil {
		t.Fatal(err)
	}
	now, err := LoadAPI(t.Context(), repository(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, what := range Broken(released, now) {
		t.Errorf("incompatible with release %.8s: %s", commit, what)
	}
	for _, name := range now.InternalTypes() {
		t.Errorf("the API exposes the internal type %s; define it in a public package, or hide it", name)
	}
}

// TestBroken checks which changes Broken reports, in public packages and in internal types that
// they expose.
func TestBroken(t *testing.T) {
	const public, hidden = "package dynamo\n\nimport \"" + modulePath + "/internal/kv\"\n\ntype Result = kv.Result\n", "package kv\n"
	const option = "type request struct { Key string }\ntype Option func(*request)\n"
	older := loadSource(t, source{root: public + "func Get(key string) Result { return Result{} }\n" + option, kv: hidden + "type Result struct { Values []string }\ntype Own struct { N int }\n"})
	for _, c := range []struct{ what, public, hidden, want string }{
		{"additions", "func Get(key string) Result { return Result{} }\nfunc Put() {}\n" + option, "type Result struct { Values []string; More int }\n", ""},
		{"a changed function", "func Get(key []byte) Result { return Result{} }\n" + option, "type Result struct { Values []string }\n", "Get: changed"},
		{"a removed function", option, "type Result struct { Values []string }\n", "Get: removed"},
		{"a changed field that only options use", "func Get(key string) Result { return Result{} }\n" + strings.ReplaceAll(option, "string", "int"), "type Result struct { Values []string }\n", ""},
		{"a changed field of an alias", "func Get(key string) Result { return Result{} }\n" + option, "type Result struct { Values []int }\n", "Result.Values: changed"},
	} {
		got := strings.Join(Broken(older, loadSource(t, source{root: public + c.public, kv: hidden + c.hidden})), "\n")
		if c.want == "" && got != "" || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", c.what, got, c.want)
		}
	}
}

// aliases returns a package whose types are aliases of those in another one, which it imports as "from".
func aliases(name, from, option string) string {
	return "package " + name + "\n\nimport (\n\"iter\"\n\nfrom \"" + modulePath + "/" + from + "\"\n)\n\n" +
		"type Result = from.Result\nfunc List(...Option) iter.Seq[*Result] { return nil }\n" + option + "\n"
}

// TestMovedTypes checks that types may move from an internal package to a public one, and that two may become one, but
// that Broken still reports what such a move breaks.
func TestMovedTypes(t *testing.T) {
	const (
		result    = "type Result struct { Clock Clock; n int }\nfunc (*Result) Len() int { return 0 }\ntype Clock struct { N int }\n"
		ownOption = "type request struct { Key string }\ntype Option func(*request)\n"
	)
	older := loadSource(t, source{
		root: aliases("dynamo", "internal/kv", ownOption), client: aliases("client", "internal/kv", ownOption), kv: "package kv\n" + result,
	})
	if got, want := older.InternalTypes(), []string{"internal/kv.Clock", "internal/kv.Result"}; !slices.Equal(got, want) {
		t.Errorf("the internal types of the older API are %q, want %q", got, want)
	}
	for _, c := range []struct{ what, old, replacement, want string }{
		{"a move", "", "", ""},
		{"a removed method", "Len()", "Size()", "Result).Len: removed"},
		{"a changed field of a field", "N int", "N uint", "Clock.N: changed from int to uint"},
		{"a type that can no longer be compared", "n int", "n []int", "old is comparable, new is not"},
		{"an option that is no function", "func(*request)", "struct{}", "Option: changed"},
		{"a changed type argument", "Seq[*Result]", "Seq[Result]", "client.List: changed"},
		{"one type that becomes two", "Result = from.Result", "Result from.Result", "Result: changed"},
	} {
		edit := func(code string) string { return strings.Replace(code, c.old, c.replacement, 1) }
		newer := loadSource(t, source{
			root:   aliases("dynamo", "store", "type Option = from.Option"),
			client: edit(aliases("client", "store", "type Option = from.Option")),
			store:  edit("package store\n" + result + ownOption),
		})
		got := strings.Join(Broken(older, newer), "\n")
		if c.want == "" && got != "" || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", c.what, got, c.want)
		}
		if exposed := newer.InternalTypes(); len(exposed) > 0 {
			t.Errorf("%s exposes %q", c.what, exposed)
		}
	}
}

// source has the code of a module's packages. Only root must be set.
type source struct{ root, client, store, kv string }

// loadSource loads the API of a module with this code.
func loadSource(t *testing.T, s source) *API {
	t.Helper()
	folder := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":            "module " + modulePath + "\n\ngo 1.27\n",
		"dynamo.go":         s.root,
		"internal/kv/kv.go": cmp.Or(s.kv, "package kv\n"),
		"client/client.go":  cmp.Or(s.client, "package client\n"),
		"store/store.go":    cmp.Or(s.store, "package store\n"),
		"api/api.go":        "package api\n",
	} {
		file := filepath.Join(folder, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	api, err := LoadAPI(t.Context(), folder)
	if err != nil {
		t.Fatal(err)
	}
	return api
}

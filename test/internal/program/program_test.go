package program

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// folderEnv makes TestBuild only build the program in a folder.
const folderEnv = "DYNAMO_TEST_PROGRAM"

// TestBuild builds the program in a test process like those of `go test`, which record what they
// look up. It runs the program, and checks on which files the result of the test depends.
func TestBuild(t *testing.T) {
	long.Only(t)
	if folder := os.Getenv(folderEnv); folder != "" {
		if _, err := Build(t.Context(), folder); err != nil {
			t.Fatal(err)
		}
		return
	}
	folder := t.TempDir()
	log := filepath.Join(folder, "log")
	build := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestBuild$", "-test.testlogfile="+log) //nolint:gosec // this program
	build.Env = append(os.Environ(), folderEnv+"="+folder)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	out, err := exec.CommandContext(t.Context(), filepath.Join(folder, "dynamo"), "serve", "--help").Output()
	if err != nil || !strings.HasPrefix(string(out), "Run one node") {
		t.Errorf("dynamo serve --help prints %q: %v", out, err)
	}
	recorded, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	root, err := filepath.Abs(filepath.Join("..", "..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"go.mod", "node.go", "cmd/dynamo", "cmd/dynamo/main.go", "internal/ops/doctor/doctor.go"} {
		if !strings.Contains(string(recorded), "\nstat "+filepath.Join(root, filepath.FromSlash(name))+"\n") {
			t.Errorf("the result does not depend on %s", name)
		}
	}
}

// TestSources lists the files of a program with a package, an embedded file and a module of others.
func TestSources(t *testing.T) {
	folder := t.TempDir()
	for name, content := range map[string]string{
		"go.mod":           "module example.com/shop\n",
		"main.go":          "package main\n\nimport _ \"example.com/shop/cart\"\n\nfunc main() {}\n",
		"main_test.go":     "package main\n",
		"cart/cart.go":     "package cart\n\nimport _ \"embed\"\n\n//go:embed list.txt\nvar list string\n",
		"cart/list.txt":    "tea\n",
		"unused/unused.go": "package unused\n",
	} {
		file := filepath.Join(folder, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	files, err := sources(t.Context(), folder, ".")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, file := range files {
		name, err := filepath.Rel(folder, file)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, filepath.ToSlash(name))
	}
	slices.Sort(got)
	want := []string{".", "cart", "cart/cart.go", "cart/list.txt", "go.mod", "main.go"}
	if got = slices.Compact(got); !slices.Equal(got, want) {
		t.Errorf("the files are %q; want %q", got, want)
	}
}

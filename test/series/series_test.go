package series

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const folder = "../../contributing"

// TestNames checks each name in the second column of the page's tables.
func TestNames(t *testing.T) {
	name := regexp.MustCompile("`([^`]+)`(?:\\]\\(([^)]+)\\))?") // with its link, if it has one
	checked := 0
	for line := range strings.Lines(read(t, "series.md")) {
		cells := strings.Split(line, "|")
		if len(cells) < 3 {
			continue
		}
		for _, m := range name.FindAllStringSubmatch(cells[2], -1) {
			checked++
			if !exists(t, m[1], m[2]) {
				t.Errorf("contributing/series.md has %s %s, which does not exist", m[1], m[2])
			}
		}
	}
	if checked < 40 {
		t.Errorf("only %d names are found in contributing/series.md", checked)
	}
}

// TestExists shows that exists notices each kind of wrong name.
func TestExists(t *testing.T) {
	for _, wrong := range []struct{ name, link string }{
		{"dynamo.Ring", "../node.go"},
		{"client.Node", "../node.go"},
		{"dynamo.Node", ""},
		{"TestNodeFailure", "../test/cluster/process_test.go"},
		{"Config.VirtualNodes", ""},
		{"Config.Metrics.Window", ""},
		{"dynamo_hints", ""},
	} {
		if exists(t, wrong.name, wrong.link) {
			t.Errorf("%s with the link %q is accepted", wrong.name, wrong.link)
		}
	}
}

// exists reports whether the linked file declares a name. A name without a link must be a metric or
// a field of Config.
func exists(t *testing.T, name, link string) bool {
	t.Helper()
	if link != "" {
		file := parse(t, link)
		_, found := declarations(file)[strings.TrimPrefix(name, file.Name.Name+".")]
		return found
	}
	if path, ok := strings.CutPrefix(name, "Config."); ok {
		declared, typ := declarations(parse(t, "../config.go")), "Config"
		for field := range strings.SplitSeq(path, ".") {
			typ = declared[typ][field]
		}
		return typ != ""
	}
	return strings.HasPrefix(name, "dynamo_") && strings.Contains(read(t, "../docs/metrics.md"), "`"+name+"`")
}

// fields has the types of a struct's fields by their names.
type fields map[string]string

// declarations returns the types, variables and functions of a file. Only structs have fields.
func declarations(file *ast.File) map[string]fields {
	declared := map[string]fields{}
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			if node.Recv == nil {
				declared[node.Name.Name] = nil
			}
			return false
		case *ast.ValueSpec:
			for _, name := range node.Names {
				declared[name.Name] = nil
			}
		case *ast.TypeSpec:
			declared[node.Name.Name] = fieldsOf(node.Type)
		}
		return true
	})
	return declared
}

func fieldsOf(typ ast.Expr) fields {
	out := fields{}
	if s, ok := typ.(*ast.StructType); ok {
		for _, field := range s.Fields.List {
			for _, name := range field.Names {
				out[name.Name] = types.ExprString(field.Type)
			}
		}
	}
	return out
}

func parse(t *testing.T, link string) *ast.File {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), link, read(t, link), parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// read returns the file to which a link of the page leads.
func read(t *testing.T, link string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(folder, filepath.FromSlash(link)))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

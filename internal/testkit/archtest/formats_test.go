package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strings"
	"testing"
)

// formatUsers returns the functions that may use core.FormatOldest and core.FormatNewest, by the names of their packages. They
// announce, check or raise the format itself. None of them may decide whether a feature is on.
func formatUsers() map[string][]string {
	return map[string][]string{
		"health":     {"OwnFormat"},
		"httpjson":   {"hello"},
		"joining":    {"isAdmitted"},
		"membership": {"needsFence", "noteRelease"},
		"membertest": {"Start"},
		"sim":        {"WithUpgrade", "checkAgreed", "hasAgreed", "newWorld", "start", "upgrade"},
		"topology":   {"Agreed", "CheckFormat", "UnfinishedUpgradeError"},
		"transport":  {"Error", "greet"},
		"upkeep":     {"neededChange", "upgradeComplete"},
		"voting":     {"endRound"},
		"wire":       {"EncodeHello"},
	}
}

// TestFeaturesNameTheirFormats keeps the two constants that rise with each release out of feature checks. A check such as
// `Agreed >= core.FormatNewest` would turn its feature off again during the next upgrade.
func TestFeaturesNameTheirFormats(t *testing.T) {
	found := make(map[string][]string)
	for name, file := range sources(t, 0) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		pkg := path.Base(path.Dir(name))
		for _, user := range usersOfRisingFormats(file) {
			found[pkg] = append(found[pkg], user)
			if !slices.Contains(formatUsers()[pkg], user) {
				t.Errorf("%s: %s uses core.FormatOldest or core.FormatNewest; give the feature a constant with its own number", name, user)
			}
		}
	}
	for pkg, users := range formatUsers() {
		for _, user := range users {
			if !slices.Contains(found[pkg], user) {
				t.Errorf("formatUsers has %s.%s, which uses neither constant; remove it", pkg, user)
			}
		}
	}
}

// TestUsersOfRisingFormats shows that usersOfRisingFormats also finds the checks that hide their comparison.
func TestUsersOfRisingFormats(t *testing.T) {
	for code, want := range map[string][]string{
		`func f() bool { return v.Agreed >= core.FormatNewest }`:       {"f"},
		`func (m *M) f() bool { return core.FormatOldest < m.agreed }`: {"f"},
		`func f() { switch v.Agreed { case core.FormatNewest: } }`:     {"f"},
		`func f() bool { return h.AllRead(core.FormatNewest) }`:        {"f"},
		`const FormatLists = FormatNewest`:                             {"FormatLists"},
		`const FormatLists = FormatOldest + 1`:                         {"FormatLists"},
		`const FormatNewest Format = 23`:                               nil,
		`func f() bool { return v.Agreed >= core.FormatLists }`:        nil,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "a.go", "package p;"+code, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := usersOfRisingFormats(file); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", code, got, want)
		}
	}
}

// usersOfRisingFormats returns the names of a file's functions, constants and variables that mention FormatOldest or FormatNewest.
func usersOfRisingFormats(file *ast.File) (users []string) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if mentionsRisingFormat(n) {
				users = append(users, n.Name.Name)
			}
			return false
		case *ast.ValueSpec:
			if slices.ContainsFunc(n.Values, func(value ast.Expr) bool { return mentionsRisingFormat(value) }) {
				users = append(users, n.Names[0].Name)
			}
			return false
		}
		return true
	})
	return users
}

func mentionsRisingFormat(code ast.Node) bool {
	for n := range ast.Preorder(code) {
		if name, ok := n.(*ast.Ident); ok && (name.Name == "FormatOldest" || name.Name == "FormatNewest") {
			return true
		}
	}
	return false
}

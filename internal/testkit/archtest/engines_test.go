package archtest

import (
	"go/parser"
	"path"
	"slices"
	"strings"
	"testing"
)

// TestEnginesKnowOnlyTheStore checks that no package of the storage group depends on requests, messages or the status, even through
// other packages. What the engines share with the state machines belongs in kvstore.
func TestEnginesKnowOnlyTheStore(t *testing.T) {
	imports := moduleImports(t)
	if importChain(imports, "internal/storage/engines", "internal/model/kvstore") == nil {
		t.Error("found no imports that lead from the engines to kvstore")
	}
	for pkg := range imports {
		if !within("internal/storage", pkg) {
			continue
		}
		for _, target := range []string{"internal/model/clientop", "internal/model/core", "internal/model/telemetry"} {
			if chain := importChain(imports, pkg, target); chain != nil {
				t.Errorf("%s may not depend on %s: %s", pkg, target, strings.Join(chain, " imports "))
			}
		}
	}
}

// TestImportChain shows that importChain follows indirect imports, and only in their direction.
func TestImportChain(t *testing.T) {
	imports := map[string][]string{"a": {"b", "c"}, "b": {"e"}, "c": {"d"}}
	if got, want := importChain(imports, "a", "d"), []string{"a", "c", "d"}; !slices.Equal(got, want) {
		t.Errorf("the chain from a to d is %v; want %v", got, want)
	}
	if got := importChain(imports, "c", "a"); got != nil {
		t.Errorf("the chain from c to a is %v; want none", got)
	}
}

// moduleImports returns the packages of the module that each package imports, without the imports of tests.
func moduleImports(t *testing.T) map[string][]string {
	t.Helper()
	imports := make(map[string][]string)
	for name, file := range sources(t, parser.ImportsOnly) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		pkg := path.Dir(name)
		for _, spec := range file.Imports {
			target, isInModule := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module+"/")
			if isInModule && !slices.Contains(imports[pkg], target) {
				imports[pkg] = append(imports[pkg], target)
			}
		}
	}
	return imports
}

// importChain returns a shortest chain of imports from a package to a target, with both ends, or nil if there is none.
func importChain(imports map[string][]string, pkg, target string) []string {
	chains := map[string][]string{pkg: {pkg}}
	for queue := []string{pkg}; len(queue) > 0; queue = queue[1:] {
		for _, next := range imports[queue[0]] {
			if chains[next] == nil {
				chains[next] = append(slices.Clone(chains[queue[0]]), next)
				queue = append(queue, next)
			}
		}
	}
	return chains[target]
}

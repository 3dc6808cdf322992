package archtest

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// Each public type survives JSON, or fails to encode. A type with unexported fields must say which, with a method.
func TestPublicTypesAreNotLostInJSON(t *testing.T) {
	public := []string{module, module + "/store", module + "/client"}
	imports := importer.ForCompiler(token.NewFileSet(), "gc", exportData(t, public))
	for _, path := range public {
		pkg, err := imports.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range pkg.Scope().Names() {
			if typ, ok := pkg.Scope().Lookup(name).(*types.TypeName); ok && typ.Exported() {
				lost, fails := lostInJSON(typ.Type(), pkg.Name()+"."+name, nil)
				if len(lost) > 0 && !fails {
					t.Errorf("JSON silently drops %s; export the fields, or add MarshalJSON, which may return an error", strings.Join(lost, ", "))
				}
			}
		}
	}
}

// exportData returns a function that opens the compiled types of some packages.
func exportData(t *testing.T, packages []string) importer.Lookup {
	t.Helper()
	args := append([]string{"list", "-tags", "untested_go_version", "-export", "-f", "{{.Export}}"}, packages...)
	out, err := exec.CommandContext(t.Context(), "go", args...).Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	files := strings.Split(string(out), "\n")
	return func(path string) (io.ReadCloser, error) { return os.Open(files[slices.Index(packages, path)]) }
}

// lostInJSON returns the fields that encoding a type drops, and whether encoding always fails. outer has the types that contain it.
func lostInJSON(typ types.Type, name string, outer []types.Type) (lost []string, fails bool) {
	if slices.Contains(outer, typ) || hasMethod(typ, "MarshalJSON") || hasMethod(typ, "MarshalText") {
		return nil, false
	}
	outer = append(outer, typ)
	switch u := typ.Underlying().(type) {
	case *types.Signature, *types.Chan:
		return nil, true
	case interface{ Elem() types.Type }: // a pointer, slice, array or map; it may be empty, so only its values fail
		if lost, fails = lostInJSON(u.Elem(), name, outer); fails {
			return nil, false
		}
	case *types.Struct:
		for i := range u.NumFields() {
			field := u.Field(i)
			if reflect.StructTag(u.Tag(i)).Get("json") == "-" {
				continue
			}
			if !field.Exported() {
				lost = append(lost, name+"."+field.Name())
				continue
			}
			inField, fieldFails := lostInJSON(field.Type(), name+"."+field.Name(), outer)
			lost, fails = append(lost, inField...), fails || fieldFails
		}
	}
	return lost, fails
}

func hasMethod(typ types.Type, name string) bool {
	method, _, _ := types.LookupFieldOrMethod(typ, true, nil, name)
	return method != nil
}

//go:build long

package interfaces

import (
	"go/ast"
	goparser "go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo"
	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/store"
)

// TestListIsComplete compares the methods and options that the list names with those of the code.
func TestListIsComplete(t *testing.T) {
	known, present := readList(t).known, slices.Concat(goMethods(), goOptions(t), grpcMethods())
	for _, name := range present {
		if !slices.Contains(known, name) {
			t.Errorf("%s does not know %s; add cases for it, and name it after \"covers:\"", listFile, name)
		}
	}
	for _, name := range known {
		if !slices.Contains(present, name) {
			t.Errorf("%s names %s, which does not exist", listFile, name)
		}
	}
}

// goMethods returns the methods of a node and of a client, such as Get, and of what they return, such as Set.Add.
func goMethods() (names []string) {
	for _, v := range []any{&dynamo.Node{}, &client.Client{}} {
		for m := range reflect.TypeOf(v).Methods() {
			names = append(names, m.Name)
		}
	}
	for _, v := range []any{&store.Counter{}, &store.Set{}, &store.Map{}, &store.Expiry{}, &store.Guarded{}, &store.Session{}} {
		for m := range reflect.TypeOf(v).Methods() {
			names = append(names, reflect.TypeOf(v).Elem().Name()+"."+m.Name)
		}
	}
	// This method is no operation. It only refuses to encode a handle.
	return slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "MarshalJSON") })
}

// goOptions returns the functions that return an Option. Reflection does not find functions, so it reads the source.
func goOptions(t *testing.T) (names []string) {
	t.Helper()
	for _, folder := range []string{"../..", "../../client", "../../store"} {
		for _, path := range must(filepath.Glob(folder + "/*.go")) {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file, err := goparser.ParseFile(token.NewFileSet(), path, nil, goparser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, d := range file.Decls {
				f, ok := d.(*ast.FuncDecl)
				if ok && f.Name.IsExported() && f.Type.Results.NumFields() == 1 &&
					strings.TrimPrefix(types.ExprString(f.Type.Results.List[0].Type), "store.") == "Option" {
					names = append(names, f.Name.Name)
				}
			}
		}
	}
	return names
}

// grpcMethods returns the methods of kv.proto, such as KV/Get.
func grpcMethods() (names []string) {
	services := dynamov1.File_dynamo_v1_kv_proto.Services()
	for i := range services.Len() {
		s := services.Get(i)
		for j := range s.Methods().Len() {
			names = append(names, string(s.Name()+"/"+s.Methods().Get(j).Name()))
		}
	}
	return names
}

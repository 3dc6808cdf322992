package manual

import (
	"cmp"
	"go/ast"
	"go/token"
	"path"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/generated"
)

// structSource is the declaration of a struct type.
type structSource struct {
	comment string
	fields  []*ast.Field
}

// jsonStructs returns the struct types of the packages that have the bodies of the HTTP API.
func jsonStructs(t *testing.T) map[string]structSource {
	t.Helper()
	all := map[string]structSource{}
	for _, folder := range []string{"model/nodestatus", "ops/backup", "server/explain", "server/history", "server/httpapi", "server/overview", "server/sizes", "server/top"} {
		addStructs(all, path.Base(folder), declarations(t, "internal/"+folder+"/*.go"))
	}
	return all
}

// addStructs adds the struct types among the declarations of a package, by their qualified names.
func addStructs(structs map[string]structSource, pkg string, declarations []ast.Decl) {
	for _, declaration := range declarations {
		d, ok := declaration.(*ast.GenDecl)
		if !ok || d.Tok != token.TYPE {
			continue
		}
		for _, spec := range d.Specs {
			spec := spec.(*ast.TypeSpec)
			if s, ok := spec.Type.(*ast.StructType); ok {
				structs[pkg+"."+spec.Name.Name] = structSource{oneLine(cmp.Or(spec.Doc, d.Doc)), s.Fields.List}
			}
		}
	}
}

// meaning returns the comment of a field as a sentence with JSON names in place of Go names, or nothing.
func (g goSchemas) meaning(structName string, field *ast.Field) string {
	text := cmp.Or(oneLine(field.Doc), oneLine(field.Comment))
	subject := regexp.MustCompile(`^` + field.Names[0].Name + ` (is |has |means that )?`)
	text = generated.Text(strings.TrimSuffix(subject.ReplaceAllString(text, ""), "."))
	for _, other := range g.structs[structName].fields {
		if name, _ := jsonName(other); name != "" && other != field {
			text = regexp.MustCompile(`\b`+other.Names[0].Name+`\b`).ReplaceAllString(text, generated.Code(name))
		}
	}
	if text == "" {
		return ""
	}
	return text + "."
}

// jsonName returns the name in the tag of a field, and whether JSON omits a zero value. The name is empty without a tag.
func jsonName(field *ast.Field) (name string, optional bool) {
	if field.Tag == nil || field.Names == nil {
		return "", false
	}
	name, options, _ := strings.Cut(reflect.StructTag(strings.Trim(field.Tag.Value, "`")).Get("json"), ",")
	return strings.TrimPrefix(name, "-"), strings.Contains(options, "omit")
}

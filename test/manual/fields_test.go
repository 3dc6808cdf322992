package manual

import (
	"cmp"
	"go/ast"
	"go/token"
	"go/types"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/generated"
)

// docs/fields.md has the JSON fields of the answers for operators, with their comments.
func TestDocumentedFields(t *testing.T) {
	all := jsonStructs(t)
	for part, name := range map[string]string{
		"health": "httpapi.healthJSON", "status": "nodestatus.Status", "change": "nodestatus.Change", "layout": "nodestatus.Progress",
		"explain": "httpapi.explainJSON", "explain-guarded": "httpapi.explainGuardedJSON", "top": "top.Report", "sizes": "sizes.Report",
	} {
		if all[name].fields == nil {
			t.Fatalf("there is no struct %s", name)
		}
		f := fieldsTable{structs: all, table: generated.NewTable("field", "type", "meaning"), listedAt: map[string]string{}}
		f.addFields("", name)
		generated.Part(t, root+"/docs/fields.md", part, f.table.String(), *update)
	}
}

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

// fieldsTable builds the table of one answer.
type fieldsTable struct {
	structs  map[string]structSource
	table    *generated.Table
	listedAt map[string]string // for each struct, the path of the first field of this type
}

// addFields adds a row for each field of a struct, and for the fields below these. Their paths begin with prefix.
func (f fieldsTable) addFields(prefix, structName string) {
	for _, field := range f.structs[structName].fields {
		element, isList := strings.CutPrefix(strings.TrimPrefix(types.ExprString(field.Type), "*"), "[]")
		if pkg, _, _ := strings.Cut(structName, "."); f.structs[pkg+"."+element].fields != nil {
			element = pkg + "." + element
		}
		if field.Names == nil { // embedded
			f.addFields(prefix, element)
			continue
		}
		name, optional := jsonName(field)
		if name == "" {
			continue
		}
		path := prefix + name
		if element == "byte" { // a string in base64
			element = "string"
		} else if isList {
			path += "[]"
		}
		kind, first := f.jsonType(element), f.listedAt[element]
		if strings.Contains(field.Tag.Value, ",string") {
			kind += " as a string"
		}
		if first != "" {
			kind = "like " + generated.Code(first)
		}
		if optional {
			kind += ", optional"
		}
		f.table.Add(generated.Code(path), kind, f.meaning(structName, field, element))
		if f.structs[element].fields != nil && first == "" {
			f.listedAt[element] = path
			f.addFields(path+".", element)
		}
	}
}

// meaning returns the comment of a field, or else that of its type, with JSON names in place of Go names.
func (f fieldsTable) meaning(structName string, field *ast.Field, fieldType string) string {
	text := cmp.Or(oneLine(field.Doc), oneLine(field.Comment), f.structs[fieldType].comment)
	typeName := fieldType[strings.LastIndex(fieldType, ".")+1:]
	subject := regexp.MustCompile(`^(` + field.Names[0].Name + `|` + regexp.QuoteMeta(typeName) + `) (is |has |means that )?`)
	text = generated.Text(strings.TrimSuffix(subject.ReplaceAllString(text, ""), "."))
	for _, other := range slices.Concat(f.structs[structName].fields, f.structs[fieldType].fields) {
		if name, _ := jsonName(other); name != "" && other != field {
			text = regexp.MustCompile(`\b`+other.Names[0].Name+`\b`).ReplaceAllString(text, generated.Code(name))
		}
	}
	return text
}

// jsonType returns what a value of a Go type is in JSON.
func (f fieldsTable) jsonType(goType string) string {
	switch {
	case f.structs[goType].fields != nil || strings.HasPrefix(goType, "map["):
		return "object"
	case goType == "bool":
		return "boolean"
	case goType == "time.Time":
		return "time"
	case regexp.MustCompile(`^(u?int|float)`).MatchString(goType):
		return "number"
	}
	return "string"
}

// jsonName returns the name in the tag of a field, and whether JSON omits a zero value. The name is empty without a tag.
func jsonName(field *ast.Field) (name string, optional bool) {
	if field.Tag == nil || field.Names == nil {
		return "", false
	}
	name, options, _ := strings.Cut(reflect.StructTag(strings.Trim(field.Tag.Value, "`")).Get("json"), ",")
	return strings.TrimPrefix(name, "-"), strings.Contains(options, "omit")
}

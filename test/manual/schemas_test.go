package manual

import (
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/generated"
)

// goSchemas builds the schemas of Go structs.
type goSchemas struct {
	t       *testing.T
	structs map[string]structSource
	schemas *object           // components.schemas
	names   map[string]string // of the schemas, by the qualified names of their structs
}

// addGoSchemas expands the schemas that name a Go struct, and adds those of the structs in their fields.
func addGoSchemas(t *testing.T, schemas *object) {
	t.Helper()
	g := goSchemas{t: t, structs: jsonStructs(t), schemas: schemas, names: map[string]string{}}
	for _, name := range schemas.names {
		if structName, ok := schemas.at(name).values["go"].(string); ok {
			g.names[structName] = name
		}
	}
	for i := 0; i < len(schemas.names); i++ { // they grow meanwhile
		name := schemas.names[i]
		if structName, ok := schemas.at(name).take("go").(string); ok {
			schemas.set(name, g.ofStruct(structName, schemas.at(name)))
		}
	}
}

// ofStruct returns the schema of a struct, with the keywords of the source.
func (g goSchemas) ofStruct(structName string, source *object) *object {
	if g.structs[structName].fields == nil {
		g.t.Fatalf("source.yaml names %s, which is not a struct in a package of jsonStructs", structName)
	}
	schema := newObject()
	_, goName, _ := strings.Cut(structName, ".")
	if text := regexp.MustCompile(`^`+goName+` (is |has )?`).ReplaceAllString(g.structs[structName].comment, ""); text != "" {
		schema.set("description", capital(generated.Text(text)))
	}
	schema.merge(newObject("type", "object", "required", []any{}, "properties", newObject()))
	g.addFields(schema, structName)
	if changed := source.at("properties"); changed != nil {
		for _, name := range changed.names {
			if schema.at("properties").at(name) == nil {
				g.t.Errorf("source.yaml describes the field %s, which %s does not have", name, structName)
			}
		}
	}
	schema.merge(source)
	if schema.values["additionalProperties"] == false {
		allowNull(schema)
	}
	if len(schema.values["required"].([]any)) == 0 {
		schema.take("required")
	}
	return schema
}

// allowNull lets the optional fields of a request be null, as the decoder of Go does.
func allowNull(schema *object) {
	for _, name := range schema.at("properties").names {
		if property := schema.at("properties").at(name); !slices.Contains(schema.values["required"].([]any), any(name)) {
			property.set("type", []any{property.values["type"], "null"})
		}
	}
}

// addFields adds the fields of a struct to a schema.
func (g goSchemas) addFields(schema *object, structName string) {
	pkg, _, _ := strings.Cut(structName, ".")
	for _, field := range g.structs[structName].fields {
		goType := types.ExprString(field.Type)
		if field.Names == nil { // embedded
			g.addFields(schema, qualified(pkg, goType))
			continue
		}
		name, optional := jsonName(field)
		if name == "" {
			continue
		}
		if strings.Contains(field.Tag.Value, ",string") {
			goType = "string"
		}
		property := g.ofType(pkg, goType)
		if text := g.meaning(structName, field); text != "" {
			property.set("description", text)
		}
		schema.at("properties").set(name, property)
		if !optional {
			schema.set("required", append(schema.values["required"].([]any), name))
		}
	}
}

// ofType returns the schema of a Go type, as a package writes it.
func (g goSchemas) ofType(pkg, goType string) *object {
	goType = strings.TrimPrefix(goType, "*")
	if element, ok := strings.CutPrefix(goType, "[]"); ok && element != "byte" {
		return newObject("type", "array", "items", g.ofType(pkg, element))
	}
	if element, ok := strings.CutPrefix(goType, "map[string]"); ok {
		return newObject("type", "object", "additionalProperties", g.ofType(pkg, element))
	}
	switch {
	case g.structs[qualified(pkg, goType)].fields != nil:
		return ref("schemas", g.nameOf(qualified(pkg, goType)))
	case goType == "[]byte":
		return newObject("type", "string", "format", "byte", "contentEncoding", "base64")
	case goType == "time.Time":
		return newObject("type", "string", "format", "date-time")
	case goType == "bool":
		return newObject("type", "boolean")
	case strings.HasPrefix(goType, "float"):
		return newObject("type", "number")
	case slices.Contains([]string{"int64", "uint64"}, goType):
		return newObject("type", "integer", "format", "int64")
	case strings.HasPrefix(strings.TrimPrefix(goType, "u"), "int"), goType == "kvstore.Database", goType == "kvstore.DatabaseNumber":
		return newObject("type", "integer")
	}
	return newObject("type", "string")
}

// nameOf returns the name of a struct's schema. If there is none, it adds one that is named after the struct.
func (g goSchemas) nameOf(structName string) string {
	if g.names[structName] == "" {
		_, name, _ := strings.Cut(structName, ".")
		name = capital(strings.TrimSuffix(name, "JSON"))
		if g.schemas.at(name) != nil {
			g.t.Fatalf("two schemas have the name %s; add `OtherName: {go: %s}` to components.schemas in source.yaml", name, structName)
		}
		g.names[structName] = name
		g.schemas.set(name, newObject("go", structName))
	}
	return g.names[structName]
}

// qualified returns the name of a type with its package.
func qualified(pkg, goType string) string {
	if goType = strings.TrimPrefix(goType, "*"); strings.Contains(goType, ".") {
		return goType
	}
	return pkg + "." + goType
}

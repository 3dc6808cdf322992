package conform

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/dynamo-kv/dynamo/internal/server/openapi"
)

// Operation is a method of a path.
type Operation struct {
	// Parameters include those of the path.
	Parameters []Parameter
	// Security is nil if the operation needs a user.
	Security    []any
	RequestBody *message
	Responses   map[int]message
}

// Parameter is a parameter of a request, or a header of an answer.
type Parameter struct {
	Name, In                  string
	Required, AllowEmptyValue bool
	Schema                    schema
}

// message is the body of a request, or a response.
type message struct {
	Description string
	Required    bool
	Headers     map[string]Parameter
	Content     map[string]struct{ Schema schema } // by media type
}

// description is the OpenAPI description without references.
type description struct {
	paths   map[string]map[string]*Operation // by path and method
	schemas map[string]schema
}

// described returns the description of this release.
//
//nolint:gochecknoglobals // it never changes, and takes time to compile
var described = sync.OnceValue(func() description {
	var document struct {
		Paths      map[string]map[string]json.RawMessage
		Components struct{ Schemas map[string]schema }
	}
	whole := must(jsonschema.UnmarshalJSON(strings.NewReader(openapi.JSON())))
	decode(must(json.Marshal(resolved(whole, whole))), &document)
	d := description{paths: map[string]map[string]*Operation{}, schemas: document.Components.Schemas}
	for path, item := range document.Paths {
		var shared []Parameter
		decode(item["parameters"], &shared)
		delete(item, "parameters")
		d.paths[path] = map[string]*Operation{}
		for method, text := range item {
			o := new(Operation)
			decode(text, o)
			o.Parameters = append(o.Parameters, shared...)
			d.paths[path][strings.ToUpper(method)] = o
		}
	}
	return d
})

// Operations returns all operations, by path and method. The caller must not change them.
func Operations() map[string]map[string]*Operation { return described().paths }

// resolved returns a copy of a part of the description, in which references are replaced by their targets, and
// objects allow only the declared properties.
func resolved(part, whole any) any {
	switch part := part.(type) {
	case []any:
		out := make([]any, len(part))
		for i := range part {
			out[i] = resolved(part[i], whole)
		}
		return out
	case map[string]any:
		if ref, ok := part["$ref"].(string); ok {
			return resolved(target(ref, whole), whole)
		}
		out := map[string]any{}
		if part["properties"] != nil {
			out["additionalProperties"] = false
		}
		for name := range part {
			out[name] = resolved(part[name], whole)
		}
		return out
	}
	return part
}

// target returns the part of the description that a reference names.
func target(ref string, part any) any {
	for name := range strings.SplitSeq(strings.TrimPrefix(ref, "#/"), "/") {
		if part = part.(map[string]any)[name]; part == nil {
			panic("conform: the description lacks " + ref)
		}
	}
	return part
}

// schema is a JSON Schema. It is compiled when it is first used, because most of them are copies that no test needs.
type schema struct {
	typ      any
	examples []any
	compiled func() *jsonschema.Schema
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *schema) UnmarshalJSON(text []byte) error {
	source := must(jsonschema.UnmarshalJSON(bytes.NewReader(text))).(map[string]any)
	s.typ = source["type"]
	s.examples, _ = source["examples"].([]any)
	s.compiled = sync.OnceValue(func() *jsonschema.Schema {
		const url = "urn:dynamo:schema"
		c := jsonschema.NewCompiler()
		c.AssertFormat()
		c.AssertContent()
		return must(c, c.AddResource(url, source)).MustCompile(url)
	})
	return nil
}

func (s schema) validate(value any) error { return s.compiled().Validate(value) }

func decode(text []byte, to any) { must(to, json.Unmarshal(text, to)) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(fmt.Sprintf("conform: the description is malformed: %v", err))
	}
	return value
}

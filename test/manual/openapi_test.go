package manual

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/dynamo-kv/dynamo/internal/testkit/generated"
)

const (
	openapiFolder = root + "/internal/server/openapi/"
	requestID     = "Dynamo-Request-Id"
)

// openapi.json is source.yaml without its short forms, which the head of that file explains.
func TestDocumentedOpenAPI(t *testing.T) {
	source := func() *object {
		text, err := os.ReadFile(openapiFolder + "source.yaml")
		var document yaml.Node
		if err == nil {
			err = yaml.Unmarshal(text, &document)
		}
		if err != nil {
			t.Fatal(err)
		}
		return fromYAML(t, &document).(*object)
	}
	api, forHead := source(), source()
	api.take("shared")
	for _, path := range api.at("paths").names {
		expandPath(path, api.at("paths").at(path), forHead.at("paths").at(path).at("get"), forHead.at("components").at("responses"))
	}
	components := api.at("components")
	for _, name := range components.at("parameters").names {
		named := newObject("name", name)
		named.merge(components.at("parameters").at(name))
		components.at("parameters").set(name, named)
	}
	addErrors(t, components)
	addGoSchemas(t, components.at("schemas"))
	generated.File(t, openapiFolder+"openapi.json", func(string) string { return indented(t, api) }, *update)
}

// expandPath expands the operations of a path. get is a copy of its GET or nil, and named has components.responses.
func expandPath(path string, item, get, named *object) {
	if get != nil && item.at("get").take("head") != false {
		item.set("head", headOf(get, named))
	}
	var key any
	if strings.HasSuffix(path, "{key}") {
		key = "key"
	}
	item.set("parameters", parameters(key, item.take("parameters"), requestID))
	for _, method := range item.names {
		operation := item.at(method)
		if operation == nil {
			continue
		}
		if list := operation.values["parameters"]; list != nil {
			operation.set("parameters", parameters(list))
		}
		if body := operation.at("requestBody"); body != nil {
			expandJSON(body)
		}
		responses := operation.at("responses")
		slices.Sort(responses.names)
		for _, status := range responses.names {
			if name, ok := responses.values[status].(string); ok {
				responses.set(status, ref("responses", name))
			} else {
				expandResponse(responses.at(status))
			}
		}
	}
}

// headOf turns a GET into its HEAD.
func headOf(get, named *object) *object {
	id := get.values["operationId"].(string)
	get.set("operationId", "head"+capital(strings.TrimPrefix(id, "get")))
	get.set("tags", []any{"head"})
	get.set("description", "Like `"+id+"`, without the body of the answer.")
	responses := get.at("responses")
	for _, status := range responses.names {
		if name, ok := responses.values[status].(string); ok {
			responses.set(status, newObject("description", "An error, as for `"+id+"`.", "headers", named.at(name).values["headers"]))
		}
		responses.at(status).take("json")
		responses.at(status).take("content")
	}
	return get
}

// parameters returns a list of parameters, with references in place of names.
func parameters(lists ...any) []any {
	list := flatten(lists)
	for i := range list {
		if name, ok := list[i].(string); ok {
			list[i] = ref("parameters", name)
		}
	}
	return list
}

func expandResponse(response *object) {
	headers := newObject()
	for _, name := range flatten([]any{response.take("headers"), requestID, "Dynamo-Clock"}) {
		headers.set(name.(string), ref("headers", name.(string)))
	}
	response.set("headers", headers)
	expandJSON(response)
}

// expandJSON expands the member json of a request body or a response.
func expandJSON(body *object) {
	if name, ok := body.take("json").(string); ok {
		body.set("content", newObject("application/json", newObject("schema", ref("schemas", name))))
	}
}

// addErrors adds each code of package contract to the schema ErrorCode, and to the response with its status.
func addErrors(t *testing.T, components *object) {
	t.Helper()
	sources, causes, names := codeSources(t), map[int]string{}, []any{}
	for _, code := range errorCodes() {
		causes[httpStatus(code)] += fmt.Sprintf("- `%s`: %s\n", code, sources[code.String()].cause(t))
		names = append(names, code.String())
	}
	schema := components.at("schemas").at("ErrorCode")
	schema.set("enum", append(names, schema.values["enum"].([]any)...))
	for _, name := range components.at("responses").names {
		response := components.at("responses").at(name)
		if status, ok := response.take("codes").(int); ok {
			response.merge(newObject("description", causes[status], "json", "ErrorResponse"))
			delete(causes, status)
		}
		expandResponse(response)
	}
	for status := range causes {
		t.Errorf("components.responses in source.yaml needs an entry with codes: %d", status)
	}
}

func ref(kind, name string) *object { return newObject("$ref", "#/components/"+kind+"/"+name) }

// flatten returns the elements of nested lists, without nil.
func flatten(list []any) (flat []any) {
	for _, element := range list {
		if inner, ok := element.([]any); ok {
			flat = append(flat, flatten(inner)...)
		} else if element != nil {
			flat = append(flat, element)
		}
	}
	return flat
}

// indented returns JSON in which an object or array with a single scalar has one line.
func indented(t *testing.T, o *object) string {
	t.Helper()
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(o); err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile(`([{\[])\n *(.*)\n *([}\]])`).ReplaceAllString(out.String(), "$1$2$3")
}

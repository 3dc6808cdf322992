package schema

import (
	"encoding"
	"reflect"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

// Fields lists the JSON fields that describe a cluster and its changes, with their types, by the request whose answer
// has them.
func Fields() (lines []string) {
	for request, answer := range map[string]any{
		"GET /v1/status":    nodestatus.Status{},
		"GET /v1/layout":    nodestatus.Progress{},
		"POST /v1/leave":    nodestatus.Change{}, // other changes have the same answer
		"POST /v1/may-stop": nodestatus.Stop{},
	} {
		lines = append(lines, fields(request+": ", reflect.TypeOf(answer))...)
	}
	return lines
}

// fields returns a line for each field that a Go type has in JSON. path is that of the value.
func fields(path string, t reflect.Type) (lines []string) {
	if t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return []string{path + " text"}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return fields(path, t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if f.Anonymous && name == "" {
				lines = append(lines, fields(path, f.Type)...)
			} else if name != "-" {
				lines = append(lines, fields(path+"."+name, f.Type)...)
			}
		}
		return lines
	case reflect.Slice:
		return append(fields(path+"[]", t.Elem()), path+" list")
	case reflect.Map:
		return fields(path+".*", t.Elem())
	case reflect.String:
		return []string{path + " text"}
	case reflect.Bool:
		return []string{path + " bool"}
	default:
		return []string{path + " number"}
	}
}

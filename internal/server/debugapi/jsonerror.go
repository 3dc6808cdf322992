package debugapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strings"
	"unicode"
	"unicode/utf8"
)

// describe converts an error of package json to one with the terms of JSON, because the
// caller does not know the Go types.
func describe(err error) error {
	bad, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	return fmt.Errorf("%s is %s; it must be %s", fieldPath(bad.Field, bad.Type), given(bad), allowed(bad.Type))
}

// fieldPath returns the path of a field in the request. It omits list indexes and map keys.
func fieldPath(path string, t reflect.Type) string {
	var names []string
	for name := range strings.SplitSeq(path, ".") {
		if first, _ := utf8.DecodeRuneInString(name); unicode.IsLower(first) {
			names = append(names, name)
		}
		if name == "vector" || name == "vector_clock" { // the rest is a map key
			break
		}
	}
	if len(names) == 0 {
		switch t { // the errors of custom decoders have no path
		case reflect.TypeFor[Data]():
			return "data"
		case reflect.TypeFor[Time]():
			return "a timestamp"
		}
		return "the value"
	}
	entry := ""
	switch names[len(names)-1] {
	case "versions", "dots", "members", "tokens", "vector", "vector_clock":
		if t.Kind() != reflect.Slice && t.Kind() != reflect.Map {
			entry = "an entry of "
		}
	}
	return entry + strings.Join(names, ".")
}

// given returns a text for the wrong value.
func given(bad *json.UnmarshalTypeError) string {
	if number, ok := strings.CutPrefix(bad.Value, "number "); ok {
		return "the number " + excerpt(number)
	}
	switch bad.Value {
	case "array", "bool", "number", "object", "string":
		return "of the type " + bad.Value
	}
	return bad.Value // the text of a Time or Data
}

// allowed returns a text for the JSON that a Go type accepts.
func allowed(t reflect.Type) string {
	switch t {
	case reflect.TypeFor[Data]():
		return "a string in base64 with padding"
	case reflect.TypeFor[Time]():
		return `a string in RFC 3339 format such as "2006-01-02T15:04:05Z"`
	}
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		return "a list"
	case reflect.Struct, reflect.Map:
		return "an object"
	case reflect.Uint32:
		return fmt.Sprintf("an integer between 0 and %d", uint32(math.MaxUint32))
	default:
		return fmt.Sprintf("an integer between 0 and %d", uint64(math.MaxUint64))
	}
}

//go:build long

package compat

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// missing describes the first difference that breaks clients, or returns an empty string. Objects
// may have new fields, and copies of values that have expired lose their data; everything else must be equal.
func missing(older, newer json.RawMessage) string {
	var a, b any
	if err := json.Unmarshal(older, &a); err != nil {
		return err.Error()
	}
	if err := json.Unmarshal(newer, &b); err != nil {
		return fmt.Sprintf("%v in %q", err, newer)
	}
	return missingValue("", a, b, false)
}

// missingValue is missing for two decoded values; where is their path in the response, or empty for all of it.
// hasExpiry says that older is in a list of versions of which one is an expiry, so that it may expire without a time of its own.
func missingValue(where string, older, newer any, hasExpiry bool) string {
	switch older := older.(type) {
	case map[string]any:
		fields, ok := newer.(map[string]any)
		if !ok {
			break
		}
		for name, value := range older {
			if (name == "data" || name == "bytes") && (hasExpiry || older["expires"] != nil) && (fields["is_dropped"] == true || fields["dropped"] == true) {
				continue
			}
			if fault := missingValue(strings.TrimPrefix(where+"."+name, "."), value, fields[name], false); fault != "" {
				return fault
			}
		}
		return ""
	case []any:
		elements, ok := newer.([]any)
		if !ok || len(elements) != len(older) {
			break
		}
		hasExpiry := slices.ContainsFunc(older, isExpiry)
		for i, value := range older {
			if fault := missingValue(fmt.Sprintf("%s[%d]", where, i), value, elements[i], hasExpiry); fault != "" {
				return fault
			}
		}
		return ""
	default:
		if reflect.DeepEqual(older, newer) {
			return ""
		}
	}
	if newer == nil {
		return fmt.Sprintf("%s was %s and is missing", where, text(older))
	}
	return fmt.Sprintf("%s was %s and is %s", where, text(older), text(newer))
}

// isExpiry reports whether a decoded value is a version that says when a key expires.
func isExpiry(value any) bool {
	fields, _ := value.(map[string]any)
	return fields["kind"] == "end" || fields["sets_end"] == true
}

// maxText limits the length of a value that is printed.
const maxText = 200

// text returns a decoded value as JSON.
func text(value any) string {
	b, err := json.Marshal(value)
	switch {
	case err != nil:
		return err.Error()
	case len(b) > maxText:
		return string(b[:maxText]) + "…"
	}
	return string(b)
}

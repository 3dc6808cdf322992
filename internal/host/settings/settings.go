// Package settings has the table of a node's settings. The fields of dynamo.Config, their
// defaults and limits, the flags, environment variables and settings files of the program, and
// docs/settings.md follow from it.
//
// To add a setting, add a row to the table and a field to dynamo.Config, and use the field.
// Then run make docs, which writes the comment of the field and the documentation.
package settings

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
)

// Setting is a row of the table.
type Setting struct {
	// Field is the name in dynamo.Config. In a nested struct it is Struct.Field.
	Field string
	// Flag is the name of the flag, and of the line in a settings file. The environment
	// variable has the same name, as in DYNAMO_REQUEST_TIMEOUT for request-timeout.
	Flag string
	// Default has the type of the field.
	Default any
	// Limits says which values are allowed. nil means that Config.Validate checks the value,
	// or that there is nothing to check.
	Limits *Limits
	// Text describes the setting. %s stands for the limits. The text has the Field of other
	// settings.
	Text string
}

// Description returns the text with the limits.
func (s *Setting) Description() string {
	if s.Limits == nil {
		return s.Text
	}
	return strings.Replace(s.Text, "%s", s.Limits.text, 1)
}

// IsSize reports whether the setting is a number of bytes, or of bytes per second.
func (s *Setting) IsSize() bool { return strings.Contains(s.Flag, "bytes") }

// In returns a pointer to the field of a *dynamo.Config.
func (s *Setting) In(config any) any { return s.value(config).Addr().Interface() }

func (s *Setting) value(config any) reflect.Value {
	v := reflect.ValueOf(config).Elem()
	for name := range strings.SplitSeq(s.Field, ".") {
		v = v.FieldByName(name)
	}
	return v
}

// SetDefaults sets all fields of a *dynamo.Config to their defaults.
func SetDefaults(config any) {
	for _, s := range All() {
		s.value(config).Set(reflect.ValueOf(s.Default))
	}
}

// Check returns an error for each field of a *dynamo.Config that is outside its limits.
func Check(config any) (faults []error) {
	for _, s := range All() {
		v := s.value(config).Interface()
		if s.Limits == nil || s.Limits.allow(v) {
			continue
		}
		if text, ok := v.(string); ok {
			v = strconv.Quote(text)
		}
		faults = append(faults, fmt.Errorf("%s is %v; it must be %s", s.Field, v, s.Limits.text))
	}
	return faults
}

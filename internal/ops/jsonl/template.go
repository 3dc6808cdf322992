package jsonl

import (
	"errors"
	"regexp"
	"strings"
)

// placeholder matches an escaped brace, or the name of a field in braces.
var placeholder = regexp.MustCompile(`\{\{|\}\}|\{([^{}]+)\}`)

// Template is a text such as user/{id}, whose placeholders stand for fields of a record. {{ and }} are braces.
type Template string

// Check returns an error if a brace has no partner.
func (t Template) Check() error {
	if strings.ContainsAny(placeholder.ReplaceAllString(string(t), ""), "{}") {
		return errors.New("braces must enclose the name of a field, as in user/{id}; write {{ or }} for a brace")
	}
	return nil
}

// Fields returns the names in the placeholders.
func (t Template) Fields() (names []string) {
	for _, m := range placeholder.FindAllStringSubmatch(string(t), -1) {
		if m[1] != "" {
			names = append(names, m[1])
		}
	}
	return names
}

// fill replaces each placeholder with the text of its field.
func (t Template) fill(textOf func(name string) string) string {
	return placeholder.ReplaceAllStringFunc(string(t), func(match string) string {
		if match == "{{" || match == "}}" {
			return match[:1]
		}
		return textOf(match[1 : len(match)-1])
	})
}

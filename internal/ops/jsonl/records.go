package jsonl

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var (
	// damaged matches what spreadsheets make of long numbers and of failed formulas.
	damaged = regexp.MustCompile(`^(\d([.,]\d+)?E\+\d\d|#N/A|#NAME\?|#(REF|VALUE|NUM|DIV/0)!)$`)
	// exponent matches long numbers as pandas, R, databases and Java print them. IDs in hexadecimal, such as 1e10, do not match.
	exponent = regexp.MustCompile(`^-?\d(([.,]\d+)?[eE]\+|[.,]\d+[eE])\d{1,3}$`)
	// dayNumber matches a date that a spreadsheet has saved as a number. In Unix seconds, it would have expired long ago.
	dayNumber = regexp.MustCompile(`^(\d{5}|\d{8})(\.\d+)?$`)
)

// Mapping says how a plain record becomes a key. Without Key, the input has lines as an export writes them.
type Mapping struct {
	Format       Format
	Key, Row     Template
	Value        Template // if empty, the value is the record's JSON
	TTL, Expires Template // if the result is empty, the key does not expire
	Map          bool     // store a map with the record's fields

	// The fields below decide how to read a table. Their zero values mean that the table must show it.
	HeaderLine  uint64 // from 1
	Separator   byte
	FirstColumn string // the name of a first column without one, or OmitColumn
}

// OmitColumn stands for the name of a column that is not imported.
const OmitColumn = "-"

// fields returns the fields that the templates use.
func (m *Mapping) fields() []string {
	return slices.Concat(m.Key.Fields(), m.Row.Fields(), m.Value.Fields(), m.expiryFields())
}

func (m *Mapping) expiryFields() []string { return slices.Concat(m.TTL.Fields(), m.Expires.Fields()) }

// expiry fills the template for the TTL or the expiry. An item of DynamoDB that lacks the attribute does not expire.
func (m *Mapping) expiry(t Template, r *record) string {
	if m.Format == DynamoDB && slices.ContainsFunc(t.Fields(), func(name string) bool { return indexOf(r.names, name) < 0 }) {
		return ""
	}
	return strings.TrimSpace(t.fill(r.field))
}

// record has the fields of a JSON object. Its methods keep their first error in tokens.
type record struct {
	*tokens
	names  []string
	firsts []json.Token      // the first token of each field
	texts  map[string]string // of the fields that are not null
}

// line converts a record to a line of an export.
func (m *Mapping) line(object []byte) ([]byte, error) {
	r := &record{tokens: newTokens(object), texts: map[string]string{}}
	r.object("a record", r.next(), func(name string, first json.Token) {
		r.names = append(r.names, name)
		r.firsts = append(r.firsts, first)
		if first != nil {
			r.texts[name] = r.verbatim(name, first)
		}
	})
	fields := map[string]any{"key": m.Key.fill(r.keyPart)}
	if m.Row != "" {
		fields["row"] = m.Row.fill(r.keyPart)
	}
	switch {
	case m.Map:
		fields["fields"] = r.textFields()
	case m.Value != "":
		fields["value"] = m.Value.fill(r.field)
	default:
		fields["value"] = string(object)
	}
	if ttl := m.expiry(m.TTL, r); ttl != "" {
		fields["ttl"] = ttl
	}
	if expires := m.expiry(m.Expires, r); dayNumber.MatchString(expires) {
		r.failf("expires is %s, which looks like a date that was saved as a number; format it as 2030-01-31", quote(expires))
	} else if expires != "" {
		fields["expires"] = expires
	}
	if r.err != nil {
		return nil, r.err
	}
	return []byte(jsonOf(fields)), nil
}

// textFields returns the fields that are not null, in their order.
func (r *record) textFields() textFields {
	fields := textFields{}
	for _, name := range r.names {
		if text, found := r.texts[name]; found {
			fields = append(fields, textField{name, text})
		}
	}
	return fields
}

// field returns the text of a field, which is empty for null.
func (r *record) field(name string) string {
	i := indexOf(r.names, name)
	if i < 0 && slices.Equal(r.names, []string{"Item"}) {
		r.failf(`the field %s is missing; the record has only "Item", so try --format dynamodb`, quote(name))
	}
	if i < 0 {
		r.failf("the field %s is missing; the record has %s", quote(name), quote(strings.Join(r.names, ", ")))
		return ""
	}
	if err := checkUnique(r.names, name); err != nil {
		r.failf("%w", err)
	}
	return r.texts[r.names[i]]
}

// keyPart returns the text of a field for a key or a sort key.
func (r *record) keyPart(name string) string {
	switch text := trim(r.field(name)); {
	case text == "":
		r.failf("the field %s is empty, but the key needs it", quote(name))
	case damaged.MatchString(text):
		r.failf("the field %s is %s, so a spreadsheet has lost its content; format the column as text", quote(name), quote(text))
	case exponent.MatchString(text):
		r.failf("the field %s is %s, a number with an exponent, which may have lost digits; export it as text or as an integer", quote(name), quote(text))
	default:
		return trim(r.text("the field "+quote(name), r.firsts[indexOf(r.names, name)]))
	}
	return ""
}

// indexOf finds a name. If no name is equal, it ignores case and surrounding spaces.
func indexOf(names []string, name string) int {
	if i := slices.Index(names, name); i >= 0 {
		return i
	}
	return slices.IndexFunc(names, func(other string) bool { return isAlike(other, name) })
}

func isAlike(a, b string) bool { return strings.EqualFold(trim(a), trim(b)) }

// checkUnique returns an error if indexOf has to choose between several names.
func checkUnique(names []string, name string) error {
	if slices.Contains(names, name) {
		return nil
	}
	alike := slices.DeleteFunc(slices.Clone(names), func(other string) bool { return !isAlike(other, name) })
	if len(alike) < 2 {
		return nil
	}
	return fmt.Errorf("both %s and %s fit {%s}; spell it like one of them in --key or the other template", quote(alike[0]), quote(alike[1]), name)
}

// trim removes spaces around a text, including invisible ones.
func trim(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune("\ufeff\u200b\x1a", r) })
}

package keys

import (
	"encoding/base64"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// parts has the members of a set or the fields of a map, as JSON. Those that are not UTF-8 are in base64.
type parts struct {
	Members       []string          `json:"members,omitzero"`
	MembersBase64 [][]byte          `json:"members_base64,omitempty"`
	Fields        map[string]string `json:"fields,omitzero"`
	FieldsBase64  map[string][]byte `json:"fields_base64,omitempty"`
}

// members returns all members in order.
func (p *parts) members() []string {
	all := slices.Clone(p.Members)
	for _, member := range p.MembersBase64 {
		all = append(all, string(member))
	}
	slices.Sort(all)
	return all
}

// fields returns the values of all fields.
func (p *parts) fields() map[string]string {
	all := map[string]string{}
	maps.Copy(all, p.Fields)
	for encoded, value := range p.FieldsBase64 {
		name, _ := base64.StdEncoding.DecodeString(encoded) // a node has encoded it
		all[string(name)] = string(value)
	}
	return all
}

// items returns the members, or the fields with a separator before their values, in order and quoted like keys. A
// name with the separator is quoted too.
func (p *parts) items(separator string) (items []string) {
	for _, member := range p.members() {
		items = append(items, keyText(member))
	}
	fields := p.fields()
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		text := keyText(name)
		if strings.Contains(name, separator) {
			text = strconv.Quote(name)
		}
		items = append(items, text+separator+keyText(fields[name]))
	}
	return items
}

// keep removes all members and fields but one, and reports whether that exists.
func (p *parts) keep(name string) bool {
	encoded := base64.StdEncoding.EncodeToString([]byte(name))
	p.Members = slices.DeleteFunc(p.Members, func(member string) bool { return member != name })
	p.MembersBase64 = slices.DeleteFunc(p.MembersBase64, func(member []byte) bool { return string(member) != name })
	maps.DeleteFunc(p.Fields, func(field, _ string) bool { return field != name })
	maps.DeleteFunc(p.FieldsBase64, func(field string, _ []byte) bool { return field != encoded })
	return len(p.Members)+len(p.MembersBase64)+len(p.Fields)+len(p.FieldsBase64) > 0
}

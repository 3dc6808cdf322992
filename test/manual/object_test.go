package manual

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"

	"go.yaml.in/yaml/v3"
)

// object is an object of JSON that keeps the order of its members. Their values are objects, []any or scalars.
type object struct {
	names  []string
	values map[string]any
}

// newObject returns an object with these pairs of a name and a value.
func newObject(pairs ...any) *object {
	o := &object{values: map[string]any{}}
	for pair := range slices.Chunk(pairs, 2) {
		o.set(pair[0].(string), pair[1])
	}
	return o
}

func (o *object) set(name string, value any) {
	if _, ok := o.values[name]; !ok {
		o.names = append(o.names, name)
	}
	o.values[name] = value
}

// take removes a member, and returns its value or nil.
func (o *object) take(name string) any {
	value := o.values[name]
	delete(o.values, name)
	o.names = slices.DeleteFunc(o.names, func(other string) bool { return other == name })
	return value
}

// at returns the object in a member, or nil.
func (o *object) at(name string) *object {
	inner, _ := o.values[name].(*object)
	return inner
}

// merge sets the members of another object. Where both have an object, it merges these.
func (o *object) merge(other *object) {
	for _, name := range other.names {
		if mine, theirs := o.at(name), other.at(name); mine != nil && theirs != nil {
			mine.merge(theirs)
		} else {
			o.set(name, other.values[name])
		}
	}
}

func (o *object) MarshalJSON() ([]byte, error) {
	out := bytes.NewBufferString("{")
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	for i, name := range o.names {
		if i > 0 {
			out.WriteByte(',')
		}
		_ = encoder.Encode(name) // cannot fail for a string
		out.WriteByte(':')
		if err := encoder.Encode(o.values[name]); err != nil {
			return nil, err
		}
	}
	return append(out.Bytes(), '}'), nil
}

// fromYAML returns the value of a node. Each alias becomes a copy.
func fromYAML(t *testing.T, n *yaml.Node) (value any) {
	t.Helper()
	switch n.Kind {
	case yaml.DocumentNode:
		return fromYAML(t, n.Content[0])
	case yaml.AliasNode:
		return fromYAML(t, n.Alias)
	case yaml.SequenceNode:
		list := []any{}
		for _, element := range n.Content {
			list = append(list, fromYAML(t, element))
		}
		return list
	case yaml.MappingNode:
		o := newObject()
		for pair := range slices.Chunk(n.Content, 2) {
			switch name, value := pair[0].Value, fromYAML(t, pair[1]); {
			case name == "<<":
				o.merge(value.(*object))
			case value == nil:
				t.Fatalf("line %d: %q has no value; a text with a comma needs quotes", pair[0].Line, name)
			default:
				o.set(name, value)
			}
		}
		return o
	default:
		if err := n.Decode(&value); err != nil {
			t.Fatal(err)
		}
		return value
	}
}

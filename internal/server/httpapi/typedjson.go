package httpapi

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/osutil/textfile"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// counterJSON is the body of a counter, and of the answer to a change of a number.
type counterJSON struct {
	Value int64 `json:"value"`
	TTL   int64 `json:"ttl_ms,omitempty"` // after an increment with a window: the milliseconds until it ends, at least 1
}

// setMembersJSON is the body of a set. Members that are not UTF-8 are in the second list.
type setMembersJSON struct {
	Members       []string `json:"members"`
	MembersBase64 [][]byte `json:"members_base64,omitempty"`
}

// mapFieldsJSON is the body of a map. Fields whose name or value is not UTF-8 are in the second list, with both in
// base64.
type mapFieldsJSON struct {
	Fields       map[string]string `json:"fields"`
	FieldsBase64 map[string][]byte `json:"fields_base64,omitempty"`
}

// contentOf returns the body for what a read has found, or the code that says why there is none.
func contentOf(r clientop.Result, typ types.Type, now int64) (body any, code contract.Code) {
	found, fields := types.ReadAs(r.Set, now, typ)
	switch {
	case found == types.None:
		return nil, contract.CodeNotFound
	case found != typ:
		return nil, contract.CodeWrongType
	case typ == types.Set:
		return membersOf(fields), contract.CodeOK
	case typ == types.Map:
		return fieldsOf(fields), contract.CodeOK
	}
	n, ok := types.Number(fields[0].Value)
	if !ok {
		return nil, contract.CodeNotNumber
	}
	return counterJSON{Value: n}, contract.CodeOK
}

func membersOf(fields []types.Field) setMembersJSON {
	out := setMembersJSON{Members: []string{}}
	for _, f := range fields {
		if utf8.Valid(f.Name) {
			out.Members = append(out.Members, string(f.Name))
		} else {
			out.MembersBase64 = append(out.MembersBase64, f.Name)
		}
	}
	return out
}

func fieldsOf(fields []types.Field) mapFieldsJSON {
	out := mapFieldsJSON{Fields: make(map[string]string, len(fields)), FieldsBase64: map[string][]byte{}}
	for _, f := range fields {
		if utf8.Valid(f.Name) && utf8.Valid(f.Value) {
			out.Fields[string(f.Name)] = string(f.Value)
		} else {
			out.FieldsBase64[base64.StdEncoding.EncodeToString(f.Name)] = f.Value
		}
	}
	return out
}

// The bodies of changes. Names and values that are not UTF-8 are in base64.
type (
	counterChangeJSON struct {
		Add *int64 `json:"add"`
	}
	setChangeJSON struct {
		Add          []string `json:"add"`
		Remove       []string `json:"remove"`
		AddBase64    [][]byte `json:"add_base64"`
		RemoveBase64 [][]byte `json:"remove_base64"`
	}
	mapChangeJSON struct {
		Put          map[string]string `json:"put"`
		Add          map[string]int64  `json:"add"`
		Remove       []string          `json:"remove"`
		PutBase64    map[string][]byte `json:"put_base64"`
		AddBase64    map[string]int64  `json:"add_base64"`
		RemoveBase64 [][]byte          `json:"remove_base64"`
	}
)

// examples has a body for each type, for errors.
const (
	counterExample = `{"add":1}`
	setExample     = `{"add":["a"],"remove":["b"]}`
	mapExample     = `{"put":{"name":"Ada"},"add":{"visits":1},"remove":["old"]}`
)

// parseUpdate parses the body of a change. A counter without a body gets 1 more.
func parseUpdate(typ types.Type, body []byte) (types.Update, error) {
	c := changes{Type: typ}
	switch {
	case typ == types.Set:
		var in setChangeJSON
		c.err = parseBody(body, &in, setExample)
		c.names(types.Put, in.Add, in.AddBase64)
		c.names(types.Remove, in.Remove, in.RemoveBase64)
	case typ == types.Map:
		var in mapChangeJSON
		c.err = parseBody(body, &in, mapExample)
		c.fields(&in)
	case len(body) == 0:
		c.add(types.Change{Action: types.Add, Number: 1})
	default:
		var in counterChangeJSON
		if c.err = parseBody(body, &in, counterExample); in.Add != nil {
			c.add(types.Change{Action: types.Add, Number: *in.Add})
		}
	}
	if err := c.Check(); c.err == nil && err != nil {
		c.err = rules.Invalidf("%v", err)
	}
	return c.Update, c.err
}

// parseBody parses JSON without unknown fields.
func parseBody(body []byte, to any, example string) error {
	body, err := textfile.ToUTF8(body)   // editors may save a byte order mark
	if err != nil || !utf8.Valid(body) { // the decoder would replace these bytes
		return rules.Invalidf("the body is not UTF-8; send other bytes in base64, as in add_base64")
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	err = d.Decode(to)
	if err == nil {
		if _, more := d.Token(); !errors.Is(more, io.EOF) {
			err = errors.New("something follows the JSON object")
		}
	}
	if err != nil {
		return rules.Invalidf("the body is not valid: %.200v; it must be JSON such as %s", plainJSONError(err), example)
	}
	return nil
}

// plainJSONError returns an error of the decoder without names of Go types.
func plainJSONError(err error) error {
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%s has a %s in a wrong place", cmp.Or(wrong.Field, "it"), wrong.Value)
	}
	return err
}

// changes collects the changes of an update. Each field may have one, because their order in the JSON has no meaning.
type changes struct {
	types.Update
	actions map[string]types.Action
	err     error // the first one
}

func (c *changes) add(one types.Change) {
	if c.actions == nil {
		c.actions = make(map[string]types.Action)
	}
	before, found := c.actions[string(one.Field)]
	switch {
	case !found:
		c.actions[string(one.Field)] = one.Action
		c.Changes = append(c.Changes, one)
	case before != one.Action || c.Type == types.Map && one.Action != types.Remove:
		c.err = cmp.Or(c.err, rules.Invalidf("%q has two changes; send them in two requests", one.Field))
	}
}

func (c *changes) names(a types.Action, names []string, others [][]byte) {
	for _, name := range names {
		c.add(types.Change{Action: a, Field: []byte(name)})
	}
	for _, name := range others {
		c.add(types.Change{Action: a, Field: name})
	}
}

func (c *changes) fields(in *mapChangeJSON) {
	for name, value := range in.Put {
		c.add(types.Change{Action: types.Put, Field: []byte(name), Value: []byte(value)})
	}
	for name, n := range in.Add {
		c.add(types.Change{Action: types.Add, Field: []byte(name), Number: n})
	}
	for name, value := range in.PutBase64 {
		c.add(types.Change{Action: types.Put, Field: c.decode(name), Value: value})
	}
	for name, n := range in.AddBase64 {
		c.add(types.Change{Action: types.Add, Field: c.decode(name), Number: n})
	}
	c.names(types.Remove, in.Remove, in.RemoveBase64)
}

// decode decodes the name of a field.
func (c *changes) decode(name string) []byte {
	field, err := base64.StdEncoding.DecodeString(name)
	if err != nil {
		c.err = cmp.Or(c.err, rules.Invalidf("the field %q is not in base64: %v", name, err))
	}
	return field
}

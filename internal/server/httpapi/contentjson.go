package httpapi

import (
	"strconv"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// valueJSON is one sibling in a list or a batch.
type valueJSON struct {
	Value       *string `json:"value,omitempty"`
	ValueBase64 []byte  `json:"value_base64,omitempty"` // instead of value, if the value is not UTF-8
	Timestamp   string  `json:"timestamp,omitempty"`    // of the write; absent for a guarded key
	Expires     string  `json:"expires,omitempty"`      // absent if the value never expires
}

// data returns the value, whichever field has it.
func (v *valueJSON) data() []byte {
	if v.Value != nil {
		return []byte(*v.Value)
	}
	return v.ValueBase64
}

// entryJSON is a key in a list. The other fields are only in a list with values.
type entryJSON struct {
	keyJSON
	Type    string      `json:"type,omitempty"`    // value, set or map; a counter is a value
	Values  []valueJSON `json:"values,omitempty"`  // the siblings
	Context string      `json:"context,omitempty"` // covers the values of an ordinary key
	Version string      `json:"version,omitempty"` // of a guarded key
	partsJSON
	Expires string `json:"expires,omitempty"` // of the key; of siblings the newest one counts
	Omitted bool   `json:"omitted,omitempty"` // the content has more than 2 MiB, or is a guarded set or map
}

// partsJSON has the members of a set, or the fields of a map.
type partsJSON struct {
	Members       []string          `json:"members,omitempty"`
	MembersBase64 [][]byte          `json:"members_base64,omitempty"`
	Fields        map[string]string `json:"fields,omitempty"`
	FieldsBase64  map[string][]byte `json:"fields_base64,omitempty"`
}

// entryOf returns a key with its content.
func entryOf(key []byte, c *rules.Content) entryJSON {
	e := entryJSON{
		keyJSON: keyOf(key), Type: c.Type.String(), Values: valuesOf(c.Values), Context: tokenOf(c.ContextAt(kvstore.NewKey(key).Position())),
		partsJSON: partsOf(c), Expires: timeText(c.Expires), Omitted: c.Omitted,
	}
	if c.Version != 0 {
		e.Version = strconv.FormatUint(c.Version, 10)
	}
	return e
}

func partsOf(c *rules.Content) (e partsJSON) {
	switch c.Type {
	case types.Set:
		set := membersOf(c.Fields)
		e.Members, e.MembersBase64 = set.Members, set.MembersBase64
	case types.Map:
		m := fieldsOf(c.Fields)
		e.Fields, e.FieldsBase64 = m.Fields, m.FieldsBase64
	case types.Value, types.None:
	}
	return e
}

func valuesOf(shown []rules.Shown) []valueJSON {
	out := make([]valueJSON, len(shown))
	for i := range shown {
		v := &shown[i]
		out[i] = valueJSON{Timestamp: timeText(v.Timestamp), Expires: timeText(v.Expires)}
		if utf8.Valid(v.Data) {
			out[i].Value = new(string(v.Data))
		} else {
			out[i].ValueBase64 = v.Data
		}
	}
	return out
}

// tokenOf returns the context of a key as text, or nothing if it is empty.
func tokenOf(c version.Context) string {
	if c.Clock.IsEmpty() {
		return ""
	}
	return c.Token()
}

// timeText returns a time in Unix nanoseconds as text, or nothing for 0.
func timeText(t int64) string {
	if t == 0 {
		return ""
	}
	return string(appendTime(nil, t))
}

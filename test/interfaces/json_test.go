//go:build long

package interfaces

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// document has the fields of all JSON that the HTTP API and the command line answer with.
type document struct {
	Key           string
	KeyBase64     []byte `json:"key_base64"`
	Name          string
	NameBase64    []byte `json:"name_base64"`
	Row           string
	RowBase64     []byte `json:"row_base64"`
	Type          string
	Value         *int64
	Data          *[]byte
	Siblings      []valueJSON
	Values        []valueJSON
	Members       []string
	MembersBase64 [][]byte `json:"members_base64"`
	Fields        map[string]string
	FieldsBase64  map[string][]byte `json:"fields_base64"`
	Omitted       bool
	Expires       time.Time
	TTL           int64 `json:"ttl_ms"`
	Context       string
	Version       *uint64 `json:",string"`
	Deleted       *int64
	Count         *int64
	RowsDeleted   *int64 `json:"rows_deleted"`
	Collections   []document
	Error         *struct {
		Code, Outcome, Message string
		Version                *uint64 `json:",string"`
		RequestID              string  `json:"request_id"`
	}
	Keys, Results, Rows []document
	Current             bool
	Cursor              string
}

// valueJSON is a sibling. One of its first three fields has the value.
type valueJSON struct {
	Data        []byte
	Value       string
	ValueBase64 []byte `json:"value_base64"`
	Expires     time.Time
}

func (d *document) answer() answer {
	a := answer{
		key: d.Key + string(d.KeyBase64) + d.Row + string(d.RowBase64) + d.Name + string(d.NameBase64), keyType: d.Type, omitted: d.Omitted, expires: d.Expires,
		left: time.Duration(d.TTL) * time.Millisecond, version: d.Version, token: d.Context,
	}
	if n := cmp.Or(d.Value, d.Deleted, d.Count, d.RowsDeleted); n != nil {
		a.addNumber(*n)
	}
	if d.Data != nil {
		a.addValue(*d.Data, d.Expires)
		a.expires = time.Time{}
	}
	for _, v := range slices.Concat(d.Siblings, d.Values) {
		a.addValue(slices.Concat(v.Data, []byte(v.Value), v.ValueBase64), v.Expires)
	}
	for _, member := range d.Members {
		a.addMember(member)
	}
	for _, member := range d.MembersBase64 {
		a.addMember(string(member))
	}
	for name, value := range d.Fields {
		a.addField(name, []byte(value))
	}
	for name, value := range d.FieldsBase64 {
		a.addField(string(must(base64.StdEncoding.DecodeString(name))), value)
	}
	if e := d.Error; e != nil {
		a.code, a.outcome, a.message, a.version, a.requestID = e.Code, e.Outcome, e.Message, e.Version, e.RequestID
	}
	return a
}

// changeJSON returns the body that changes a counter, a set or a map. It uses base64 only where it must.
func changeJSON(q *request) []byte {
	if q.op == "counter add" {
		return must(json.Marshal(map[string]int64{"add": number(q.args[0])}))
	}
	body := map[string]any{}
	for _, c := range q.changes() {
		suffix := ""
		if !utf8.ValidString(c.field) || !utf8.ValidString(c.value) {
			suffix, c.field = "_base64", base64.StdEncoding.EncodeToString([]byte(c.field))
		}
		var value any = c.value
		switch {
		case c.action == "remove" || strings.HasPrefix(q.op, "set "):
			name := strings.Replace(c.action, "put", "add", 1) + suffix
			names, _ := body[name].([]string)
			body[name] = append(names, c.field)
			continue
		case c.action == "add":
			value = number(c.value)
		case suffix != "":
			value = []byte(c.value)
		}
		if body[c.action+suffix] == nil {
			body[c.action+suffix] = map[string]any{}
		}
		body[c.action+suffix].(map[string]any)[c.field] = value
	}
	return must(json.Marshal(body))
}

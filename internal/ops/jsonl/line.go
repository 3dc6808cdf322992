package jsonl

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/osutil/safejson"
)

// line is a key as it is exported. Bytes that are not UTF-8 are in base64, in the same fields as in the HTTP API.
type line struct {
	Key       string           `json:"key,omitempty"`
	KeyBase64 []byte           `json:"key_base64,omitempty"`
	Row       string           `json:"row,omitempty"` // the sort key, if the key is the name of a collection
	RowBase64 []byte           `json:"row_base64,omitempty"`
	Database  kvstore.Database `json:"db,omitzero"`
	content
	Siblings []content `json:"siblings,omitempty"`
	Version  uint64    `json:"version,omitzero,string"` // a string, because jq and JavaScript round large numbers
	// Database0 is in each line, because a line of its own would disturb programs that read keys, and filters would drop it.
	Database0 string `json:"redis_db0,omitempty"`
}

// content is the value of a key of any kind.
type content struct {
	Value          *string          `json:"value,omitempty"`
	ValueBase64    []byte           `json:"value_base64,omitempty"`
	Members        []string         `json:"members,omitempty"`
	MembersBase64  [][]byte         `json:"members_base64,omitempty"`
	Fields         textFields       `json:"fields,omitempty"`
	FieldsBase64   textFields       `json:"fields_base64,omitempty"`
	Scores         map[string]score `json:"scores,omitempty"`
	ScoresBase64   map[string]score `json:"scores_base64,omitempty"`
	Elements       []string         `json:"elements,omitempty"`
	ElementsBase64 [][]byte         `json:"elements_base64,omitempty"`
	Stream         *streamJSON      `json:"stream,omitempty"`
	Expires        time.Time        `json:"expires,omitzero"`
	Timestamp      time.Time        `json:"timestamp,omitzero"`
}

// encode returns the line for a record that has values.
func encode(r *backup.Record, database0 string) ([]byte, error) {
	l := line{Database: r.Database, Siblings: make([]content, len(r.Values))}
	if l.Key, l.KeyBase64 = backup.TextOrBytes(r.Key.Name()); r.Key.IsRow() {
		l.Row, l.RowBase64 = backup.TextOrBytes(r.Key.SortKey())
	} else {
		l.Database0 = database0
	}
	if !r.Database.IsOrdinary() {
		l.Version = r.Digest
	}
	for i := range r.Values {
		if err := l.Siblings[i].fill(r.Database, &r.Values[i]); err != nil {
			return nil, fmt.Errorf("%s is damaged, or a newer release has written it: %w", describe(r.Name()), err)
		}
	}
	if len(l.Siblings) == 1 {
		l.content, l.Siblings = l.Siblings[0], nil
	}
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(&l)
	return safejson.Escape(b.Bytes()), err
}

// fill sets c to a value of a key in a database.
func (c *content) fill(database kvstore.Database, v *backup.Value) error {
	c.Expires, c.Timestamp = timeOf(v.Expires), timeOf(v.Timestamp)
	if !database.IsOrdinary() {
		return c.fillGuarded(v.Guarded())
	}
	if v.Type != types.Set && v.Type != types.Map {
		c.fillValue(v.Data)
		return nil
	}
	fields, err := v.Fields()
	c.fillFields(v.Type, fields, false)
	return err
}

// fillGuarded sets c to the value of a guarded key.
func (c *content) fillGuarded(v clientop.GuardedValue) error {
	switch v.Kind() {
	case kinds.String:
		c.fillValue(v.Data)
	case kinds.Set, kinds.Hash:
		fields, err := kinds.DecodeFields(v.Data)
		c.fillFields(v.Type, fields, kinds.HasInsertionOrder(v.Type, v.Data))
		return err
	case kinds.SortedSet:
		return c.fillScores(v.Data)
	case kinds.List:
		return c.fillElements(v.Data)
	case kinds.Stream:
		return c.fillStream(v.Data)
	case kinds.None:
	}
	return nil
}

func (c *content) fillValue(data []byte) {
	if utf8.Valid(data) {
		c.Value = new(string(data))
	} else {
		c.ValueBase64 = data
	}
}

// timeOf returns the time of Unix nanoseconds, and the zero time for 0.
func timeOf(nanos int64) time.Time {
	if nanos == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanos).UTC()
}

// describe names a key in a message.
func describe(n backup.Name) string {
	if n.Key.IsRow() {
		return fmt.Sprintf("the row %s of %s", quote(string(n.Key.SortKey())), quote(string(n.Key.Name())))
	}
	if n.IsGuarded() {
		return fmt.Sprintf("the key %s in database %d", quote(n.Key.String()), n.Database.Number())
	}
	return "the key " + quote(n.Key.String())
}

// maxQuoted limits the characters of a file that a message repeats.
const maxQuoted = 60

// quote returns the start of a text, in quotes and without control characters.
func quote(text string) string {
	if utf8.RuneCountInString(text) > maxQuoted {
		return fmt.Sprintf("%.*q...", maxQuoted, text)
	}
	return fmt.Sprintf("%q", text)
}

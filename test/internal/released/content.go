package released

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

// The types of keys.
const (
	Value   = "" // with all its siblings
	Counter = "counter"
	Set     = "set"
	Map     = "map"

	SortedSet = "sorted set" // only guarded keys; each member is a field, whose value is the score
	List      = "list"       // only guarded keys; each element is a field, whose name is its index
	Stream    = "stream"     // only guarded keys; one field has all that XINFO STREAM shows
)

// Content is what clients read of a key. A key that was deleted or has expired has no values and no
// fields.
type Content struct {
	Type    string   `json:"type,omitempty"`
	Values  [][]byte `json:"values"`            // the siblings, the number of a counter or the members of a set, sorted
	Times   []string `json:"times,omitempty"`   // when the siblings were written; the first release is recorded without
	Fields  []Field  `json:"fields,omitempty"`  // of a map, sorted by name
	Context string   `json:"context,omitempty"` // of the read
	Expires string   `json:"expires,omitempty"` // when the key expires, in RFC 3339 format
}

// Field is a field of a map.
type Field struct {
	Name  []byte `json:"name"`
	Value []byte `json:"value"`
}

// AddSibling adds a value that was written at a time, in RFC 3339 format.
func (c *Content) AddSibling(data []byte, written string) {
	i, _ := slices.BinarySearchFunc(c.Values, data, bytes.Compare)
	c.Values, c.Times = slices.Insert(c.Values, i, data), slices.Insert(c.Times, i, written)
}

// Sort sorts members and fields.
func (c *Content) Sort() {
	if c.Type != Value {
		slices.SortFunc(c.Values, bytes.Compare)
	}
	slices.SortFunc(c.Fields, func(a, b Field) int { return bytes.Compare(a.Name, b.Name) })
}

// items returns the content as text: what each sibling, field and number is. Members are only there.
func (c *Content) items(withTimes bool) map[string]string {
	items := make(map[string]string)
	for i, v := range c.Values {
		switch {
		case c.Type == Counter:
			items["the number"] = string(v)
		case c.Type == Set:
			items["member "+quote(v)] = ""
		case withTimes:
			items["the value "+quote(v)] = "written at " + c.Times[i]
		default:
			items["the value "+quote(v)] = ""
		}
	}
	for _, f := range c.Fields {
		items["field "+quote(f.Name)] = quote(f.Value)
	}
	return items
}

// maxChanges limits the changes of a key that are listed.
const maxChanges = 3

// Changed says what is different now, such as: field "a" was "1" and is missing. It returns an empty string if nothing is.
// It does not compare the contexts.
func (c *Content) Changed(now *Content) string {
	var all []string
	add := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	withTimes := len(c.Times) > 0
	before, after := c.items(withTimes), now.items(withTimes)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		was := before[name]
		is, found := after[name]
		switch {
		case !found && was == "":
			add("%s is missing", name)
		case !found:
			add("%s was %s and is missing", name, was)
		case was != is:
			add("%s was %s and is %s", name, was, is)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if _, found := before[name]; !found {
			add("%s was missing and is there", name)
		}
	}
	if c.Expires != now.Expires {
		add("its end was %s and is %s", cmp.Or(c.Expires, "never"), cmp.Or(now.Expires, "never"))
	}
	if more := len(all) - maxChanges; more > 0 {
		all = append(all[:maxChanges], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(all, "; ")
}

// maxQuoted is the length of the longest text that is printed as a whole.
const maxQuoted = 64

// quote returns a text for people. Different texts stay different.
func quote(text []byte) string {
	if len(text) <= maxQuoted {
		return strconv.Quote(string(text))
	}
	return fmt.Sprintf("%q… (%d bytes, CRC-32 %08x)", text[:maxQuoted/2], len(text), crc32.ChecksumIEEE(text))
}

// Read reads a key through the API for clients.
func Read(ctx context.Context, addr, typ string, key Name) (c Content, err error) {
	a, err := testclient.At(addr).Do(ctx, http.MethodGet, key.Path(typ, "timeout=1m"), nil, nil)
	if err != nil {
		return c, err
	}
	c = Content{Type: typ, Values: [][]byte{}, Context: a.Header.Get("Dynamo-Context"), Expires: a.Header.Get("Dynamo-Expires")}
	switch {
	case a.Status == http.StatusNotFound:
	case typ != Value && a.Status == http.StatusOK:
		err = c.parse(a.Body)
	case a.Status == http.StatusOK:
		c.AddSibling(a.Body, a.Header.Get("Dynamo-Timestamp"))
	case a.Status == http.StatusMultipleChoices:
		var all struct {
			Siblings []struct {
				Data      []byte
				Timestamp string
			}
		}
		err = json.Unmarshal(a.Body, &all)
		for _, s := range all.Siblings {
			c.AddSibling(s.Data, s.Timestamp)
		}
	default:
		err = fmt.Errorf("reading %s: status %d: %s", key.Path(typ, ""), a.Status, a.Body)
	}
	c.Sort()
	return c, err
}

// parse adds what a response says about a counter, a set or a map.
func (c *Content) parse(body []byte) error {
	var all struct {
		Value         *int64
		Members       []string
		MembersBase64 [][]byte `json:"members_base64"`
		Fields        map[string]string
		FieldsBase64  map[string][]byte `json:"fields_base64"`
	}
	if err := json.Unmarshal(body, &all); err != nil {
		return err
	}
	if all.Value != nil {
		c.Values = append(c.Values, strconv.AppendInt(nil, *all.Value, 10))
	}
	for _, m := range all.Members {
		c.Values = append(c.Values, []byte(m))
	}
	c.Values = append(c.Values, all.MembersBase64...)
	for name, value := range all.Fields {
		c.Fields = append(c.Fields, Field{[]byte(name), []byte(value)})
	}
	for coded, value := range all.FieldsBase64 {
		name, err := base64.StdEncoding.DecodeString(coded)
		if err != nil {
			return err
		}
		c.Fields = append(c.Fields, Field{name, value})
	}
	return nil
}

// Put writes a value and returns the new context. An empty token means no context.
func Put(ctx context.Context, addr string, key Name, value []byte, token string) (string, error) {
	a, err := send(ctx, addr, http.StatusNoContent, http.MethodPut, key.Path(Value, ""), value, token)
	return a.Header.Get("Dynamo-Context"), err
}

// Change changes a counter, a set or a map. The body says how. The query may be empty.
func Change(ctx context.Context, addr, typ string, key Name, query, body string) error {
	_, err := send(ctx, addr, http.StatusOK, http.MethodPost, key.Path(typ, query), []byte(body), "")
	return err
}

// Delete deletes a key of any type. An empty token means no context.
func Delete(ctx context.Context, addr, typ string, key Name, token string) error {
	_, err := send(ctx, addr, http.StatusNoContent, http.MethodDelete, key.Path(typ, ""), nil, token)
	return err
}

// Expire makes a key of any type expire. The query says when, with the parameter ttl or expires.
func Expire(ctx context.Context, addr string, key Name, query string) error {
	_, err := send(ctx, addr, http.StatusNoContent, http.MethodPut, key.pathIn("ttl", query), nil, "")
	return err
}

// send sends a write, whose answer must have a status. On a busy machine, owners may not answer in time. Then it sends
// the write again with the same idempotency key, so that it is stored once.
func send(ctx context.Context, addr string, status int, method, path string, body []byte, token string) (a nodehttp.Answer, err error) {
	const attempts = 3
	header := map[string]string{"Idempotency-Key": rand.Text()}
	if token != "" {
		header["Dynamo-Context"] = token
	}
	for range attempts {
		a, err = testclient.At(addr).Want(ctx, status, method, path, body, header)
		lacksQuorum := a.Status == http.StatusServiceUnavailable && a.Failure().Code == contract.CodeQuorum.String()
		if a.Status != http.StatusGatewayTimeout && !lacksQuorum {
			break
		}
	}
	return a, err
}

package httpapi

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// contentPrefix is the path before a key of any type that the console shows or edits.
const contentPrefix = "/v1/content/"

// contentCounter is the only value of keyContentJSON.Type that is not the name of a kinds.Kind.
const contentCounter = "counter"

// keyContentJSON is the type, the content and the expiry of a key, all from one read.
type keyContentJSON struct {
	Type    string            `json:"type"`              // none, value, counter, set, map, sorted set, list or stream; a Redis hash is a map
	Values  []valueJSON       `json:"values,omitempty"`  // the siblings of a value, or the number of a counter
	Entries []keyEntryJSON    `json:"entries,omitempty"` // of the other types, ordered by name or by rank
	Groups  []streamGroupJSON `json:"groups,omitempty"`  // of a stream
	Context string            `json:"context,omitempty"` // covers the content of an ordinary key
	Version string            `json:"version,omitempty"` // of a guarded key that exists
	Expires string            `json:"expires,omitempty"` // absent if the key never expires; of siblings the newest one counts
}

// keyEntryJSON is a member of a set or sorted set, a field of a map, an element of a list with its index, or an entry of a stream with its ID.
type keyEntryJSON struct {
	Name  []byte `json:"name_base64,omitempty"`  // absent if it is empty
	Value []byte `json:"value_base64,omitempty"` // a value or element, a score as text, or a line for each field of an entry; absent if it is empty
}

// getContent answers with the content of a key of any type. A missing key is not an error.
func (s *Server) getContent(w http.ResponseWriter, r *http.Request) {
	c, err := s.parseContentRead(r)
	if err != nil {
		s.fail(w, r, refusal(c.Op, err))
		return
	}
	result := s.do(w, r, c)
	if result.Code != contract.CodeOK && result.Code != contract.CodeNotFound {
		s.fail(w, r, failed(c.Op, result))
		return
	}
	size := int64(result.Size())
	release, ok := s.bodies.reserve(size)
	if !ok {
		s.fail(w, r, failed(c.Op, clientop.Result{Code: contract.CodeOverloaded}))
		return
	}
	defer release()
	body, err := contentIn(c.Op, &result, time.Now().UnixNano())
	if err != nil { // a newer release has stored a type that this one does not know
		s.fail(w, r, failed(c.Op, clientop.Result{Code: contract.CodeWrongType}))
		return
	}
	body.Context = tokenOf(rules.ContextOf(&c.Request, &result))
	s.writeJSON(answerByProgress(w, size), http.StatusOK, body)
}

// parseContentRead returns the read of the key, row or guarded key that a request names.
func (s *Server) parseContentRead(r *http.Request) (c *keyRequest, err error) {
	c = &keyRequest{Op: clientop.OpGet}
	if c.Key, err = s.parseKeyOrRow(r); err != nil {
		return c, err
	}
	err = eachParam(r.URL.RawQuery, []string{"row", "db", "timeout"}, "", func(name, value string) (err error) {
		switch {
		case name == "timeout":
			c.timeout, err = parseTimeout(value)
		case name == "db" && c.Key.IsRow():
			err = rules.Invalidf("the query has row and db; rows are not in a database")
		case name == "db":
			// An operator's look at a key must not keep a cache from evicting it.
			c.Op, c.Guarded = clientop.OpGuardedGet, &clientop.Guarded{Peeks: true}
			c.Guarded.Database, err = parseDatabase(name, value)
		}
		return err
	})
	c.Options.Typed = c.Op == clientop.OpGet
	return c, cmp.Or(err, s.Limits.Check(&c.Request))
}

// contentIn returns the content that a read has found, without a context.
func contentIn(op clientop.Op, r *clientop.Result, now int64) (keyContentJSON, error) {
	switch {
	case r.Code == contract.CodeNotFound:
		return keyContentJSON{Type: kinds.None.String()}, nil
	case op.IsGuarded():
		return guardedContentOf(r.Guarded)
	}
	return ordinaryContentOf(r.Set, now), nil
}

func ordinaryContentOf(set version.Siblings, now int64) keyContentJSON {
	typ, fields := types.Read(set, now)
	if typ == types.None {
		return keyContentJSON{Type: kinds.None.String()}
	}
	out := keyContentJSON{Type: kinds.OfOrdinary(typ).String(), Expires: timeText(types.ExpiryOf(set, now))}
	if typ != types.Value {
		out.Entries = entriesOf(fields)
		return out
	}
	values, _ := types.AsValues(set, now)
	out.Values = valuesOf(rules.Show(nil, values))
	_, isNumber := types.Number(fields[0].Value)
	wasCounted := slices.ContainsFunc(set.Versions, func(v version.Version) bool { return v.Kind == version.Count })
	if isNumber && wasCounted && len(out.Values) == 1 {
		out.Type = contentCounter
	}
	return out
}

func guardedContentOf(v *clientop.GuardedValue) (keyContentJSON, error) {
	out := keyContentJSON{Type: v.Kind().String(), Version: strconv.FormatUint(v.Version, 10), Expires: timeText(v.Expires)}
	switch v.Kind() {
	case kinds.String:
		out.Values = valuesOf([]rules.Shown{{Data: v.Data, Expires: v.Expires}})
	case kinds.Set, kinds.Hash:
		fields, err := kinds.DecodeFields(v.Data)
		out.Entries = entriesOf(fields)
		return out, err
	case kinds.SortedSet:
		members, err := kinds.DecodeMembers(v.Data)
		for _, m := range members {
			out.Entries = append(out.Entries, keyEntryJSON{Name: m.Name, Value: exec.Double(m.Score).Data})
		}
		return out, err
	case kinds.List:
		err := out.fillList(v.Data)
		return out, err
	case kinds.Stream:
		err := out.fillStream(v.Data)
		return out, err
	case kinds.None:
	}
	return out, nil
}

func entriesOf(fields []types.Field) []keyEntryJSON {
	entries := make([]keyEntryJSON, len(fields))
	for i, f := range fields {
		entries[i] = keyEntryJSON{Name: f.Name, Value: f.Value}
	}
	return entries
}

package httpapi

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// oneGuardedKey is a backend that stores one guarded value.
type oneGuardedKey struct {
	fake
	value clientop.GuardedValue
}

func (k *oneGuardedKey) Do(_ context.Context, q *clientop.Request, _ time.Duration) clientop.Result {
	before, code := k.value, contract.CodeOK
	switch {
	case q.Op == clientop.OpGuardedWrite && q.Guarded.Write.If == clientop.IfVersion && q.Guarded.Write.Holds(&before):
		k.value = q.Guarded.Write.Value
		k.value.Version = before.Version + 1
	case q.Op == clientop.OpGuardedWrite:
		code = contract.CodeConditionFailed
	case !before.Exists():
		code = contract.CodeNotFound
	}
	return clientop.Result{Code: code, Guarded: new(k.value)}
}

// callConsole sends one request to a server with a console.
func callConsole(t *testing.T, b rules.Backend, method, target, body, ifMatch string) *httptest.ResponseRecorder {
	t.Helper()
	s := withConsole(newServer(b), 0)
	r, w := httptest.NewRequestWithContext(t.Context(), method, target, strings.NewReader(body)), httptest.NewRecorder()
	if ifMatch != "" {
		r.Header.Set(headerIfMatch, ifMatch)
	}
	s.ServeHTTP(w, r)
	return w
}

// guardedOfEachType returns values with the version 7 that expire. The collections have the entry "a".
func guardedOfEachType() map[string]clientop.GuardedValue {
	of := func(typ types.Type, data []byte) clientop.GuardedValue {
		return clientop.GuardedValue{Type: typ, Data: data, Version: 7, Expires: time.Date(2100, 1, 31, 0, 0, 0, 1, time.UTC).UnixNano()}
	}
	stream, id, group := kinds.NewStream(), kinds.StreamID{Time: 5}, []byte("g")
	stream.PutEntries(kinds.StreamEntry{ID: id, Fields: [][]byte{[]byte("a"), []byte("1"), []byte("b"), []byte("2")}})
	stream.PutGroup(kinds.Group{Name: group, LastID: id})
	stream.PutConsumers(group, kinds.Consumer{Name: []byte("w")})
	stream.PutPending(group, kinds.Pending{ID: id, Consumer: []byte("w"), Delivered: 1500, Deliveries: 2})
	return map[string]clientop.GuardedValue{
		"list":       of(types.Map, kinds.EncodeList([][]byte{[]byte("a")})),
		"stream":     of(types.Map, stream.Encode()),
		"value":      of(types.Value, []byte("\xff")),
		"set":        of(types.Set, kinds.EncodeFields([]types.Field{{Name: []byte("a")}})),
		"map":        of(types.Map, kinds.EncodeFields([]types.Field{{Name: []byte("a"), Value: []byte("1")}})),
		"sorted set": of(types.Map, kinds.EncodeMembers([]kinds.Member{{Name: []byte("a"), Score: 1}})),
	}
}

func TestContentOfEachKind(t *testing.T) {
	for kind := kinds.None + 1; kind <= kinds.MaxKind; kind++ {
		key := &oneGuardedKey{value: guardedOfEachType()[kind.String()]}
		got := callConsole(t, key, http.MethodGet, contentPrefix+"k?db=0", "", "").Body.String()
		hasContent := strings.Contains(got, `"values":[{`) || strings.Contains(got, `"entries":[{`)
		if key.value.Kind() != kind || !hasContent || !strings.HasPrefix(got, `{"type":"`+kind.String()+`"`) {
			t.Errorf("the %s of guardedOfEachType is shown as %s", kind, got)
		}
	}
}

func TestContentOfQueues(t *testing.T) {
	for typ, want := range map[string]string{
		"list": `"entries":[{"name_base64":"MA==","value_base64":"YQ=="}],"version"`,
		"stream": `"entries":[{"name_base64":"NS0w","value_base64":"YTogMQpiOiAy"}],"groups":[{"name_base64":"Zw==","last_id":"5-0","consumers":1,` +
			`"pending":1,"oldest":[{"id":"5-0","consumer_base64":"dw==","delivered":"1970-01-01T00:00:01.5Z","deliveries":2}]}]`,
	} {
		key := &oneGuardedKey{value: guardedOfEachType()[typ]}
		if got := callConsole(t, key, http.MethodGet, contentPrefix+"k?db=0", "", "").Body.String(); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
		wantStatus(t, callConsole(t, key, http.MethodPost, contentPrefix+"k?db=0", `{"name_base64":"MA==","remove":true}`, "7"), http.StatusConflict)
	}
}

func TestContentOfOrdinaryKeys(t *testing.T) {
	for _, c := range []struct{ path, change, want string }{
		{countersPrefix, `{"add":2}`, `{"type":"counter","values":[{"value":"2",`},
		{setsPrefix, `{"add":["a",""]}`, `{"type":"set","entries":[{},{"name_base64":"YQ=="}],"context":"`},
		{mapsPrefix, `{"put":{"a":"1"}}`, `{"type":"map","entries":[{"name_base64":"YQ==","value_base64":"MQ=="}],"context":"`},
	} {
		key := new(keeper)
		if got := callConsole(t, key, http.MethodGet, contentPrefix+"k", "", "").Body.String(); got != `{"type":"none"}`+"\n" {
			t.Errorf("a missing key has %s", got)
		}
		wantStatus(t, callConsole(t, key, http.MethodPost, c.path+"k", c.change, ""), http.StatusOK)
		if got := callConsole(t, key, http.MethodGet, contentPrefix+"k", "", "").Body.String(); !strings.HasPrefix(got, c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

func TestChangeGuardedEntries(t *testing.T) {
	const path, end = contentPrefix + "k?db=0", `"version":"8","expires":"2100-01-31T00:00:00.000000001Z"}`
	const a, putB = `{"name_base64":"YQ==","value_base64":"MQ=="}`, `{"name_base64":"Yg==","value_base64":"LWluZg=="}` // -inf
	for typ, want := range map[string]string{
		"set":        `{"type":"set","entries":[{"name_base64":"YQ=="},{"name_base64":"Yg=="}],` + end,
		"map":        `{"type":"map","entries":[` + a + `,` + putB + `],` + end,
		"sorted set": `{"type":"sorted set","entries":[` + putB + `,` + a + `],` + end,
	} {
		key := &oneGuardedKey{value: guardedOfEachType()[typ]}
		wantStatus(t, callConsole(t, key, http.MethodPost, path, putB, "7"), http.StatusNoContent)
		if got := callConsole(t, key, http.MethodGet, path, "", "").Body.String(); got != want+"\n" {
			t.Errorf("got %s, want %s", got, want)
		}
		wantStatus(t, callConsole(t, key, http.MethodPost, path, `{"name_base64":"YQ==","remove":true}`, "8"), http.StatusNoContent)
		wantStatus(t, callConsole(t, key, http.MethodPost, path, `{"name_base64":"Yg==","remove":true}`, "9"), http.StatusNoContent)
		if got := callConsole(t, key, http.MethodGet, path, "", "").Body.String(); got != `{"type":"none"}`+"\n" {
			t.Errorf("without entries, the %s has %s", typ, got)
		}
	}
}

func TestRefusedEntryChanges(t *testing.T) {
	const put = `{"name_base64":"Yg==","value_base64":"eA=="}`
	for want, c := range map[string]struct{ typ, query, body, ifMatch string }{
		`"version":"7"`:            {"map", "db=2", put, "6"},
		`"version":"0"`:            {"none", "db=2", put, "7"},
		"its version in If-Match":  {"map", "db=2", put, ""},
		"the db of a guarded key":  {"map", "", put, "7"},
		"rows are not in a":        {"map", "db=2&row=r", put, "7"},
		"the body is not valid":    {"map", "db=2", `{"name":"b"}`, "7"},
		"has no members or fields": {"value", "db=2", put, "7"},
		"needs one condition":      {"map", "db=2", `{"if":{"type":"map"}}`, "7"},
		"must be entry, value or":  {"map", "db=2", `{"part":"all"}`, "7"},
		"ttl is only allowed":      {"map", "db=2", `{"ttl":"5s"}`, "7"},
		"and remove are only":      {"value", "db=2", `{"part":"value","remove":true}`, "7"},
		"needs a ttl":              {"map", "db=2", `{"part":"expiry"}`, "7"},
		"duration with a unit":     {"map", "db=2", `{"part":"expiry","ttl":"soon"}`, "7"},
		"not a valid float":        {"sorted set", "db=2", put, "7"},
	} {
		before := guardedOfEachType()[c.typ]
		key := &oneGuardedKey{value: before}
		got := callConsole(t, key, http.MethodPost, contentPrefix+"k?"+c.query, c.body, c.ifMatch).Body.String()
		if !strings.Contains(got, want) || !strings.Contains(got, "not_written") {
			t.Errorf("got %s, want %s", got, want)
		}
		if diff := cmp.Diff(before, key.value); diff != "" {
			t.Errorf("%s: the key has changed:\n%s", want, diff)
		}
	}
}

// The condition in the body covers the part that is changed, and nothing else.
func TestConditionOfAChange(t *testing.T) {
	const a, expires = `"name_base64":"YQ==",`, `"expires":"2100-01-31T00:00:00.000000001Z"`
	for _, c := range []struct {
		typ, body string
		want      int
	}{
		{"map", a + `"if":{"type":"map","value_base64":"MQ=="}`, http.StatusNoContent},
		{"map", a + `"if":{"type":"map","value_base64":"Mg=="}`, http.StatusPreconditionFailed},
		{"map", a + `"if":{"type":"map","missing":true}`, http.StatusPreconditionFailed},
		{"map", `"if":{"type":"map","missing":true}`, http.StatusNoContent},
		{"map", `"if":{"type":"map"}`, http.StatusPreconditionFailed},
		{"set", a + `"remove":true,"if":{"type":"map"}`, http.StatusPreconditionFailed},
		{"none", a + `"if":{"type":"map","missing":true}`, http.StatusNotFound},
		{"set", `"part":"expiry","ttl":"5s","if":{"type":"set",` + expires + `}`, http.StatusNoContent},
		{"set", `"part":"expiry","ttl":"5s","if":{"type":"set"}`, http.StatusPreconditionFailed},
		{"value", `"part":"value","if":{"type":"value","value_base64":"/w=="}`, http.StatusNoContent},
		{"value", `"part":"value","if":{"type":"value"}`, http.StatusPreconditionFailed},
		{"value", `"part":"value","ttl":"never","if":{"type":"value","value_base64":"/w=="}`, http.StatusPreconditionFailed},
	} {
		key := &oneGuardedKey{value: guardedOfEachType()[c.typ]}
		before := key.value.Version
		got := callConsole(t, key, http.MethodPost, contentPrefix+"k?db=0", "{"+c.body+"}", "")
		if written := key.value.Version != before; got.Code != c.want || written != (c.want == http.StatusNoContent) {
			t.Errorf("%s, %s: status %d, written %v, want status %d: %s", c.typ, c.body, got.Code, written, c.want, got.Body)
		}
	}
}

// busyMap is a backend with an ordinary map, of which another client changes a field before the first write.
type busyMap struct {
	keeper
	other  *types.Change // nil once it is applied
	writes int
}

func (m *busyMap) Do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	if !q.Update.IsTransaction() {
		return m.keeper.Do(ctx, q, timeout)
	}
	m.writes++
	if m.other != nil {
		update := &types.Update{Type: types.Map, Changes: []types.Change{*m.other}}
		m.keeper.Do(ctx, &clientop.Request{Op: clientop.OpUpdate, Update: update}, timeout)
		m.other = nil
	}
	if !bytes.Equal(q.Update.Transaction.Expected, types.SnapshotOf(m.set, 1).Digest()) {
		return clientop.NotExecuted(contract.CodeConditionFailed)
	}
	return m.keeper.Do(ctx, &clientop.Request{Op: clientop.OpUpdate, Update: q.Update.Transaction.Steps[0].Update}, timeout)
}

// Another client writes between the node's read and its write. That is a conflict only if it changes the same field.
func TestChangeOfABusyMap(t *testing.T) {
	const change = `{"name_base64":"YQ==","value_base64":"Mg==","if":{"type":"map","value_base64":"MQ=="}}`
	for field, want := range map[string]struct {
		status, writes int
		fields         string
	}{
		"a": {http.StatusPreconditionFailed, 1, `{"a":"other"}`},
		"b": {http.StatusNoContent, 2, `{"a":"2","b":"other"}`},
	} {
		key := &busyMap{other: &types.Change{Action: types.Put, Field: []byte(field), Value: []byte("other")}}
		wantStatus(t, callConsole(t, key, http.MethodPost, mapsPrefix+"k", `{"put":{"a":"1"}}`, ""), http.StatusOK)
		wantStatus(t, callConsole(t, key, http.MethodPost, contentPrefix+"k", change, ""), want.status)
		got := callConsole(t, key, http.MethodGet, mapsPrefix+"k", "", "").Body.String()
		if !strings.Contains(got, want.fields) || key.writes != want.writes {
			t.Errorf("after a change of %s and %d writes, the map is %s; want %+v", field, key.writes, got, want)
		}
	}
}

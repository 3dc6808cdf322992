//go:build long

package interfaces

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// httpDriver is the driver of the HTTP API.
type httpDriver struct {
	client *http.Client
	addr   string
}

// httpRoutes has the method and the path of each operation. The key follows a final slash.
var httpRoutes = map[string]string{
	"get": "GET /v1/kv/", "put": "PUT /v1/kv/", "delete": "DELETE /v1/kv/",
	"counter get": "GET /v1/counters/", "counter add": "POST /v1/counters/",
	"set get": "GET /v1/sets/", "set add": "POST /v1/sets/", "set remove": "POST /v1/sets/", "set change": "POST /v1/sets/",
	"map get": "GET /v1/maps/", "map put": "POST /v1/maps/", "map add": "POST /v1/maps/", "map remove": "POST /v1/maps/", "map change": "POST /v1/maps/",
	"ttl get": "GET /v1/ttl/", "ttl set": "PUT /v1/ttl/", "ttl until": "PUT /v1/ttl/", "ttl remove": "DELETE /v1/ttl/",
	"keys": "GET /v1/keys", "entries": "GET /v1/keys", "rows": "GET /v1/rows/", "watch": "GET /v1/watch/", "wait": "GET /v1/kv/",
	"collections": "GET /v1/collections", "count-rows": "GET /v1/collections/", "delete-rows": "DELETE /v1/collections/",
	"many get": "POST /v1/batch", "many put": "POST /v1/batch", "many delete": "POST /v1/batch",
}

// httpCall is a request in the terms of HTTP.
type httpCall struct {
	method, path string
	query        url.Values
	header       http.Header
	body         []byte
	tag          string // of the latest answer
}

func (d httpDriver) do(ctx context.Context, q *request) ([]answer, error) {
	c := &httpCall{query: url.Values{}, header: http.Header{}}
	if c.method, c.path, _ = strings.Cut(httpRoutes[q.op], " "); c.path == "" || q.session {
		return nil, noWay(q.op)
	}
	if q.guarded {
		c.path = strings.NewReplacer("/kv/", "/guarded/", "/counters/", "/guarded/", "/keys", "/guarded").Replace(c.path)
	}
	if q.has("row") {
		c.path = strings.Replace(c.path, "/kv/", "/rows/", 1)
	}
	if strings.HasSuffix(c.path, "/") {
		c.path += url.PathEscape(q.key)
	}
	options := maps.Clone(q.options)
	switch kind, _, _ := strings.Cut(q.op, " "); {
	case kind == "many":
		c.body = batchJSON(q, options)
	case kind == "put":
		c.body = []byte(q.args[0])
	case kind == "ttl":
		if len(q.args) > 0 {
			c.query.Set(map[string]string{"ttl set": "ttl", "ttl until": "expires"}[q.op], q.args[0])
		}
		if q.guarded {
			options["db"] = cmp.Or(options["db"], "1")
		}
	case c.method == http.MethodPost:
		c.body = changeJSON(q)
	}
	for name, value := range options {
		if err := c.addOption(name, value); err != nil {
			return nil, err
		}
	}
	switch q.op {
	case "keys", "entries", "collections":
		return d.list(ctx, q, c)
	case "rows", "watch":
		return d.rows(ctx, c)
	case "wait":
		return d.wait(ctx, q, c)
	}
	doc, a, err := d.send(ctx, c)
	if err != nil || len(doc.Results) == 0 {
		return []answer{a}, err
	}
	var all []answer
	for i, part := range q.parts() {
		doc.Results[i].Key = part.key
		all = append(all, doc.Results[i].answer())
	}
	return all, nil
}

func (c *httpCall) addOption(name, value string) error {
	headers := map[string]string{"context": "Dynamo-Context", "seen": "Dynamo-Seen", "idempotency-key": "Idempotency-Key", "request-id": "Dynamo-Request-Id"}
	switch name {
	case "r", "w", "quorum", "repair", "overwrite", "latest", "ttl", "expires", "window", "timeout", "db", "limit", "cursor", "row", "from", "to", "prefix", "reverse", "progress":
		c.query.Set(name, value)
	case "most":
		c.query.Set("limit", value)
	case "context", "seen", "idempotency-key", "request-id":
		c.header.Set(headers[name], value)
	case "if-missing":
		c.header.Add("If-None-Match", "*")
	case "if-exists":
		c.header.Add("If-Match", "*")
	case "if-version":
		c.header.Add("If-Match", strconv.Quote(value))
	case "report": // each answer has it
	default:
		return noWay(name)
	}
	return nil
}

// batchJSON returns the body of a batch, and removes the options that it has.
func batchJSON(q *request, options map[string]string) []byte {
	var requests []map[string]any
	for _, part := range q.parts() {
		one := map[string]any{"op": part.op}
		for i, text := range append([]string{part.key}, part.args...) {
			if name := []string{"key", "value"}[i]; utf8.ValidString(text) {
				one[name] = text
			} else {
				one[name+"_base64"] = []byte(text)
			}
		}
		for name, value := range q.options {
			switch name {
			case "overwrite", "latest":
				one[name] = true
			case "context", "seen", "ttl", "expires", "idempotency-key":
				one[strings.ReplaceAll(name, "-", "_")] = value
			default:
				continue
			}
			delete(options, name)
		}
		requests = append(requests, one)
	}
	return must(json.Marshal(map[string]any{"requests": requests}))
}

// list reads pages until the end, or with a limit until one has keys.
func (d httpDriver) list(ctx context.Context, q *request, c *httpCall) (all []answer, err error) {
	if c.query.Set("prefix", q.key); q.op == "entries" {
		c.query.Set("values", "true")
	}
	for {
		page, a, err := d.send(ctx, c)
		if err != nil || a.code != "" {
			return []answer{a}, err
		}
		page.Keys = append(page.Keys, page.Collections...)
		for i := range page.Keys {
			all = append(all, page.Keys[i].answer())
		}
		if q.has("limit") && len(all) > 0 {
			all[len(all)-1].token = page.Cursor
			return all, nil
		}
		if c.query.Set("cursor", page.Cursor); page.Cursor == "" {
			return all, nil
		}
	}
}

func (d httpDriver) send(ctx context.Context, c *httpCall) (doc document, a answer, err error) {
	r := must(http.NewRequestWithContext(ctx, c.method, "http://"+d.addr+c.path+"?"+c.query.Encode(), bytes.NewReader(c.body)))
	r.Header = c.header
	response, err := d.client.Do(r)
	if err != nil {
		return doc, a, err
	}
	defer func() { _ = response.Body.Close() }() // after reading only
	body, err := io.ReadAll(response.Body)
	h := response.Header
	switch {
	case err != nil:
	case h.Get("Content-Type") == "application/octet-stream":
		if doc.Data = &body; h.Get("Dynamo-Expires") != "" {
			doc.Expires, err = time.Parse(time.RFC3339, h.Get("Dynamo-Expires"))
		}
	case len(body) > 0:
		err = json.Unmarshal(body, &doc)
	}
	a = doc.answer()
	a.token = cmp.Or(h.Get("Dynamo-Context"), a.token)
	a.required, _ = strconv.Atoi(h.Get("Dynamo-Required")) // 0 without the header
	if c.tag = h.Get("ETag"); c.tag != "" && a.code == "" && strings.HasPrefix(c.path, "/v1/guarded") {
		a.version = new(uint64(number(strings.Trim(c.tag, `"`))))
	}
	if success := slices.Contains([]int{200, 204, 300}, response.StatusCode); err == nil && success != (a.code == "") {
		err = fmt.Errorf("the status is %s, and the body %q", response.Status, body)
	}
	return doc, a, err
}

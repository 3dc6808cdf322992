package conform

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

const jsonType = "application/json"

// exchange is a request and its answer.
type exchange struct {
	request *http.Request
	sent    []byte // its body
	status  int
	header  http.Header
	body    []byte
	whole   bool // the body of the answer was not cut off
}

// check returns how an exchange differs from the description, or nil.
func (x *exchange) check() error {
	path, key := route(x.request.URL.Path)
	o := described().paths[path][x.request.Method]
	switch {
	case x.isOutside():
		return nil
	case o == nil && x.status < http.StatusBadRequest:
		return errors.New("the operation is not described")
	case o == nil && path == "/metrics": // its handler refuses other methods in plain text
		return nil
	case o == nil || x.errorCode() == "no_such_path": // the console or the metrics may be off
		return x.checkAnswerBody(message{Content: map[string]struct{ Schema schema }{jsonType: {described().schemas["ErrorResponse"]}}})
	}
	response, ok := o.Responses[x.status]
	if !ok {
		return errors.New("the status is not declared")
	}
	err := errors.Join(x.checkAnswerHeaders(response), x.checkAnswerBody(response), x.checkCode(response))
	if x.isAccepted() {
		err = errors.Join(err, x.checkParameters(o, key), x.checkRequestBody(o))
	}
	return err
}

// route returns a path as the description writes it, and its key if it has one.
func route(path string) (template, key string) {
	for template := range described().paths {
		if prefix, ok := strings.CutSuffix(strings.Replace(template, "{collection}", "{key}", 1), "{key}"); ok && strings.HasPrefix(path, prefix) {
			return template, path[len(prefix):]
		}
	}
	return path, ""
}

// isOutside reports whether the exchange is no part of the API: that of another node, a preflight, or a file of the console.
func (x *exchange) isOutside() bool {
	path := x.request.URL.Path
	return strings.HasPrefix(path, "/rpc/") ||
		x.request.Method == http.MethodOptions && x.status == http.StatusNoContent ||
		(path == "/" || strings.HasPrefix(path, "/console/")) && x.status == http.StatusOK
}

// isAccepted reports whether the node has found no fault in the request. A batch gets 200 even if it has invalid requests.
func (x *exchange) isAccepted() bool {
	if x.request.Method == http.MethodPost && bytes.Contains(x.body, []byte(`"code":"invalid_request"`)) {
		return false
	}
	return x.status < http.StatusBadRequest || x.status == http.StatusNotFound || x.status == http.StatusPreconditionFailed
}

func (x *exchange) checkParameters(o *Operation, key string) (err error) {
	query := x.request.URL.Query()
	for _, p := range o.Parameters {
		switch p.In {
		case "path":
			err = errors.Join(err, p.check(p.Name, []string{key}))
		case "header":
			err = errors.Join(err, p.check(p.Name, x.request.Header.Values(p.Name)))
		default:
			err = errors.Join(err, p.check(p.Name, query[p.Name]))
			delete(query, p.Name)
		}
	}
	if path := x.request.URL.Path; path == "/health" || path == "/v1/status" { // their descriptions say that they ignore other parameters
		return err
	}
	for name := range query {
		err = errors.Join(err, fmt.Errorf("the query parameter %s is not declared", name))
	}
	return err
}

// check checks the values of a parameter or header.
func (p Parameter) check(name string, texts []string) (err error) {
	if p.Required && len(texts) == 0 {
		return fmt.Errorf("%s is missing", name)
	}
	for _, text := range texts {
		if text == "" && p.AllowEmptyValue {
			continue
		}
		if fault := p.Schema.validate(p.valueOf(text)); fault != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", name, fault))
		}
	}
	return err
}

// valueOf returns the value that a text stands for, or the text if it is none of the parameter's type.
func (p Parameter) valueOf(text string) any {
	if n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64); err == nil && p.Schema.typ == "integer" {
		return n
	}
	if b, err := strconv.ParseBool(text); err == nil && p.Schema.typ == "boolean" {
		return b
	}
	if p.Schema.typ == "array" {
		return []any{text}
	}
	return text
}

// checkRequestBody checks the body of a request. Nodes ignore its Content-Type, and the body of an operation that has none.
func (x *exchange) checkRequestBody(o *Operation) error {
	switch {
	case o.RequestBody == nil:
	case len(x.sent) == 0 && o.RequestBody.Required:
		return errors.New("the request has no body")
	case len(x.sent) > 0:
		if content, ok := o.RequestBody.Content[jsonType]; ok {
			return checkJSON("the body of the request", x.sent, content.Schema)
		}
	}
	return nil
}

func (x *exchange) checkAnswerHeaders(response message) (err error) {
	rest := x.header.Clone()
	for name, header := range response.Headers {
		err = errors.Join(err, header.check(name, rest.Values(name)))
		rest.Del(name)
	}
	for name := range rest {
		if strings.HasPrefix(name, "Dynamo-") || slices.Contains([]string{"Etag", "Retry-After", "Www-Authenticate"}, name) {
			err = errors.Join(err, fmt.Errorf("the header %s is not declared", name))
		}
	}
	return err
}

func (x *exchange) checkAnswerBody(response message) error {
	mediaType, _, _ := mime.ParseMediaType(x.header.Get("Content-Type")) // without one, it is not declared
	content, declared := response.Content[mediaType]
	switch {
	case x.request.Method == http.MethodHead || len(response.Content) == 0 && len(x.body) == 0:
	case !declared:
		return fmt.Errorf("a body of the type %q is not declared", mediaType)
	case mediaType == jsonType && x.whole:
		return checkJSON("the body of the answer", x.body, content.Schema)
	}
	return nil
}

// checkCode checks that a response describes the code of an error. Its schema allows any, for later releases.
func (x *exchange) checkCode(response message) error {
	if code := x.errorCode(); code != "" && x.request.Method != http.MethodHead && !strings.Contains(response.Description, "- `"+code+"`") {
		return fmt.Errorf("the code %s is not declared for this status", code)
	}
	return nil
}

// errorCode returns the code of an error, or nothing.
func (x *exchange) errorCode() string {
	var answer struct{ Error struct{ Code string } }
	if x.status < http.StatusBadRequest || json.Unmarshal(x.body, &answer) != nil {
		return ""
	}
	return answer.Error.Code
}

func checkJSON(what string, text []byte, s schema) error {
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err == nil {
		err = s.validate(value)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

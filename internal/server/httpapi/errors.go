package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// The error codes of the HTTP API that are not the name of a contract.Code.
const (
	codeNoSuchPath       = "no_such_path"
	codeMethodNotAllowed = "method_not_allowed"
)

// retryAfter is the value of Retry-After, in seconds. A queue can become empty in this
// time.
const retryAfter = "1"

// headerConsole marks the requests of the console. It has its own form for a user, so the answers must not offer the
// scheme Basic, for which a browser would open a dialogue.
const headerConsole = "Dynamo-Console"

// failure is an error response. Fields that do not apply are omitted, so that "no replica
// has acknowledged" differs from "no replica was asked".
type failure struct {
	status int
	retry  bool // add Retry-After
	closes bool // close the connection after the response

	Code         string `json:"code"`
	Message      string `json:"message"`
	Acknowledged *int   `json:"acknowledged,omitempty"`
	Required     *int   `json:"required,omitempty"`
	Outcome      string `json:"outcome,omitempty"` // for writes only
	Version      string `json:"version,omitempty"` // of the guarded key after a lost condition; a string, because it can exceed 2^53
	RequestID    string `json:"request_id"`
}

// failureJSON is the body of an error response.
type failureJSON struct {
	Error failure `json:"error"`
}

// notAllowed returns the response to a request whose method is not allowed for its path, and sets the header Allow.
func notAllowed(w http.ResponseWriter, r *http.Request, methods ...string) failure {
	allowed := strings.Join(methods, ", ")
	w.Header().Set("Allow", allowed)
	return failure{
		status:  http.StatusMethodNotAllowed,
		Code:    codeMethodNotAllowed,
		Message: "the method " + r.Method + " is not allowed for this path; use " + allowed,
	}
}

// refusal returns the response to a request that was not executed.
func refusal(op clientop.Op, err error) failure {
	code, message, closes := contract.CodeInvalidRequest, err.Error(), false
	refused, ok := errors.AsType[*rules.Refused](err)
	switch {
	case ok:
		code, closes = refused.Code, refused.Code == contract.CodeTooLarge
	case errors.Is(err, errBodies):
		code = contract.CodeOverloaded
	case errors.Is(err, os.ErrDeadlineExceeded):
		message, closes = fmt.Sprintf("the body is arriving too slowly: the first MiB may take %v from the start of the request, and each further MiB %v; "+
			"send it without pauses, with the length that its header announces", headerTimeout+bodyTimeout, progressTimeout), true
	default: // the connection failed before the end of the body
		message, closes = fmt.Sprintf("the body could not be read: %v", err), true
	}
	f := newFailure(code, message)
	f.closes = closes
	if op.IsWrite() {
		f.Outcome = clientop.NotWritten.String()
	}
	return f
}

// failed returns the response to a request that the backend did not complete.
func failed(op clientop.Op, r clientop.Result) failure {
	f := newFailure(r.Code, rules.Explain(op, r))
	switch {
	case r.Code == contract.CodeConditionFailed:
		f.Version, r.Outcome = strconv.FormatUint(r.Guarded.Version, 10), clientop.NotWritten
	case op.IsGuarded(): // their requests count no replicas
	case r.Code == contract.CodeQuorum || r.Code == contract.CodeTimeout:
		f.Acknowledged, f.Required = &r.Acknowledged, &r.Required
	}
	if op.IsWrite() {
		f.Outcome = r.Outcome.String()
	}
	return f
}

func newFailure(c contract.Code, message string) failure {
	info := c.Info()
	return failure{status: info.HTTPStatus, retry: info.RetryAfter, Code: info.Name, Message: message}
}

// fail sends the error response f.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, f failure) {
	f.RequestID = w.Header().Get(HeaderRequestID)
	s.logFailure(w, r, &f)
	if !drain(w, r) || f.closes {
		w.Header().Set("Connection", "close")
	}
	if f.status == http.StatusUnauthorized {
		challenges := []string{`Basic realm="dynamo", charset="UTF-8"`, `Bearer realm="dynamo"`}
		if r.Header.Get(headerConsole) != "" {
			challenges = challenges[1:]
		}
		w.Header()["Www-Authenticate"] = challenges
	}
	if f.retry {
		w.Header().Set("Retry-After", retryAfter)
	}
	s.writeJSON(w, f.status, failureJSON{f})
}

// writeJSON sends v as JSON.
func (s *Server) writeJSON(w http.ResponseWriter, status int, v any) {
	body := encode(v)
	w.Header().Set("Content-Type", "application/json")
	s.writeHeader(w, status)
	if _, err := w.Write(body); err != nil {
		s.Logger.Debug("client disconnected before the response was sent", nameOf(w), slog.Any("error", err))
	}
}

// encode returns a line of JSON.
func encode(v any) []byte {
	body, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("httpapi: encode response: %v", err)) // cannot happen for plain structs
	}
	return append(body, '\n')
}

// opOf returns an operation for the failure of a request that was not parsed.
func opOf(r *http.Request) clientop.Op {
	if isRead(r.Method) {
		return clientop.OpGet
	}
	return clientop.OpPut
}

package httpapi

import (
	"net/http"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// maxLines limits the headers that head sets in one response.
	maxLines = 6

	// usualHead is the initial memory for the values of these headers, in bytes. A long
	// context needs more.
	usualHead = 256

	// autoLength is the largest value whose Content-Length net/http sets. It does this at a
	// lower cost for a response that fits its buffer of 2 KiB.
	autoLength = 1 << 10
)

// head collects the headers of one response. Their values share one string and one slice,
// because headers are nearly the whole cost of this package.
type head struct {
	text  []byte
	lines [maxLines]struct {
		name string // canonical
		end  int    // of the value in text
	}
	count int
}

// end adds a header. Its value is the text that was appended since the previous header.
func (h *head) end(name string) {
	h.lines[h.count].name, h.lines[h.count].end = name, len(h.text)
	h.count++
}

// number adds a header with a number.
func (h *head) number(name string, n int) {
	h.text = strconv.AppendInt(h.text, int64(n), 10)
	h.end(name)
}

// result adds the headers for the result of a request.
func (h *head) result(q *clientop.Request, r *clientop.Result) {
	if r.Code == contract.CodeOK || r.Code == contract.CodeNotFound {
		if !r.Context.IsEmpty() {
			h.text = rules.ContextOf(q, r).AppendToken(h.text)
			h.end(HeaderContext)
		}
		h.number(HeaderAcknowledged, r.Acknowledged)
		h.number(HeaderRequired, r.Required)
	}
	if r.Required > 0 {
		h.text = appendQuorumMet(h.text, q.Op, r)
		h.end(HeaderQuorum)
	}
}

// appendQuorumMet appends how many nodes have answered a request, and how many of them are
// fallbacks.
func appendQuorumMet(b []byte, op clientop.Op, r *clientop.Result) []byte {
	fallbacks := "; hinted="
	if op == clientop.OpGet {
		fallbacks = "; fallbacks="
	}
	b = strconv.AppendInt(append(b, "replicas="...), int64(r.Acknowledged), 10)
	b = strconv.AppendInt(append(b, fallbacks...), int64(r.Fallbacks), 10)
	return strconv.AppendInt(append(b, "; required="...), int64(r.Required), 10)
}

// time adds a header with a time in Unix nanoseconds.
func (h *head) time(name string, ns int64) {
	h.text = appendTime(h.text, ns)
	h.end(name)
}

// appendTime appends Unix nanoseconds as RFC 3339 in UTC.
func appendTime(b []byte, ns int64) []byte {
	return time.Unix(0, ns).UTC().AppendFormat(b, time.RFC3339Nano)
}

// setIn adds the headers to those of a response.
func (h *head) setIn(to http.Header) {
	text := string(h.text)
	values := make([]string, h.count)
	begin := 0
	for i, line := range h.lines[:h.count] {
		values[i] = text[begin:line.end]
		to[line.name] = values[i : i+1 : i+1]
		begin = line.end
	}
}

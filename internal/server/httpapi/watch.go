package httpapi

import (
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// watchPrefix is the path before the name of a collection to watch.
const watchPrefix = "/v1/watch/"

// watchJSON is a line of a watch that has no row.
type watchJSON struct {
	Reset       bool     `json:"reset,omitempty"`       // drop all rows and the cursor; a list of the present rows follows
	Current     bool     `json:"current,omitempty"`     // the watcher has all that the followed owner has
	Cursor      string   `json:"cursor,omitempty"`      // with current; continues the watch at any node
	Owners      int      `json:"owners,omitempty"`      // with current; how many owners the followed one reaches, with itself
	Unavailable bool     `json:"unavailable,omitempty"` // the node tries again
	Error       *failure `json:"error,omitempty"`       // without unavailable, it is the last line
}

// watchStream writes the lines of a watch.
type watchStream struct {
	*Server
	w       http.ResponseWriter
	control *http.ResponseController
	format  watchFormat
	waiter  *rules.Waiter
	begun   bool // the header is sent
}

// watch answers with JSON lines or server-sent events until the client leaves or the node stops.
func (s *Server) watch(w http.ResponseWriter, r *http.Request) {
	q := rules.WatchQuery{Collection: collectionIn(r)}
	err := eachParam(r.URL.RawQuery, []string{"prefix", "cursor"}, "", func(name, value string) error {
		if name == "prefix" {
			q.Prefix = []byte(value)
		} else {
			q.Cursor = value
		}
		return nil
	})
	t := &watchStream{Server: s, w: w, control: http.NewResponseController(w), format: watchFormatOf(r.Header)}
	q.Cursor = resumedCursor(r.Header, q.Cursor)
	if err == nil {
		t.waiter, err = s.Watches.Admit(rules.WaitingClient{Watches: true, Conn: r, Check: s.accessTo(r, q.Collection), Encoding: t.format})
	}
	var result core.Result
	if err == nil {
		defer t.waiter.Close()
		result, err = t.waiter.Stream(r.Context(), s.Limits, q, t.send)
	}
	switch {
	case err != nil:
		t.end(r, refusal(core.OpWatch, asInvalid(err)))
	case result.Code != core.CodeOK:
		t.end(r, failed(core.OpWatch, result))
	}
}

// end sends the failure that ends the watch.
func (t *watchStream) end(r *http.Request, f failure) {
	// An EventSource connects again when a stream ends, but never after a status other than 200.
	reconnects := t.format == eventStream && f.status >= http.StatusServiceUnavailable
	if t.begun || reconnects {
		t.write(t.errorLine(f, false))
	} else {
		t.fail(t.w, r, f)
	}
}

// send sends a batch, or else why there is none. It reports whether the watch goes on.
func (t *watchStream) send(b *rules.Batch, result core.Result) bool {
	if b == nil {
		return t.write(t.errorLine(failed(core.OpWatch, result), true))
	}
	var before, after []byte
	if b.Reset {
		before = t.format.line(watchJSON{Reset: true})
	}
	if b.Current {
		after = t.format.line(watchJSON{Current: true, Cursor: b.Cursor, Owners: b.Owners})
	}
	return t.write(before, t.waiter.Encoded(), after)
}

func (t *watchStream) errorLine(f failure, goesOn bool) []byte {
	f.RequestID = t.w.Header().Get(HeaderRequestID)
	return t.format.line(watchJSON{Unavailable: goesOn, Error: &f})
}

// write sends lines at once, and reports whether the client has taken them.
func (t *watchStream) write(parts ...[]byte) bool {
	if !t.begun {
		t.begun = true
		t.w.Header().Set("Content-Type", string(t.format))
		t.w.Header()["X-Content-Type-Options"] = t.noSniff
		t.w.Header().Set("X-Accel-Buffering", "no") // for nginx
		t.writeHeader(t.w, http.StatusOK)
		_ = t.control.SetReadDeadline(time.Time{}) // it would end the request; fails only for a recorder in tests
		parts = append([][]byte{t.format.preamble()}, parts...)
	}
	_ = t.control.SetWriteDeadline(time.Now().Add(progressTimeout))
	for _, lines := range parts {
		if _, err := answerByProgress(t.w, int64(len(lines))).Write(lines); err != nil {
			return false
		}
	}
	return t.control.Flush() == nil
}

package httpapi

import (
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// watchPrefix is the path before the name of a collection to watch.
const watchPrefix = "/v1/watch/"

// browserStay is the least time for which an EventSource stays at a node that cannot keep it current.
const browserStay = 10 * time.Second

// watchJSON is a line of a watch that has no row.
type watchJSON struct {
	Reset       bool     `json:"reset,omitempty"`       // drop all rows and the cursor; a list of the present rows follows
	Listed      bool     `json:"listed,omitempty"`      // that list is complete; needs the parameter progress
	Progress    bool     `json:"progress,omitempty"`    // further changes follow; needs the parameter progress
	Current     bool     `json:"current,omitempty"`     // the watcher has all that the followed owner has
	Cursor      string   `json:"cursor,omitempty"`      // with listed, progress and current; continues the watch at any node
	Owners      int      `json:"owners,omitempty"`      // with cursor; how many owners the followed one reaches, with itself
	CutOff      bool     `json:"cut_off,omitempty"`     // these are no majority, so another node may have newer rows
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

	opened   time.Time
	progress bool // the client knows the lines listed and progress
}

// watch answers with JSON lines or server-sent events until the client leaves or the node stops.
func (s *Server) watch(w http.ResponseWriter, r *http.Request) {
	t := &watchStream{Server: s, w: w, control: http.NewResponseController(w), format: watchFormatOf(r.Header), opened: time.Now()}
	q, err := t.parse(r)
	q.Cursor = resumedCursor(r.Header, q.Cursor)
	if err == nil {
		t.waiter, err = s.Watches.Admit(rules.WaitingClient{Watches: true, Conn: r, Check: s.accessTo(r, q.Collection), Encoding: t.format})
	}
	var result clientop.Result
	if err == nil {
		defer t.waiter.Close()
		result, err = t.waiter.Stream(r.Context(), s.Limits, q, t.send)
	}
	switch {
	case err != nil:
		t.end(r, refusal(clientop.OpWatch, asInvalid(err)))
	case result.Code != contract.CodeOK:
		t.end(r, failed(clientop.OpWatch, result))
	}
}

// parse returns the query of a watch, and notes which lines its client wants.
func (t *watchStream) parse(r *http.Request) (rules.WatchQuery, error) {
	var p params
	q := rules.WatchQuery{Collection: collectionIn(r)}
	t.progress = t.format == eventStream
	err := eachParam(r.URL.RawQuery, []string{"prefix", "cursor", "progress", "r", "quorum"}, "", func(name, value string) (err error) {
		switch name {
		case "prefix":
			q.Prefix = []byte(value)
		case "cursor":
			q.Cursor = value
		case "progress":
			t.progress, err = parseFlag(name, value)
		default:
			err = t.parseParam(&p, name, value)
		}
		return err
	})
	q.R, q.Quorum, q.OnlyCurrent = p.options.R, p.options.Quorum, !t.progress
	return q, err
}

// sendsAway reports whether the stream ends when this node cannot keep it current. An EventSource then connects again, and a
// proxy may choose another node. Other clients decide by themselves.
func (t *watchStream) sendsAway() bool {
	return t.format == eventStream && time.Since(t.opened) >= browserStay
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
func (t *watchStream) send(b *rules.Batch, result clientop.Result) bool {
	if b == nil {
		return t.write(t.errorLine(failed(clientop.OpWatch, result), true)) && !t.sendsAway()
	}
	var before, after []byte
	if b.Reset {
		before = t.format.line(watchJSON{Reset: true})
	}
	if t.progress && b.Interim != "" { // a list has none
		before = t.format.line(watchJSON{Progress: true, Cursor: b.Interim, Owners: b.Owners, CutOff: b.CutOff})
	}
	state := watchJSON{Listed: b.Listed, Progress: b.Progress, Cursor: b.Cursor, Owners: b.Owners, CutOff: b.CutOff}
	if t.progress && (b.Listed || b.Progress) {
		after = t.format.line(state)
	}
	if b.Current {
		state.Listed, state.Current = false, true
		after = append(after, t.format.line(state)...)
	}
	leaves := b.CutOff && after != nil && t.sendsAway()
	return t.write(before, t.waiter.Encoded(), after) && !leaves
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

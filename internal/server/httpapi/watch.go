package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/users"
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
	access  func(context.Context) error // says whether the client may still read the collection
	begun   bool                        // the header is sent
	failure *failure                    // that has ended the watch
}

// watch answers with JSON lines until the client leaves or the node stops.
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
	t := &watchStream{Server: s, w: w, control: http.NewResponseController(w), access: s.accessTo(r, q.Collection)}
	var result core.Result
	if err == nil {
		ctx := r.Context()
		result, err = s.Watches.Stream(ctx, s.Limits, q, func(b *rules.Batch, result core.Result) bool { return t.send(ctx, b, result) })
	}
	switch {
	case err != nil:
		t.failure = new(refusal(core.OpWatch, asInvalid(err)))
	case result.Code != core.CodeOK:
		t.failure = new(failed(core.OpWatch, result))
	}
	if t.failure != nil && t.begun {
		t.write(t.errorLine(*t.failure, false))
	} else if t.failure != nil {
		s.fail(w, r, *t.failure)
	}
}

// accessTo returns a check of the client's right to watch a collection.
func (s *Server) accessTo(r *http.Request, collection string) func(context.Context) error {
	if s.Users == nil {
		return func(context.Context) error { return nil }
	}
	need, _, _ := users.NeedOfHTTP(http.MethodGet, watchPrefix)
	session := s.sessionOf(r)
	return func(ctx context.Context) error { return rules.CheckAccess(ctx, session, need, collection) }
}

// send sends a batch, or else why there is none. It reports whether the watch goes on.
func (t *watchStream) send(ctx context.Context, b *rules.Batch, result core.Result) bool {
	if err := t.access(ctx); err != nil {
		t.failure = new(refusal(core.OpWatch, err))
		return false
	}
	if b == nil {
		return t.write(t.errorLine(failed(core.OpWatch, result), true))
	}
	release, ok := t.bodies.reserve(int64(b.Bytes))
	if !ok {
		t.failure = new(failed(core.OpWatch, core.Result{Code: core.CodeOverloaded}))
		return false
	}
	defer release()
	var lines []byte
	if b.Reset {
		lines = encode(watchJSON{Reset: true})
	}
	for i := range b.Rows {
		lines = append(lines, encode(rowOf(&b.Rows[i]))...)
	}
	if b.Current {
		lines = append(lines, encode(watchJSON{Current: true, Cursor: b.Cursor, Owners: b.Owners})...)
	}
	return t.write(lines)
}

func (t *watchStream) errorLine(f failure, goesOn bool) []byte {
	f.RequestID = t.w.Header().Get(HeaderRequestID)
	return encode(watchJSON{Unavailable: goesOn, Error: &f})
}

// write sends lines at once, and reports whether the client has taken them.
func (t *watchStream) write(lines []byte) bool {
	if !t.begun {
		t.begun = true
		t.w.Header().Set("Content-Type", "application/x-ndjson")
		t.w.Header()["X-Content-Type-Options"] = t.noSniff
		t.w.Header().Set("X-Accel-Buffering", "no") // for nginx
		t.writeHeader(t.w, http.StatusOK)
		_ = t.control.SetReadDeadline(time.Time{}) // it would end the request; fails only for a recorder in tests
	}
	_ = t.control.SetWriteDeadline(time.Now().Add(progressTimeout))
	_, err := answerByProgress(t.w, int64(len(lines))).Write(lines)
	return err == nil && t.control.Flush() == nil
}

package httpapi

import (
	"bufio"
	"encoding/base64"
	"log/slog"
	"net/http"

	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// siblingsBuffer is the size of the write buffer for an answer with siblings, in bytes.
const siblingsBuffer = 64 << 10

// writeSiblings answers a read with status 300 and several siblings:
//
//	{"context":"…","siblings":[{"data":"base64","timestamp":"…"},…]}
//
// A sibling that expires also has the field expires.
//
// It writes the JSON directly, because the answer may be much larger than one value. No
// character needs an escape.
func (s *Server) writeSiblings(w http.ResponseWriter, shown []rules.Shown) {
	w.Header().Set("Content-Type", "application/json")
	s.writeHeader(w, http.StatusMultipleChoices)
	out := bufio.NewWriterSize(w, siblingsBuffer) // keeps its first error for Flush
	_, _ = out.WriteString(`{"context":"` + w.Header().Get(HeaderContext) + `","siblings":[`)
	for i := range shown {
		if i > 0 {
			_ = out.WriteByte(',')
		}
		writeSibling(out, &shown[i])
	}
	_, _ = out.WriteString("]}\n")
	if err := out.Flush(); err != nil {
		s.Logger.Debug("client disconnected before the response was sent", nameOf(w), slog.Any("error", err))
	}
}

// writeSibling writes one sibling.
func writeSibling(out *bufio.Writer, v *rules.Shown) {
	_, _ = out.WriteString(`{"data":"`)
	data := base64.NewEncoder(base64.StdEncoding, out)
	_, _ = data.Write(v.Data)
	_ = data.Close()
	_, _ = out.WriteString(`","timestamp":"`)
	_, _ = out.Write(appendTime(nil, v.Timestamp))
	if v.Expires != 0 {
		_, _ = out.WriteString(`","expires":"`)
		_, _ = out.Write(appendTime(nil, v.Expires))
	}
	_, _ = out.WriteString(`"}`)
}

// reserve reserves memory for an answer of this size. ok is false if there is not enough.
// release frees the memory.
func (b budget) reserve(size int64) (release func(), ok bool) {
	if size <= freeAnswer {
		return func() {}, true
	}
	return b.hold(size)
}

// hold is reserve for a part of an answer, which counts however small it is.
func (b budget) hold(size int64) (release func(), ok bool) {
	size = min(size, maxHeld)
	// Answers leave some memory, so that clients which do not read theirs cannot stop all writes.
	if !b.bytes.Reserve(b.bytes.Spare(), size) {
		return nil, false
	}
	return func() { b.bytes.Release(size) }, true
}

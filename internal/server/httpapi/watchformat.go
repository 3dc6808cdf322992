package httpapi

import (
	"fmt"
	"math/rand/v2"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// watchFormat is the media type of a watch. Both formats have the same JSON.
type watchFormat string

const (
	jsonLines   watchFormat = "application/x-ndjson"
	eventStream watchFormat = "text/event-stream" // server-sent events
)

const (
	headerLastEventID = "Last-Event-ID"
	// resetID is the ID of the event reset. After an empty ID a browser would resume with the outdated cursor in its URL.
	resetID = "reset"
	// reconnectPause is the average time after which a browser connects again. It is random, because many fail together.
	reconnectPause = time.Second
)

// watchFormatOf returns the format that a client prefers. Generated clients accept both, and get JSON lines.
func watchFormatOf(h http.Header) watchFormat {
	weights := map[watchFormat]float64{}
	for accepted := range strings.SplitSeq(strings.Join(h["Accept"], ","), ",") {
		name, params, _ := mime.ParseMediaType(accepted) // the name is empty if it is malformed
		weight, err := strconv.ParseFloat(params["q"], 64)
		if err != nil {
			weight = 1
		}
		weights[watchFormat(name)] = weight
	}
	if weights[eventStream] > weights[jsonLines] {
		return eventStream
	}
	return jsonLines
}

// resumedCursor returns the cursor of a watch. A browser repeats its first URL, so the header is newer than the query.
func resumedCursor(h http.Header, inQuery string) string {
	switch id := h.Get(headerLastEventID); id {
	case "":
		return inQuery
	case resetID:
		return ""
	default:
		return id
	}
}

// preamble returns what precedes the first event.
func (f watchFormat) preamble() []byte {
	if f != eventStream {
		return nil
	}
	return fmt.Appendf(nil, "retry: %d\n", (reconnectPause/2 + rand.N(reconnectPause)).Milliseconds())
}

// line returns an event that has no row.
func (f watchFormat) line(event watchJSON) []byte {
	id := event.Cursor
	if event.Reset {
		id = resetID
	}
	var b []byte
	if f == eventStream && id != "" {
		b = fmt.Appendf(b, "id: %s\n", id)
	}
	return f.appendEvent(b, event)
}

// Encode implements rules.Encoding.
func (f watchFormat) Encode(rows []rules.Row) (b []byte) {
	for i := range rows {
		b = f.appendEvent(b, rowOf(&rows[i]))
	}
	return b
}

func (f watchFormat) appendEvent(b []byte, event any) []byte {
	if f == eventStream {
		return fmt.Appendf(b, "data: %s\n", encode(event))
	}
	return append(b, encode(event)...)
}

package httpjson

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"
)

// errBodies means that maxBodies is reached.
var errBodies = errors.New("too many bytes of requests in memory")

// firstBytes is the initial size of a body's buffer. Most bodies fit.
const firstBytes = 4 << 10

// Bodies limits the memory of bodies and the time to read each of them. It is safe for
// concurrent use.
type Bodies struct {
	bytes   *semaphore.Weighted
	timeout time.Duration // for a small body
	most    time.Duration // for a body of any size
}

// NewBodies returns limits under which no body may take longer than most.
func NewBodies(most time.Duration) Bodies {
	return Bodies{bytes: semaphore.NewWeighted(maxBodies), timeout: readTimeout, most: most}
}

// Read returns the body of r and a function that releases its memory. limit is the largest
// size in bytes. If the body cannot be read, Read sends the response and returns false.
func (b Bodies) Read(w http.ResponseWriter, r *http.Request, limit int64, fail Failer) (body []byte, release func(), ok bool) {
	body, release, err := b.read(w, r, limit)
	if err != nil {
		refuseBody(w, err, fail)
	}
	return body, release, err == nil
}

// read reads a body. The buffer grows as bytes arrive, so that a client cannot reserve memory
// with a length alone. The error is a *http.MaxBytesError, errBodies, or an error of the
// connection. After an error the deadline remains, because net/http reads the rest of the
// body before it closes the connection.
func (b Bodies) read(w http.ResponseWriter, r *http.Request, limit int64) (body []byte, release func(), err error) {
	control, began := http.NewResponseController(w), time.Now()
	in := http.MaxBytesReader(w, r.Body, limit)
	held := int64(0)
	release = func() { b.bytes.Release(held) }
	for {
		if len(body) == cap(body) {
			grown := max(firstBytes, 2*cap(body))
			if !b.bytes.TryAcquire(int64(grown - cap(body))) {
				release()
				return nil, nil, errBodies
			}
			held += int64(grown - cap(body))
			body = append(make([]byte, 0, grown), body...)
			_ = control.SetReadDeadline(began.Add(b.allows(grown))) // fails only for a recorder in tests
		}
		n, err := in.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		if errors.Is(err, io.EOF) {
			_ = control.SetReadDeadline(time.Time{})
			return body, release, nil
		}
		if err != nil {
			release()
			return nil, nil, b.readError(err, len(body), r.ContentLength)
		}
	}
}

// allows returns the time limit for a body of this size.
func (b Bodies) allows(bytes int) time.Duration { return min(b.timeout+forSize(bytes), b.most) }

// readError returns the error for a body that could not be read. some is the number of
// bytes that have arrived, and announced is the announced length, or -1.
func (b Bodies) readError(err error, some int, announced int64) error {
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("the body could not be read: %w", err)
	}
	all := "bytes"
	if announced >= 0 {
		all = fmt.Sprintf("%d bytes", announced)
	}
	return fmt.Errorf("the body did not arrive within %v: the node got %d of its %s and did nothing; send it without pauses, with the length that its header announces", b.allows(some), some, all)
}

// refuseBody sends the response to a request whose body could not be read.
func refuseBody(w http.ResponseWriter, err error, fail Failer) {
	tooLarge := (*http.MaxBytesError)(nil)
	switch {
	case errors.As(err, &tooLarge):
		fail(w, http.StatusRequestEntityTooLarge, fmt.Sprintf("the body has more than %d bytes, the limit for this path", tooLarge.Limit))
	case errors.Is(err, errBodies):
		w.Header().Set("Retry-After", "1")
		fail(w, http.StatusServiceUnavailable, "this node is overloaded; try again later")
	default:
		w.Header().Set("Connection", "close")
		fail(w, http.StatusBadRequest, err.Error())
	}
}

// CheckMethod reports whether the request has the right method. If not, it sends the
// response. It first drops the body within the usual time limit. Otherwise a client that is
// still sending would miss the response, and net/http would wait for the body for longer
// than the response may take.
func CheckMethod(w http.ResponseWriter, r *http.Request, method string, fail Failer) bool {
	if r.Method == method {
		return true
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(readTimeout)) // fails only for a recorder in tests
	if _, err := io.CopyN(io.Discard, r.Body, maxDrain); !errors.Is(err, io.EOF) {
		w.Header().Set("Connection", "close")
	}
	w.Header().Set("Allow", method)
	fail(w, http.StatusMethodNotAllowed, "the method "+r.Method+" is not allowed for this path; use "+method)
	return false
}

// Failer sends an error in the format of the path.
type Failer func(w http.ResponseWriter, status int, message string)

// FailAs returns a Failer. shape converts a message to the JSON of the path's responses.
func FailAs(shape func(message string) any, logger *slog.Logger) Failer {
	return func(w http.ResponseWriter, status int, message string) { Write(w, status, shape(message), logger) }
}

// Write sends v as JSON.
func Write(w http.ResponseWriter, status int, v any, logger *slog.Logger) {
	body, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("httpjson: encode response: %v", err)) // cannot happen for plain structs
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	control := http.NewResponseController(w)
	for some := range slices.Chunk(append(body, '\n'), writeBytes) {
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout)) // fails only for a recorder in tests
		if _, err := w.Write(some); err != nil {
			logger.Debug("peer disconnected before the response was sent", "error", err)
			return
		}
	}
}

package httpapi

import (
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// firstBytes is the initial size of a body's buffer. Nearly all bodies fit.
	firstBytes = 64 << 10

	// maxHeld is the largest size, in bytes, that one answer counts for. Merges can leave
	// siblings that exceed rules.MaxHeldBytes together. They must stay readable, or nobody could
	// resolve them.
	maxHeld = rules.MaxHeldBytes / 2

	// lateBody is how long a refused client may still send a body that waits for 100
	// Continue. If the connection closed at once, the client could miss the answer.
	lateBody = 5 * time.Second

	// freeAnswer is the largest answer, in bytes, that does not count as a body in memory.
	// It fits into the buffers of a connection.
	freeAnswer = 64 << 10

	// maxDrain is the number of bytes of a refused body that are read and dropped before
	// the answer. A client that still sends when the connection closes would see a reset
	// and miss the answer.
	maxDrain = 16 << 20
)

// errBodies means that there is no memory for a body.
var errBodies = errors.New("too many bytes of request bodies in memory")

// budget limits the memory of request bodies and unsent large answers. It is safe for concurrent use.
type budget struct{ bytes *rules.Memory }

func newBudget(of *rules.Budget) budget { return budget{of.NewMemory(rules.MaxHeldBytes)} }

// read returns a body and a function that releases its memory. length is the announced
// length, or -1 if it is not known. The buffer grows as bytes arrive, so that a client
// cannot reserve memory with a length alone. The error is a *Refused, errBodies, or an
// error of the connection.
func (b budget) read(from io.Reader, length int64, l rules.Limits) (body []byte, release func(), err error) {
	limit := int64(l.MaxValueBytes)
	if length > limit {
		return nil, nil, l.TooLarge()
	}
	want := length
	if want < 0 {
		want = limit + 1 // a chunked body may have any length
	}
	held := int64(0)
	for whole := false; !whole; {
		size := min(want, max(firstBytes, 2*held))
		if !b.bytes.Grow(0, held, size-held) {
			b.bytes.Release(held)
			return nil, nil, errBodies
		}
		held = size
		body, err = readUpTo(from, body, size)
		ended := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
		if err != nil && (!ended || want == length) {
			b.bytes.Release(held)
			return nil, nil, err
		}
		whole = ended || size == want
	}
	if int64(len(body)) > limit {
		b.bytes.Release(held)
		return nil, nil, l.TooLarge()
	}
	holds := held
	return body, func() { b.bytes.Release(holds) }, nil
}

// readUpTo returns size bytes: those in before and the following ones. If there are fewer,
// it returns them with the error of io.ReadFull.
func readUpTo(from io.Reader, before []byte, size int64) ([]byte, error) {
	body := make([]byte, size)
	n := copy(body, before)
	more, err := io.ReadFull(from, body[n:])
	return body[:n+more], err
}

// continueBody is the body of a client that waits for 100 Continue (RFC 9110, section
// 10.1.1) before it sends the body. The first Read makes net/http send it.
type continueBody struct {
	io.ReadCloser
	read bool
}

func (c *continueBody) Read(b []byte) (int, error) {
	c.read = true
	return c.ReadCloser.Read(b)
}

// withContinueBody returns a copy of r with a continueBody.
func withContinueBody(r *http.Request) *http.Request {
	r = r.WithContext(r.Context()) // a copy, because net/http checks the type of the original body
	r.Body = &continueBody{ReadCloser: r.Body}
	return r
}

// drain reads and drops the rest of a body, so that a client that is still sending gets the
// answer. It reports whether it reached the end. It does not ask a client that waits for
// 100 Continue to send its body.
func drain(w http.ResponseWriter, r *http.Request) bool {
	if c, ok := r.Body.(*continueBody); ok && !c.read && r.ContentLength != 0 {
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(lateBody)) // fails only for a recorder in tests
		return false
	}
	n, err := io.CopyN(io.Discard, r.Body, maxDrain)
	return n < maxDrain && errors.Is(err, io.EOF)
}

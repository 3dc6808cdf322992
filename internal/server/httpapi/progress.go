package httpapi

import (
	"io"
	"net/http"
	"time"
)

// A large body or response may take long while it makes progress. Each further
// progressBytes get progressTimeout, which is 140 kbit/s.
const (
	progressBytes   = 1 << 20
	progressTimeout = 60 * time.Second
)

// slowBody is a request body that extends the deadlines of its connection while it makes
// progress.
type slowBody struct {
	io.ReadCloser
	control *http.ResponseController
	left    int64 // bytes until the next extension
}

// byProgress returns the body of a request, which gets more time if it is large. A body of
// up to progressBytes has the ReadTimeout of the server.
func byProgress(w http.ResponseWriter, r *http.Request) io.Reader {
	if r.ContentLength >= 0 && r.ContentLength <= progressBytes {
		return r.Body
	}
	return &slowBody{ReadCloser: r.Body, control: http.NewResponseController(w), left: progressBytes}
}

func (s *slowBody) Read(b []byte) (int, error) {
	if s.left <= 0 {
		s.left = progressBytes
		now := time.Now()
		_ = s.control.SetReadDeadline(now.Add(progressTimeout)) // fails only for a recorder in tests
		_ = s.control.SetWriteDeadline(now.Add(writeTimeout))   // otherwise counts from the end of the header
	}
	n, err := s.ReadCloser.Read(b)
	s.left -= int64(n)
	return n, err
}

// slowAnswer is a response that extends the deadline of its connection while it makes
// progress.
type slowAnswer struct {
	http.ResponseWriter
	control *http.ResponseController
	left    int // bytes until the next extension
}

// answerByProgress returns a response of this size, which gets more time if it is large.
func answerByProgress(w http.ResponseWriter, size int64) http.ResponseWriter {
	if size <= progressBytes {
		return w
	}
	return &slowAnswer{ResponseWriter: w, control: http.NewResponseController(w)}
}

func (s *slowAnswer) Write(b []byte) (written int, err error) {
	for err == nil && written < len(b) {
		if s.left == 0 {
			s.left = progressBytes
			_ = s.control.SetWriteDeadline(time.Now().Add(progressTimeout)) // fails only for a recorder in tests
		}
		piece := b[written:]
		var n int
		n, err = s.ResponseWriter.Write(piece[:min(len(piece), s.left)])
		written += n
		s.left -= n
	}
	return written, err
}

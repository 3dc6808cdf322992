package frame

import "github.com/dynamo-kv/dynamo/internal/osutil/watchdog"

// Stream is a gRPC stream of a client or a server.
type Stream interface {
	SendMsg(m any) error
	RecvMsg(m any) error
}

// Streamed sends and receives messages over a gRPC stream, as Conn does over TCP.
type Streamed struct {
	// Writes has a step for each message that is sent. It may be nil, and must be set before the first one.
	Writes *watchdog.Watchdog

	stream   Stream
	end      func() // ends the stream
	out      Message
	received *Message // the last received message; nil if there is none
}

// NewStreamed returns a Streamed. end must end the stream.
func NewStreamed(s Stream, end func()) *Streamed { return &Streamed{stream: s, end: end} }

// Next returns the next message. It is valid until the next call.
func (s *Streamed) Next() ([]byte, error) {
	if s.received != nil {
		s.received.Free()
		s.received = nil
	}
	var m Message
	if err := s.stream.RecvMsg(&m); err != nil {
		return nil, err
	}
	s.received = &m
	return m.Bytes(), nil
}

// More returns false, because gRPC does not say whether there are further messages.
func (s *Streamed) More() bool { return false }

// Alloc returns memory for the next message. Send sends it.
func (s *Streamed) Alloc(size int) []byte { return s.out.Alloc(size) }

// Send sends the message in the memory from Alloc.
func (s *Streamed) Send() error {
	if s.Writes != nil {
		defer s.Writes.End(s.Writes.Begin())
	}
	return s.stream.SendMsg(&s.out)
}

// Close ends the stream.
func (s *Streamed) Close() error {
	s.end()
	return nil
}

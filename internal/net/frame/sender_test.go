//go:build unix

package frame

import (
	"net"
	"testing"
)

// singleSource is a Source with one message. It stores the argument prompt of Next.
type singleSource struct{ written, prompt, sent bool }

func (s *singleSource) Next(alloc func(size int) []byte, prompt bool) Waiting {
	if s.written {
		return Nothing
	}
	s.written, s.prompt = true, prompt
	copy(alloc(2), "hi")
	return Written
}

func (s *singleSource) Sent() { s.sent = true }

// TestFlush checks that Flush sends on the goroutine of the caller, over a Conn and over a type that
// embeds one.
func TestFlush(t *testing.T) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	raw, err := new(net.Dialer).DialContext(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = raw.Close() }()
	conn := NewConn(raw, 0)
	if !conn.Prompt() {
		t.Fatal("Prompt returns false for a TCP connection")
	}
	for name, carrier := range map[string]Carrier{
		"Conn":          conn,
		"embedded Conn": struct{ *Conn }{conn},
	} {
		var source singleSource
		NewSender(carrier, &source).Flush()
		if !source.sent || !source.prompt {
			t.Errorf("%s: Flush has not sent the message: %+v", name, source)
		}
	}
}

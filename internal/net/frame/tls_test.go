//go:build unix

package frame_test

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"runtime"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// securePair returns the two ends of a connection with TLS. Only the server need not wait.
func securePair(t *testing.T) (server, client *frame.Conn) {
	t.Helper()
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	dialed, dialErr := new(net.Dialer).DialContext(t.Context(), "tcp", ln.Addr().String())
	accepted, acceptErr := ln.Accept()
	if err := errors.Join(dialErr, acceptErr, ln.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = dialed.Close(), accepted.Close() })
	config := tlstest.Config(t)
	config.ServerName = "127.0.0.1"
	s, c, shaken := tls.Server(frame.BelowTLS(accepted), config), tls.Client(dialed, config), make(chan error, 1)
	go func() { shaken <- s.HandshakeContext(t.Context()) }()
	if err := errors.Join(c.HandshakeContext(t.Context()), <-shaken); err != nil {
		t.Fatal(err)
	}
	return frame.NewConn(s, 1<<20), frame.NewConn(c, 1<<20)
}

// numbered returns messages that are smaller and larger than a record of TLS.
func numbered(i int) []byte { return bytes.Repeat([]byte{byte(i)}, []int{1, 5000, 70_000}[i%3]) }

func TestSendAtOnceWithTLS(t *testing.T) {
	server, client := securePair(t)
	sent, rest := 0, []byte(nil)
	for ; len(rest) == 0; sent++ { // until the socket is full
		copy(server.Alloc(len(numbered(sent))), numbered(sent))
		rest = server.SendAtOnce()
	}
	large, finished := make([]byte, 1<<20), make(chan error, 1)
	go func() {
		err := server.Finish(rest)
		copy(server.Alloc(len(large)), large)
		finished <- errors.Join(err, server.Finish(server.SendAtOnce()))
	}()
	for i := range sent {
		if got, err := client.Next(); !bytes.Equal(got, numbered(i)) {
			t.Fatalf("message %d of %d has %d wrong bytes: %v", i, sent, len(got), err)
		}
	}
	got, err := client.Next()
	if err := errors.Join(err, <-finished); err != nil || !bytes.Equal(got, large) {
		t.Errorf("the last message has %d bytes: %v", len(got), err)
	}
}

func TestReceiveNowWithTLS(t *testing.T) {
	const messages = 30
	server, client := securePair(t)
	if _, err := server.ReceiveNow(); err != nil || server.HasBuffered() {
		t.Fatalf("an idle connection returns %v, and has data: %v", err, server.HasBuffered())
	}
	go func() {
		for i := range messages {
			copy(client.Alloc(len(numbered(i))), numbered(i))
			_ = client.Send() // the server misses the message
		}
		_ = client.Conn.(*tls.Conn).CloseWrite()
	}()
	received, err := 0, error(nil)
	for ; err == nil; runtime.Gosched() {
		for _, err = server.ReceiveNow(); server.More(); received++ {
			if got, _ := server.Next(); !bytes.Equal(got, numbered(received)) {
				t.Fatalf("message %d has %d wrong bytes", received, len(got))
			}
		}
	}
	if received != messages || !errors.Is(err, io.EOF) {
		t.Errorf("%d of %d messages have arrived before %v", received, messages, err)
	}
}

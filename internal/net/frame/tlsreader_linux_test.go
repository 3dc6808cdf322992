package frame_test

import (
	"bytes"
	"crypto/tls"
	"io"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/poll"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

func awaitEnd(t *testing.T, r *frame.TLSReader) {
	t.Helper()
	eventually.Reaches(t, "the end of the session", r.HasEnded, func(ended bool) bool { return ended })
}

func TestEndOfTLSIsFoundBehindUnreadData(t *testing.T) {
	server, client := securePair(t)
	r := frame.NewTLSReader(server.Conn)
	var sent, got []byte
	// Two bytes make a record of the same size as the alert.
	for i, size := range []int{2, 20_000, 2, 100} {
		data := bytes.Repeat([]byte{byte(i)}, size)
		if _, err := client.Write(data); err != nil {
			t.Fatal(err)
		}
		sent = append(sent, data...)
		if r.HasEnded() {
			t.Fatalf("the session has ended after %d bytes", len(sent))
		}
		first := make([]byte, 1)
		if _, err := io.ReadFull(r, first); err != nil {
			t.Fatal(err)
		}
		got = append(got, first...)
	}
	if err := client.Conn.(*tls.Conn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	awaitEnd(t, r)
	if unread, _ := poll.Unread(server.Conn); unread == 0 {
		t.Error("the socket is empty, so no poller would report the data")
	}
	rest, err := io.ReadAll(r)
	if got = append(got, rest...); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d bytes were read, and %d sent: %v", len(got), len(sent), err)
	}
	if unread, _ := poll.Unread(server.Conn); unread != 0 {
		t.Errorf("%d bytes are left in the socket", unread)
	}
}

func TestSearchForTheEndOfTLSDoesNotDisturbReads(t *testing.T) {
	server, client := securePair(t)
	r := frame.NewTLSReader(server.Conn)
	read := make(chan []byte)
	go func() {
		all, _ := io.ReadAll(r) // an error leaves too few bytes
		read <- all
	}()
	var sent []byte
	for i := range 60 {
		if _, err := client.Write(numbered(i)); err != nil || r.HasEnded() {
			t.Errorf("the session has ended after %d messages: %v", i, err)
		}
		sent = append(sent, numbered(i)...)
	}
	if err := client.Conn.(*tls.Conn).CloseWrite(); err != nil {
		t.Error(err)
	}
	awaitEnd(t, r)
	if got := <-read; !bytes.Equal(got, sent) {
		t.Errorf("%d bytes were read, and %d sent", len(got), len(sent))
	}
}

package httpapi

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Sending or receiving a large value may take any time while it makes progress.
func TestSlowProgress(t *testing.T) {
	const (
		size  = 8 << 20
		piece = progressBytes / 4
		pause = progressTimeout / 5 // nearly 1 MiB a minute, so the value takes more than six minutes
	)
	value := strings.Repeat("v", size)
	synctest.Test(t, func(t *testing.T) {
		f := &fake{result: clientop.Result{Code: contract.CodeOK}}
		s := newServer(f)
		s.Limits.MaxValueBytes = size
		l := newPipeListener()
		served := make(chan error, 1)
		go func() { served <- s.Serve(l) }()
		conn := l.dial()
		in := bufio.NewReader(conn)
		began := time.Now()
		_, _ = fmt.Fprintf(conn, "PUT /v1/kv/k HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n", size)
		for sent := 0; sent < size; sent += piece {
			if _, err := io.WriteString(conn, value[sent:sent+piece]); err != nil {
				t.Fatalf("after %v: %v", time.Since(began), err)
			}
			time.Sleep(pause)
		}
		resp, err := http.ReadResponse(in, nil)
		if err != nil || resp.StatusCode != http.StatusNoContent || string(f.asked.Value) != value {
			t.Fatalf("after %v: %v, %v", time.Since(began), resp, err)
		}
		_ = resp.Body.Close()

		f.result = found(siblings(value))
		began = time.Now()
		_, _ = io.WriteString(conn, "GET /v1/kv/k HTTP/1.1\r\nHost: x\r\n\r\n")
		if resp, err = http.ReadResponse(in, nil); err != nil {
			t.Fatal(err)
		}
		for got := 0; got < size; got += piece {
			if _, err := io.CopyN(io.Discard, resp.Body, piece); err != nil {
				t.Fatalf("after %v: %v", time.Since(began), err)
			}
			time.Sleep(pause)
		}
		_ = resp.Body.Close()
		if took := time.Since(began); took < writeTimeout {
			t.Errorf("the response took only %v", took)
		}
		if err := s.Stop(t.Context()); err != nil {
			t.Error(err)
		}
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
}

// The connection of a client that stops reading a large response is closed.
func TestStalledAnswer(t *testing.T) {
	f := &fake{result: found(siblings(strings.Repeat("v", 4<<20)))}
	synctest.Test(t, func(t *testing.T) {
		s := newServer(f)
		l := newPipeListener()
		served := make(chan error, 1)
		go func() { served <- s.Serve(l) }()
		conn := l.dial()
		_, _ = io.WriteString(conn, "GET /v1/kv/k HTTP/1.1\r\nHost: x\r\n\r\n")
		if _, err := io.CopyN(io.Discard, conn, 1<<10); err != nil {
			t.Fatal(err)
		}
		time.Sleep(progressTimeout + time.Second)
		if n, _ := io.Copy(io.Discard, conn); n > progressBytes {
			t.Errorf("the client got %d more bytes after the pause", n)
		}
		if !s.bodies.bytes.Reserve(0, rules.MaxHeldBytes) {
			t.Error("the response still holds memory")
		}
		if err := s.Stop(t.Context()); err != nil {
			t.Error(err)
		}
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
}

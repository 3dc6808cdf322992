package tcpframes

import (
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
	"github.com/dynamo-kv/dynamo/internal/testkit/transporttest"
)

// onLoopback returns a transport that uses TCP, and its address.
func onLoopback(t *testing.T) (*transporttest.Served, sink, string) {
	t.Helper()
	s := sink{make(chan *core.Envelope, 10_000), make(chan *core.Envelope, 10_000)}
	began := time.Now()
	a := protocol(nil).Start(t, transporttest.Listen(t, ""), transport.Options{Handler: s, Mono: func() time.Duration { return time.Since(began) }})
	return a, s, a.Addr
}

func apply(req, size int) *core.Envelope {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // it cannot be compressed
	actor := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 1, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, actor, version.Write{ID: version.WriteID{1}, Timestamp: 1, Data: data})
	return &core.Envelope{
		From: "n1", To: "n2", Req: core.ReqID(req), Deadline: id.MaxMessageAge, Msg: &core.Apply{Key: kvstore.NewKey("k"), Set: set},
	}
}

// Flush sends queued envelopes in order, whichever goroutine calls it.
func TestFlush(t *testing.T) {
	a, _, _ := onLoopback(t)
	_, to, addr := onLoopback(t)
	const rounds, each = 500, 3
	for round := range rounds {
		for i := range each {
			if !a.Queue(addr, apply(round*each+i, 100)) {
				t.Fatal("an envelope is refused")
			}
		}
		a.Flush(addr)
		if round == 0 {
			<-to.delivered // it is connected now
		}
	}
	for i := 1; i < rounds*each; i++ {
		if e := <-to.delivered; e.Req != core.ReqID(i) {
			t.Fatalf("envelope %d arrives after %d", e.Req, i-1)
		}
	}
}

// A peer that does not read blocks no sender. When it reads again, it gets all queued
// envelopes.
func TestFlushNeverWaits(t *testing.T) {
	a, _, _ := onLoopback(t)
	ln := transporttest.Listen(t, "")
	defer func() { _ = ln.Close() }()
	const envelopes, size = 200, 100 << 10
	a.Queue(ln.Addr().String(), apply(0, size))
	a.Flush(ln.Addr().String())
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if _, err := io.ReadFull(conn, make([]byte, len(Preface))); err != nil {
		t.Fatal(err)
	}
	peer, hello := frame.NewConn(conn, maxFrame), wire.EncodeHello("n2")
	copy(peer.Alloc(len(hello)), hello)
	if err := peer.Send(); err != nil {
		t.Fatal(err)
	}
	var d wire.Decoder
	var local expander
	next := 0
	read := func() {
		b, err := peer.Next()
		if err == nil {
			b, err = local.unpack(b)
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := d.Decode(0, b, func(e *core.Envelope) {
			if e.Req != core.ReqID(next) {
				t.Errorf("envelope %d comes after %d", e.Req, next-1)
			}
			next++
		}); err != nil {
			t.Fatal(err)
		}
	}
	read()
	for i := 1; i < envelopes; i++ { // 20 MB, more than a socket buffer holds
		if !a.Queue(ln.Addr().String(), apply(i, size)) {
			t.Fatalf("envelope %d is refused", i)
		}
		a.Flush(ln.Addr().String())
	}
	for next < envelopes {
		read()
	}
}

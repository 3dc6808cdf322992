package transporttest

import (
	"bytes"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// siblings returns a set with a version for each value.
func siblings(values ...[]byte) version.Siblings {
	var s version.Siblings
	actor := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 1, Seq: 1}}
	for _, data := range values {
		s, _ = s.Put(version.Clock{}, actor, version.Write{Data: data})
	}
	return s
}

// A request and its reply arrive unchanged.
func testRequestAndReply(t *testing.T, network *loopback) {
	a, b := start(t, network, "", 0), start(t, network, "", 0)
	sent := a.request(7, &core.Apply{Key: kvstore.NewKey("key"), Set: siblings(make([]byte, 100), bytes.Repeat([]byte{1}, 100))})
	sent.Partition = 3
	sent.Stamp = core.Stamp{Layout: ring.Name{Number: 4, Digest: 5}, Phase: core.PhaseCopy}
	a.send(t, b.Addr, sent)

	got := b.awaitDelivered(t)
	apply, ok := got.Msg.(*core.Apply)
	if !ok || apply.Key.String() != "key" || !apply.Set.Equal(sent.Msg.(*core.Apply).Set) {
		t.Errorf("the message %#v is not the one that was sent", got.Msg)
	}
	want := *sent
	want.Msg, want.Deadline = got.Msg, got.Deadline
	if *got != want {
		t.Errorf("the envelope is %+v, want %+v", *got, want)
	}

	b.send(t, a.Addr, b.reply(7, &core.Applied{}))
	if e := a.awaitDelivered(t); e.Req != 7 || !e.Reply {
		t.Errorf("the reply is %+v", e)
	}
	requireNone(t, "returned", a.failed)
	requireNone(t, "returned", b.failed)
	a.Close() // so that the counts do not change any more
	b.Close()
	if s := a.Stats().Sent; s.Envelopes != 1 || s.Messages != 1 || s.Bytes == 0 || s != b.Stats().Received {
		t.Errorf("sent %+v, and the peer has received %+v", s, b.Stats().Received)
	}
}

// Envelopes from one goroutine to one node arrive in order.
func testOrderIsKept(t *testing.T, network *loopback) {
	const senders, each = 4, 2000
	a, b := start(t, network, "", 0), start(t, network, "", 0)
	var wg sync.WaitGroup
	for s := range uint64(senders) {
		wg.Go(func() {
			for n := range uint64(each) {
				if !a.Send(b.Addr, a.request(s<<32|n, &core.Read{Key: kvstore.NewKey("k")})) {
					t.Errorf("envelope %d of sender %d is not accepted", n, s)
				}
			}
		})
	}
	var next [senders]uint64
	for range senders * each {
		e := b.awaitDelivered(t)
		s, n := uint64(e.Req)>>32, uint64(e.Req)&(1<<32-1)
		if n != next[s] {
			t.Fatalf("got envelope %d of sender %d, want %d", n, s, next[s])
		}
		next[s]++
	}
	wg.Wait()
	if s := a.Stats().Sent; s.Envelopes != senders*each || s.Messages > s.Envelopes {
		t.Errorf("sent %+v, want %d envelopes", s, senders*each)
	}
}

// If several nodes send to all others at the same time, each envelope arrives once.
func testEveryoneToEveryone(t *testing.T, network *loopback) {
	const nodes, goroutines, each = 4, 3, 100
	var all [nodes]*node
	for i := range all {
		all[i] = start(t, network, "", time.Duration(i)*time.Hour)
	}
	var wg sync.WaitGroup
	for i, from := range all {
		for g := range goroutines {
			wg.Go(func() {
				for n := range each {
					for j, to := range all {
						req := uint64(((i*nodes+j)*goroutines+g)*each + n)
						if i != j && !from.Send(to.Addr, from.request(req, &core.Apply{Key: kvstore.NewKey("k"), Set: siblings(make([]byte, 100))})) {
							t.Errorf("envelope %d is not accepted", req)
						}
					}
				}
			})
		}
	}
	wg.Wait()
	for j, to := range all {
		seen := map[core.ReqID]bool{}
		for range (nodes - 1) * goroutines * each {
			e := to.awaitDelivered(t)
			if receiver := int(e.Req) / each / goroutines % nodes; receiver != j || seen[e.Req] {
				t.Fatalf("node %d gets envelope %d, seen before: %v", j, e.Req, seen[e.Req])
			}
			seen[e.Req] = true
		}
	}
}

// A deadline has the same remaining time at both nodes, even if their clocks differ. No
// message gets more than M.
func testDeadlinesAreCarried(t *testing.T, network *loopback) {
	a, b := start(t, network, "", time.Hour), start(t, network, "", 10*time.Minute)
	for _, c := range []struct{ given, most time.Duration }{
		{20 * time.Second, 20 * time.Second},
		{id.MaxMessageAge, id.MaxMessageAge},
		{time.Hour, id.MaxMessageAge},
		{core.Never - time.Hour, id.MaxMessageAge},
	} {
		e := a.request(1, &core.Read{Key: kvstore.NewKey("k")})
		before := a.mono()
		e.Deadline = before + c.given
		if c.given > time.Hour {
			e.Deadline = core.Never
		}
		a.send(t, b.Addr, e)
		got := b.awaitDelivered(t)
		left, took := got.Deadline-b.mono(), a.mono()-before
		if left > c.most || left < c.most-2*took {
			t.Errorf("a remaining time of %s became %s after %s", c.given, left, took)
		}
	}
}

// A set of 32 MiB arrives complete and does not delay messages to other nodes.
func testLargeEnvelopes(t *testing.T, network *loopback) {
	long.Only(t)
	a, b, c := start(t, network, "", 0), start(t, network, "", 0), start(t, network, "", 0)
	large := siblings(make([]byte, largeValue), bytes.Repeat([]byte{1}, largeValue))
	sent := a.request(1, &core.Apply{Key: kvstore.NewKey("k"), Set: large})
	sent.Deadline = core.Never
	a.send(t, b.Addr, sent)
	a.ask(t, c.Addr, 2)
	c.expect(t, 2)
	if e := b.awaitDelivered(t); e.Req != 1 || !e.Msg.(*core.Apply).Set.Equal(large) {
		t.Errorf("envelope %d arrives, want 1 with the large set", e.Req)
	}
	a.Close() // so that the counts do not change any more
	b.Close()
	if s := a.Stats().Sent; s.Envelopes != 2 || s.Messages < 3 {
		t.Errorf("%d envelopes were sent in %d messages; want 2 envelopes and more messages, because the large one has parts", s.Envelopes, s.Messages)
	}
}

// The largest sets, which merges create after three owners were separated, arrive as
// requests and as replies, several at a time.
func testSetsOfThreeSides(t *testing.T, network *loopback) {
	long.Only(t)
	a, b := start(t, network, "", 0), start(t, network, "", 0)
	set := siblings(slices.Repeat([][]byte{make([]byte, largeValue)}, 3*id.MaxSetBytes/id.MaxValueBytes)...)
	a.send(t, b.Addr, a.request(1, &core.Apply{Key: kvstore.NewKey("k"), Set: set}))
	a.send(t, b.Addr, a.reply(2, &core.ReadReply{Set: set}))
	for range 2 {
		var got version.Siblings
		switch m := b.awaitDelivered(t).Msg.(type) {
		case *core.Apply:
			got = m.Set
		case *core.ReadReply:
			got = m.Set
		}
		if !got.Equal(set) {
			t.Errorf("a set of %d versions arrives; want %d", len(got.Versions), len(set.Versions))
		}
	}
	requireNone(t, "returned", a.failed)
}

// Small envelopes overtake large ones.
func testSmallPassesLarge(t *testing.T, network *loopback) {
	long.Only(t)
	a, b := start(t, network, "", 0), start(t, network, "", 0)
	const large, small = 1, 2
	set := siblings(make([]byte, largeValue))
	for began := time.Now(); ; {
		a.send(t, b.Addr, a.request(large, &core.Apply{Key: kvstore.NewKey("k"), Set: set}))
		a.ask(t, b.Addr, small)
		first := b.awaitDelivered(t)
		b.awaitDelivered(t)
		if first.Req == small {
			return
		}
		// The large one may have been sent before the small one, so try again.
		if time.Since(began) > patience {
			t.Fatalf("no small envelope has overtaken a large one within %s", patience)
		}
	}
}

func testTooLargeIsRefused(t *testing.T, network *loopback) {
	a, b := start(t, network, "", 0), start(t, network, "", 0)
	set := siblings(slices.Repeat([][]byte{make([]byte, id.MaxValueBytes)}, wire.MaxEnvelopeBytes/id.MaxValueBytes+1)...)
	e := a.request(1, &core.Apply{Key: kvstore.NewKey("k"), Set: set})
	if wire.Size(e) <= wire.MaxEnvelopeBytes {
		t.Fatal("the envelope is not too large")
	}
	if a.Send(b.Addr, e) {
		t.Errorf("an envelope above %d bytes is accepted", wire.MaxEnvelopeBytes)
	}
	if s := a.Stats(); s.Refused != 1 {
		t.Errorf("the stats do not count it as refused: %+v", s)
	}
	a.ask(t, b.Addr, 2)
	b.expect(t, 2)
}

// A malformed message causes an error for its sender, and does not affect the node.
func testHostileMessages(t *testing.T, network *loopback) {
	a, b := start(t, network, "", 0), start(t, network, "", 0)
	valid := encode(a.request(1, &core.Apply{Key: kvstore.NewKey("k"), Set: siblings(make([]byte, 10))}))
	for name, m := range map[string][]byte{
		"text":      []byte("GET / HTTP/1.1\r\n\r\n"),
		"zeros":     make([]byte, 1000),
		"truncated": valid[:len(valid)-3],
		"nameless":  {},
		"no key":    encode(a.request(1, &core.Read{})),
		"expired":   encode(&core.Envelope{From: "n1", Deadline: -1, Msg: &core.Applied{}}),
	} {
		t.Run(name, func(t *testing.T) {
			before := b.Stats().Invalid
			if err := network.Inject(t, b.Addr, m); err == nil {
				t.Errorf("the sender gets no error")
			}
			if n := b.Stats().Invalid - before; n != 1 {
				t.Errorf("%d messages are counted as invalid", n)
			}
		})
	}
	requireNone(t, "delivered", b.delivered)
	a.ask(t, b.Addr, 2)
	b.expect(t, 2)
}

// Messages of an unknown kind, from a newer node, are skipped. The rest arrives.
func testUnknownMessages(t *testing.T, network *loopback) {
	b := start(t, network, "", 0)
	applied := &peerpb.Envelope_Applied{Applied: &peerpb.Applied{}}
	newer, err := (&peerpb.Batch{From: "n1", Envelopes: []*peerpb.Envelope{
		{Remaining: 1}, {Req: 5, Remaining: 1, Message: applied},
	}}).MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	if err := network.Inject(t, b.Addr, newer); err != nil {
		t.Errorf("the sender gets the error %v", err)
	}
	b.expect(t, 5)
	if s := b.Stats(); s.Unknown != 1 || s.Invalid != 0 {
		t.Errorf("the stats count it as %+v", s)
	}
}

// encode returns a message with one envelope. Mono is 0 when it is sent.
func encode(e *core.Envelope) []byte {
	var enc wire.Encoder
	return enc.Encode(0, []core.Envelope{*e}, func(size int) []byte { return make([]byte, size) })
}

package transport

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

// partSender sends parts to an assembler.
type partSender struct {
	t         *testing.T
	assembler *assembler
	delivered []*core.Envelope
}

func newPartSender(t *testing.T) *partSender {
	t.Helper()
	return &partSender{t: t, assembler: newAssembler(newMemory())}
}

// encoded returns a message with a deadline of one second. Mono is 0 when it is sent.
func encoded(key []byte) []byte {
	var enc wire.Encoder
	e := core.Envelope{From: "n1", To: "n2", Deadline: time.Second, Msg: &core.Read{Key: kvstore.NewKey(key)}}
	return enc.Encode(0, []core.Envelope{e}, func(size int) []byte { return make([]byte, size) })
}

func (p *partSender) send(now time.Duration, part wire.Part) (refused, err error) {
	var d wire.Decoder
	_, refused, err = p.assembler.receive(now, &d, &part, func(e *core.Envelope) { p.delivered = append(p.delivered, e) })
	return refused, err
}

// sendAll sends a message in parts of size bytes, with a tenth of a second between them.
func (p *partSender) sendAll(from id.Node, number uint64, b []byte, size int) {
	p.t.Helper()
	for at := 0; at < len(b); at += size {
		part := wire.Part{From: from, Message: number, Size: len(b), Offset: at, Data: b[at:min(at+size, len(b))]}
		if refused, err := p.send(time.Duration(at/size)*time.Second/10, part); refused != nil || err != nil {
			p.t.Fatalf("the part at %d: %v, %v", at, refused, err)
		}
	}
}

func (p *partSender) requireNoMemory() {
	p.t.Helper()
	if m := p.assembler.memory; m.taken != 0 || len(m.peers) > 0 || len(p.assembler.messages) > 0 {
		p.t.Errorf("%d bytes are reserved, %v", m.taken, m.peers)
	}
}

func TestMessageIsJoined(t *testing.T) {
	p := newPartSender(t)
	key := bytes.Repeat([]byte("k"), id.MaxKeyBytes)
	p.sendAll("n1", 1, encoded(key), 300)
	p.sendAll("n1", 2, encoded(key), 1<<20)
	if len(p.delivered) != 2 {
		t.Fatalf("%d envelopes are delivered; want 2", len(p.delivered))
	}
	for _, e := range p.delivered {
		if !bytes.Equal(e.Msg.(*core.Read).Key.Bytes(), key) || e.Deadline != time.Second {
			t.Errorf("the envelope %+v arrives; its deadline counts from the first part", e)
		}
	}
	p.requireNoMemory()
}

// Parts of several messages may arrive mixed, even if two peers use the same message
// number.
func TestMixedParts(t *testing.T) {
	p := newPartSender(t)
	b := encoded([]byte("key"))
	for at := range b {
		for _, from := range []id.Node{"n1", "n2"} {
			for number := range uint64(2) {
				part := wire.Part{From: from, Message: number, Size: len(b), Offset: at, Data: b[at : at+1]}
				if refused, err := p.send(0, part); refused != nil || err != nil {
					t.Fatal(refused, err)
				}
			}
		}
	}
	if len(p.delivered) != 4 {
		t.Errorf("%d envelopes are delivered; want 4", len(p.delivered))
	}
	p.requireNoMemory()
}

func TestMissingPartRefusesTheMessage(t *testing.T) {
	data := []byte("abc")
	first := wire.Part{From: "n1", Message: 1, Size: 9, Data: data}
	for name, second := range map[string]wire.Part{
		"a gap":         {From: "n1", Message: 1, Size: 9, Offset: 6, Data: data},
		"the same part": first,
		"another size":  {From: "n1", Message: 1, Size: 8, Offset: 3, Data: data},
		"no first part": {From: "n1", Message: 2, Size: 9, Offset: 3, Data: data},
	} {
		p := newPartSender(t)
		if refused, err := p.send(0, first); refused != nil || err != nil {
			t.Fatal(refused, err)
		}
		if refused, err := p.send(0, second); !errors.Is(refused, errMissing) || err != nil {
			t.Errorf("%s: %v, %v", name, refused, err)
		}
		p.assembler.close()
		p.requireNoMemory()
	}
}

func TestMalformedWhole(t *testing.T) {
	p := newPartSender(t)
	refused, err := p.send(0, wire.Part{From: "n1", Message: 1, Size: 3, Data: []byte("abc")})
	if refused != nil || !errors.Is(err, wire.ErrInvalid) {
		t.Errorf("%v, %v", refused, err)
	}
	p.requireNoMemory()
}

// The memory of a message is released when its sender cancels it, or a minute after its
// first part.
func TestIncompleteMessagesAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPartSender(t)
		first := wire.Part{From: "n1", Message: 1, Size: 9, Data: []byte("abc")}
		_, _ = p.send(0, first)
		if refused, err := p.send(0, wire.Part{From: "n1", Message: 1}); refused != nil || err != nil {
			t.Errorf("cancelled: %v, %v", refused, err)
		}
		p.requireNoMemory()
		_, _ = p.send(0, first)
		time.Sleep(maxAge + time.Second)
		synctest.Wait()
		p.requireNoMemory()
	})
}

// The memory for incomplete messages is limited for each peer and for all of them.
func TestMemoryIsBounded(t *testing.T) {
	p := newPartSender(t)
	begin := func(from id.Node, number uint64, size int) error {
		refused, err := p.send(0, wire.Part{From: from, Message: number, Size: size, Data: []byte("abc")})
		if err != nil {
			t.Fatal(err)
		}
		return refused
	}
	for _, c := range []struct {
		from   id.Node
		number uint64
		size   int
		want   string
	}{
		{"n1", 1, wire.MaxSplitBytes + 1, "the limit"},
		{"n1", 2, wire.MaxSplitBytes, ""},
		{"n1", 3, 9, "of the peer"},
		{"n2", 1, wire.MaxSplitBytes, ""},
		{"n3", 1, 9, "of all peers"},
	} {
		err := begin(c.from, c.number, c.size)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("message %d of %s with %d bytes: %v; want %q", c.number, c.from, c.size, err, c.want)
		}
	}
	for _, m := range p.assembler.messages {
		if cap(m.data) > 1<<10 {
			t.Errorf("the buffer has %d bytes after 3 have arrived", cap(m.data))
		}
	}
	p.assembler.close()
	p.requireNoMemory()
}

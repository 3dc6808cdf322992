package wire

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// A part is unchanged after encoding and decoding, as protobuf and as JSON.
func TestPartsRoundTrip(t *testing.T) {
	for name, want := range map[string]*Part{
		"a part":    {From: "n1", Message: 1 << 63, Size: 100, Offset: 97, Data: []byte("end")},
		"cancelled": {From: "n1", Message: 7},
	} {
		j, err := EncodePartJSON(want)
		if err != nil {
			t.Fatal(err)
		}
		_, fromBytes, err := decodeAll(0, EncodePart(want, alloc))
		_, fromJSON, errJSON := decodeJSON(0, j)
		if err := errors.Join(err, errJSON); err != nil {
			t.Errorf("%s is refused: %v", name, err)
			continue
		}
		for _, got := range []*Part{fromBytes.Part, fromJSON.Part} {
			if d := diff(want, got); d != "" {
				t.Errorf("%s: sent -, received +:\n%s", name, d)
			}
		}
	}
}

func TestMalformedPartsAreRefused(t *testing.T) {
	for name, b := range map[string]*peerpb.Batch{
		"no sender":      {Part: &peerpb.Part{Message: 1, Size: 3, Data: []byte("abc")}},
		"no data":        {From: "n1", Part: &peerpb.Part{Message: 1, Size: 3}},
		"data, no size":  {From: "n1", Part: &peerpb.Part{Message: 1, Data: []byte("abc")}},
		"past the end":   {From: "n1", Part: &peerpb.Part{Message: 1, Size: 3, Offset: 1, Data: []byte("abc")}},
		"far past it":    {From: "n1", Part: &peerpb.Part{Message: 1, Size: 3, Offset: 1 << 63, Data: []byte("abc")}},
		"with envelopes": {From: "n1", Part: &peerpb.Part{Message: 1}, Envelopes: []*peerpb.Envelope{{}}},
	} {
		if _, r, err := decodeAll(0, marshal(t, b)); !errors.Is(err, ErrInvalid) || r.Part != nil {
			t.Errorf("%s: %+v, %v", name, r.Part, err)
		}
	}
}

// A message that was joined from parts may be larger than others, and cannot contain a
// part.
func TestJoinedMessages(t *testing.T) {
	var d Decoder
	deliver := func(e *core.Envelope) {
		if e.Deadline != time.Hour+time.Second {
			t.Errorf("the deadline is %s; want it to count from the first part", e.Deadline)
		}
	}
	e := sampleEnvelope(t, &core.Applied{})
	e.Deadline = time.Second
	if r, err := d.DecodeJoined(time.Hour, encode(0, e), deliver); r.Delivered != 1 || err != nil {
		t.Errorf("%d envelopes, %v", r.Delivered, err)
	}
	part := EncodePart(&Part{From: "n1", Message: 1}, alloc)
	if _, err := d.DecodeJoined(0, part, deliver); !errors.Is(err, ErrInvalid) {
		t.Errorf("a part of a part: %v", err)
	}
}

func TestAnswers(t *testing.T) {
	for _, want := range []PartAnswer{{Message: 1}, {Message: 2, Refused: true}} {
		if got, err := DecodeAnswer(EncodeAnswer(want)); got != want || err != nil {
			t.Errorf("the answer %+v arrives as %+v: %v", want, got, err)
		}
	}
	long := append(EncodeAnswer(PartAnswer{Message: 1}), bytes.Repeat([]byte{batchEnvelopes<<3 | 2, 0}, 1<<20)...) // empty envelopes
	for _, b := range [][]byte{nil, EncodeHello("n1"), bytes.Repeat([]byte{0xff}, 9), long} {
		if _, err := DecodeAnswer(b); !errors.Is(err, ErrInvalid) {
			t.Errorf("%x is an answer: %v", b[:min(len(b), 20)], err)
		}
	}
}

// FuzzHello decodes what a node says about itself and about parts.
func FuzzHello(f *testing.F) {
	f.Add(EncodeHello("n1"))
	f.Add(EncodeAnswer(PartAnswer{Message: 2, Refused: true}))
	f.Fuzz(func(t *testing.T, b []byte) {
		hello, err := DecodeHello(b, nil)
		if _, invalid := id.ParseNode(string(hello.Node)); err == nil && invalid != nil || err != nil && !errors.Is(err, ErrInvalid) {
			t.Errorf("the hello %+v, %v", hello, err)
		}
		if _, err := DecodeHello(b, certs.Nodes{"n0"}); err == nil && hello.Node != "n0" {
			t.Errorf("%s speaks as n0", hello.Node)
		}
		if answer, err := DecodeAnswer(b); err != nil && !errors.Is(err, ErrInvalid) {
			t.Errorf("the answer %+v, %v", answer, err)
		}
	})
}

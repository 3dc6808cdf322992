package tcpframes

import (
	"bytes"
	"errors"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
	"github.com/dynamo-kv/dynamo/internal/testkit/documents"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// Both sides keep the same dictionary, whatever is sent.
func TestDictionary(t *testing.T) {
	long.Only(t)
	rapid.Check(t, func(t *rapid.T) {
		d := documents.New(rapid.Uint64().Draw(t, "seed"))
		s, e := new(squeezer), new(expander)
		noise := make([]byte, 4<<10)
		for i := 1; i < len(noise); i++ { // the first byte tells kinds of messages apart
			noise[i] = byte(d.Uint32())
		}
		t.Repeat(map[string]func(*rapid.T){
			"documents": func(t *rapid.T) {
				for range rapid.SampledFrom([]int{1, 10, 100}).Draw(t, "count") {
					exchange(t, s, e, d.Next())
				}
			},
			"noise": func(t *rapid.T) {
				exchange(t, s, e, noise[:rapid.IntRange(0, len(noise)).Draw(t, "size")])
			},
			"large": func(t *rapid.T) {
				exchange(t, s, e, bytes.Repeat(d.Next(), rapid.IntRange(1, 200).Draw(t, "documents")))
			},
			"aged": func(*rapid.T) {
				s.age += dictionaryAge / 2
				e.age += dictionaryAge / 2
			},
			"ping": func(*rapid.T) {
				s.ping()
				e.ping()
			},
		})
	})
}

func exchange(t rapid.TB, s *squeezer, e *expander, message []byte) (size int) {
	b := bytes.Clone(s.pack(message, 1))
	got, err := e.unpack(b)
	if err != nil || !bytes.Equal(got, message) {
		t.Fatalf("a message of %d bytes has %d after the link: %v", len(message), len(got), err)
	}
	return len(b)
}

// JSON documents take less than half their size, and random values hardly more time.
func TestSavingOfDictionary(t *testing.T) {
	d := documents.New(1)
	s, e := new(squeezer), new(expander)
	sent, values := 0, 0
	for range 5000 {
		m := d.Next()
		sent, values = sent+exchange(t, s, e, m), values+len(m)
	}
	t.Logf("documents need %.2f of their size", float64(sent)/float64(values))
	if 2*sent > values {
		t.Errorf("%d bytes are sent as %d; want at most half", values, sent)
	}
	noise := make([]byte, 1<<10)
	for i := 1; i < len(noise); i++ {
		noise[i] = byte(d.Uint32())
	}
	tried := 0
	for range 5000 {
		if s.skip == 0 {
			tried++
		}
		exchange(t, s, e, noise)
	}
	if tried > 50 {
		t.Errorf("%d of 5000 random values are compressed in vain", tried)
	}
}

// With small values, compression would cost more than it saves.
func TestSmallEnvelopesAreNotCompressed(t *testing.T) {
	d := documents.New(1)
	s := new(squeezer)
	var message []byte
	for range 100 {
		message = d.Next()
		s.pack(message, 1)
	}
	if packed := len(s.pack(message, 2)); packed >= len(message)/2 {
		t.Errorf("a message of two envelopes with %d bytes is sent as %d", len(message), packed)
	}
	if packed := len(s.pack(message, 20)); packed != len(message) {
		t.Errorf("a message of 20 envelopes with %d bytes is sent as %d", len(message), packed)
	}
}

func TestIdleDictionaryIsReleased(t *testing.T) {
	d := documents.New(1)
	s := new(squeezer)
	for range 100 {
		s.pack(d.Next(), 1)
	}
	if s.ping(); s.current == nil {
		t.Error("a ping has removed the dictionary of a busy connection")
	}
	if s.ping(); s.current != nil {
		t.Error("an idle connection keeps its dictionary")
	}
}

// FuzzExpand checks that a malformed message is refused, and that others can still be read.
func FuzzExpand(f *testing.F) {
	d := documents.New(1)
	s := new(squeezer)
	var sent [][]byte
	for range 60 {
		sent = append(sent, bytes.Clone(s.pack(d.Next(), 1)))
	}
	f.Add(sent[59][1:])
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		e := new(expander)
		for _, m := range sent {
			if _, err := e.unpack(m); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := e.unpack(append([]byte{withDictionary}, b...)); err == nil && len(got) > maxFrame || err != nil && !errors.Is(err, wire.ErrInvalid) {
			t.Errorf("a message of %d bytes is accepted, with the error %v", len(got), err)
		}
	})
}

func BenchmarkDictionary(b *testing.B) {
	d := documents.New(1)
	for _, kind := range []string{"documents", "random"} {
		messages := make([][]byte, 1000)
		for i := range messages {
			messages[i] = d.Next()
			for at := 1; kind == "random" && at < len(messages[i]); at++ {
				messages[i][at] = byte(d.Uint32())
			}
		}
		b.Run(kind, func(b *testing.B) {
			s, e := new(squeezer), new(expander)
			for i := 0; b.Loop(); i++ {
				if _, err := e.unpack(s.pack(messages[i%len(messages)], 1)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

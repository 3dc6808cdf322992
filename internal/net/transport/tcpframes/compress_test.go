package tcpframes

import (
	"bytes"
	"errors"
	"runtime"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
	"github.com/dynamo-kv/dynamo/internal/testkit/documents"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// pack returns a compressed message, which later calls do not change.
func pack(tb testing.TB, p *packer, message []byte) []byte {
	tb.Helper()
	copy(p.alloc(len(message)), message)
	b, err := p.pack()
	if err != nil {
		tb.Fatal(err)
	}
	return bytes.Clone(b)
}

func beginStream() *packer {
	p := newPacker()
	p.reset()
	return p
}

// Messages of all sizes come back, and a stream that was used before can begin again.
func TestCompressedStream(t *testing.T) {
	d := documents.New(1)
	p, u := newPacker(), newUnpacker()
	for range 3 {
		p.reset()
		for _, size := range []int{1, 1000, 1000, 0, window - 1, window, window + 1, maxFrame, 1000} {
			message := make([]byte, size)
			for at := 0; at < size; {
				if at += copy(message[at:], d.Next()); at < size {
					message[at] = byte(d.Uint32())
				}
			}
			got, err := u.unpack(pack(t, p, message))
			if err != nil || !bytes.Equal(got, message) {
				t.Fatalf("a message of %d bytes has %d after the link: %v", size, len(got), err)
			}
		}
		u.reset()
	}
}

// Damage is found, and no message can make the receiver use much memory.
func TestDamagedStream(t *testing.T) {
	message := bytes.Repeat([]byte("a message that is sent again and again; "), 30)
	wide, err := zstd.NewWriter(nil, zstd.WithWindowSize(2*maxWindow))
	if err != nil {
		t.Fatal(err)
	}
	for name, damage := range map[string]func(first, second []byte) []byte{
		"no beginning":       func(_, second []byte) []byte { return second },
		"only its kind":      func(first, _ []byte) []byte { return first[:1] },
		"no size":            func(first, _ []byte) []byte { return first[:1+sumBytes] },
		"truncated":          func(first, _ []byte) []byte { return first[:len(first)-1] },
		"more than one":      func(first, _ []byte) []byte { return append(first, first[len(first)-9:]...) },
		"another checksum":   func(first, _ []byte) []byte { first[1]++; return first },
		"other data":         func(first, _ []byte) []byte { first[len(first)/2] ^= 0x10; return first },
		"a size above limit": func(first, _ []byte) []byte { return append(first[:1+sumBytes], 0xff, 0xff, 0xff, 0xff, 0x0f) },
		"a size without end": func(first, _ []byte) []byte { return append(first[:1+sumBytes], bytes.Repeat([]byte{0xff}, 20)...) },
		"a large window": func(first, _ []byte) []byte {
			var b bytes.Buffer
			wide.Reset(&b)
			_, _ = wide.Write(message)
			_ = wide.Flush()
			return append(first[:1+sumBytes+2], b.Bytes()...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			p, u := beginStream(), newUnpacker()
			b := damage(pack(t, p, message), pack(t, p, message))
			if got, err := u.unpack(b); !errors.Is(err, wire.ErrInvalid) {
				t.Errorf("a message of %d bytes is accepted, with the error %v", len(got), err)
			}
			if _, err := u.unpack(pack(t, beginStream(), message)); err != nil {
				t.Errorf("the next stream is refused: %v", err)
			}
		})
	}
}

// A stream needs a fixed amount of memory, whatever the number of its messages.
func TestMemoryOfStreams(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	const limit = 4 << 20
	d := documents.New(1)
	messages := make([][]byte, 2000)
	for i := range messages {
		messages[i] = d.Next()
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	p, u := beginStream(), newUnpacker()
	for _, m := range messages {
		copy(p.alloc(len(m)), m)
		b, err := p.pack()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := u.unpack(b); err != nil {
			t.Fatal(err)
		}
	}
	runtime.ReadMemStats(&after)
	used := after.TotalAlloc - before.TotalAlloc
	t.Logf("both sides of a stream have allocated %d KiB", used>>10)
	if used > limit {
		t.Errorf("both sides of a stream have allocated %d bytes for %d messages; want at most %d", used, len(messages), limit)
	}
}

// FuzzUnpack checks that a malformed message is refused, and that the next stream works.
func FuzzUnpack(f *testing.F) {
	message := []byte(`{"id": 1, "name": "one", "names": ["one", "one", "one"]}`)
	f.Add(pack(f, beginStream(), message)[1:])
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		u := newUnpacker()
		for _, kind := range []byte{streamBegins, streamGoesOn} {
			if got, err := u.unpack(append([]byte{kind}, b...)); err == nil && len(got) > maxFrame || err != nil && !errors.Is(err, wire.ErrInvalid) {
				t.Errorf("a message of %d bytes is accepted, with the error %v", len(got), err)
			}
		}
		if got, err := u.unpack(pack(t, beginStream(), message)); err != nil || !bytes.Equal(got, message) {
			t.Errorf("the next stream begins with %q: %v", got, err)
		}
	})
}

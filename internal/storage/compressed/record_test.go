package compressed

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// stored returns the record of a key with one value, as package replica writes it.
func stored(value []byte) []byte {
	actor := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 7, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, actor, version.Write{Timestamp: 1_700_000_000, Data: value})
	return set.AppendBinary([]byte{kvstore.RecordFormat, kvstore.EncodingRaw, 0})
}

// cart returns a shopping cart of about 1 KiB as JSON.
func cart(n uint64) []byte {
	type item struct {
		Product  string  `json:"product"`
		Quantity int     `json:"quantity"`
		Price    float64 `json:"price"`
	}
	rng := rand.New(rand.NewPCG(n, 2))
	var items []item
	for range 17 {
		items = append(items, item{fmt.Sprintf("product-%08x", rng.Uint32()), 1 + rng.IntN(9), float64(rng.IntN(1e5)) / 100})
	}
	b, err := json.Marshal(map[string]any{"customer": fmt.Sprint("customer-", n), "items": items})
	if err != nil {
		panic(err) // all fields can be encoded
	}
	return b
}

func randomBytes(n int) []byte {
	rng := rand.New(rand.NewPCG(uint64(n), 3))
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

func TestRecords(t *testing.T) {
	key := kvstore.NewKey("k")
	for _, test := range []struct {
		name  string
		key   []byte
		value []byte
		most  float64 // share of the size
	}{
		{"JSON", key.Data(), stored(cart(1)), 0.45},
		{"a hint with JSON", key.Hint(), stored(cart(2)), 0.45},
		{"zeros", key.Data(), stored(make([]byte, 1<<20)), 0.05},
		{"random", key.Data(), stored(randomBytes(1 << 10)), 1},
		{"large JSON", key.Data(), stored(bytes.Repeat(cart(3), 500)), 0.1},
		{"a large set", key.Data(), stored(slices.Concat(randomBytes(200_000), make([]byte, 200_000))), 0.6},
		{"large and random", key.Data(), stored(randomBytes(1 << 20)), 1},
		{"small", key.Data(), stored([]byte("hello hello hello")), 1},
		{"another record", kvstore.ControlKey("x"), stored(make([]byte, 1<<10)), 1},
	} {
		b := encode(test.key, test.value)
		if share := float64(len(b)) / float64(len(test.value)); share > test.most || test.most == 1 && !bytes.Equal(b, test.value) {
			t.Errorf("%s: %d bytes need %d, which is more than %v of them, or the record has changed", test.name, len(test.value), len(b), test.most)
		}
		if got, err := decode(test.key, b); err != nil || !bytes.Equal(got, test.value) {
			t.Errorf("%s: decoded as %d bytes, %v; want the %d bytes of the record", test.name, len(got), err, len(test.value))
		}
	}
}

// TestStoredRecord decodes a record that was stored earlier, because the Huffman code is part of
// the format.
func TestStoredRecord(t *testing.T) {
	const text = `{"name":"a customer","number":123456,"city":"a town","street":"a long street with trees"},`
	const before = "0102793b78ca05a52a555e638949451dc750cea68486b22637dcd4efdd9dd7aae618dda9ad6095e938ac15b76919" +
		"7681755fd0a8ccb5aafb8e74e765486d05eb1dd95c676694e0fffff638f23f7ffe9c591899254fe3ca33e6fcce0c2204"
	b, err := hex.DecodeString(before)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := decode(kvstore.NewKey("k").Data(), b); err != nil || !bytes.Equal(got, stored([]byte(strings.Repeat(text, 3)))) {
		t.Errorf("the record is decoded as %q, %v", got, err)
	}
}

func TestRoundTrip(t *testing.T) {
	key := kvstore.NewKey("k").Data()
	rapid.Check(t, func(t *rapid.T) {
		part := rapid.SliceOfN(rapid.Byte(), 0, 300).Draw(t, "part")
		value := stored(bytes.Repeat(part, rapid.IntRange(0, 9).Draw(t, "times")))
		if got, err := decode(key, encode(key, value)); err != nil || !bytes.Equal(got, value) {
			t.Fatalf("%x is decoded as %x, %v", value, got, err)
		}
	})
}

// FuzzDecode checks that no stored value makes decode panic or use too much memory.
func FuzzDecode(f *testing.F) {
	key := kvstore.NewKey("k").Data()
	f.Add(encode(key, stored(cart(1))))
	f.Add([]byte{kvstore.RecordFormat, kvstore.EncodingS2, 0xff, 0xff, 0xff, 0x1f})
	f.Add([]byte{kvstore.RecordFormat, kvstore.EncodingHuffman, 0xff, 0x1f, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		if got, err := decode(key, b); err == nil && len(got) > id.MaxSetBytes && len(b) < 100 {
			t.Errorf("%d bytes are decoded as %d", len(b), len(got))
		}
	})
}

func BenchmarkRecords(b *testing.B) {
	key := kvstore.NewKey("k").Data()
	for name, value := range map[string][]byte{"json": stored(cart(1)), "random": stored(randomBytes(1 << 10)), "small": stored([]byte("hello"))} {
		packed := encode(key, value)
		b.Run("encode/"+name, func(b *testing.B) {
			for b.Loop() {
				encode(key, value)
			}
			b.ReportMetric(float64(len(packed))/float64(len(value)), "share")
		})
		b.Run("decode/"+name, func(b *testing.B) {
			for b.Loop() {
				if _, err := decode(key, packed); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

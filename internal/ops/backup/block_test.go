package backup

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// equal compares records and blocks. An empty value equals a missing one.
func equal() cmp.Option {
	return cmp.Options{cmpopts.EquateEmpty(), cmp.Comparer(kvstore.Key.Equal), cmpopts.IgnoreUnexported(Block{})}
}

func TestBlockRoundTrip(t *testing.T) {
	c := NewCodec(1 << 20)
	rapid.Check(t, func(t *rapid.T) {
		all := drawState(t, true).blocks(rapid.IntRange(1, 10).Draw(t, "size"))
		var b []byte
		for i := range all {
			b = c.AppendBlock(b, &all[i])
		}
		in := bytes.NewReader(b)
		for i := range all {
			got, err := c.ReadBlock(in)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(&all[i], got, equal()); diff != "" {
				t.Fatal(diff)
			}
		}
		if _, err := c.ReadBlock(in); !errors.Is(err, io.EOF) {
			t.Fatalf("behind the last block: %v", err)
		}
	})
}

// TestDigest checks that the digest of a key changes exactly with its values, not with its clock.
func TestDigest(t *testing.T) {
	a := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 1, Seq: 1}}
	one, _ := version.Siblings{}.Put(version.Clock{}, a, version.Write{Data: []byte("v"), Expires: 10})
	two, _ := one.Put(version.Clock{}, a, version.Write{Data: []byte("v")})
	resolved, _ := two.Put(two.Clock, a, version.Write{Data: []byte("v")})
	deleted, _ := two.Put(two.Clock, a, version.Write{Tombstone: true})
	digests := map[uint64]string{0: "nothing"}
	for name, set := range map[string]version.Siblings{"one": one, "two": two, "resolved": resolved} {
		d := Digest(set, 5)
		if other, ok := digests[d]; ok {
			t.Errorf("%s has the digest of %s", name, other)
		}
		digests[d] = name
	}
	if d := Digest(deleted, 5); d != 0 {
		t.Errorf("a deleted key has the digest %d", d)
	}
	if d := Digest(one, 10); d != 0 {
		t.Errorf("a key whose value has ended has the digest %d", d)
	}
	if Digest(two, 5) == Digest(two, 10) {
		t.Error("the digest stays when a sibling ends")
	}
	if Digest(resolved, 5) != Digest(resolved.WithoutUnused(), 5) || Digest(two, 5) != Digest(two.Shape(), 5) {
		t.Error("the digest depends on the clock or the data")
	}
	want := []Value{{Data: []byte("v"), Expires: 10}, {Data: []byte("v")}}
	if r := RecordOf(kvstore.NewKey("k"), two, 5); !reflect.DeepEqual(r.Values, want) || r.Digest != Digest(two, 5) {
		t.Errorf("the record is %v", r)
	}
}

// FuzzReadBlock checks that no input makes the decoder fail otherwise than with an error, and that what it
// accepts is encoded again. The checksums are corrected first, so that the input reaches the decoder.
func FuzzReadBlock(f *testing.F) {
	c := NewCodec(1 << 16)
	key := kvstore.NewKey("key")
	for _, b := range []Block{
		{},
		{Partition: 3, Through: Name{Key: key}, Records: []Record{{Key: key, Digest: 7, Values: []Value{{Data: []byte("value"), Timestamp: 1}}}}},
		{Records: []Record{{Key: key}, {Key: kvstore.NewKey("\xff"), Digest: 1, Values: make([]Value, 3)}}},
		{Through: Name{2, key}, Records: []Record{{Key: key}, {Key: key, Database: 1, Digest: 1, Values: make([]Value, 1)}}},
	} {
		frame, err := readFrame(bytes.NewReader(c.AppendBlock(nil, &b)))
		if err != nil {
			f.Fatal(err)
		}
		keys, err := c.unpack(frame.section(0), frame.sums[0])
		if err != nil {
			f.Fatal(err)
		}
		values, err := c.unpack(frame.section(1), frame.sums[1])
		if err != nil {
			f.Fatal(err)
		}
		f.Add(keys, values)
	}
	f.Fuzz(func(t *testing.T, keys, values []byte) {
		if len(keys)+len(values) > 1<<16 {
			return
		}
		for _, k := range []kind{kindBlock, kindTyped, kindGuarded} {
			b, err := c.ReadBlock(bytes.NewReader(c.appendFrame(nil, k, 1, [2][]byte{keys, values})))
			if err != nil {
				continue
			}
			again, err := c.ReadBlock(bytes.NewReader(c.AppendBlock(nil, b)))
			if diff := cmp.Diff(b, again, equal()); err != nil || diff != "" {
				t.Fatal(err, diff)
			}
		}
	})
}

// FuzzReadFrame checks that no input makes the reader of frames panic.
func FuzzReadFrame(f *testing.F) {
	c := NewCodec(1 << 16)
	f.Add(c.AppendBlock(nil, &Block{}))
	f.Add(c.encodeHead(testHead(""), formatValues))
	f.Add(c.appendEnd(nil, &Totals{}, []place{{size: 100}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, _, err := c.readHead(bytes.NewReader(b)); err == nil && h.valid() != nil {
			t.Errorf("%v is accepted", h)
		}
		frame, err := readFrame(bytes.NewReader(b))
		if err != nil {
			return
		}
		_, _ = c.block(&frame)
		_, _, _ = c.decodeEnd(&frame, 0)
	})
}

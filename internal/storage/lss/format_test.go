package lss

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// drawWrites draws the writes of one frame.
func drawWrites(t *rapid.T) []logframe.Write {
	n := rapid.IntRange(1, 6).Draw(t, "writes")
	writes := make([]logframe.Write, 0, n)
	for range n {
		w := logframe.Write{
			Key:  rapid.StringN(0, 12, 40).Draw(t, "key"),
			Seq:  rapid.Uint64Range(1, 1<<62).Draw(t, "seq"),
			Kind: logframe.Kind(rapid.IntRange(0, int(logframe.Kinds)-1).Draw(t, "kind")),
		}
		if w.Kind == logframe.KindSet {
			w.Value = rapid.SliceOfN(rapid.Byte(), 0, 100).Draw(t, "value")
		}
		writes = append(writes, w)
	}
	return writes
}

// segmentOf returns a segment with these frames, and their records.
func segmentOf(s logframe.Salt, frames [][]logframe.Write) (b []byte, records []logframe.Record) {
	b = appendSegmentHeader(nil, 1, 1)
	for _, writes := range frames {
		b = logframe.AppendFrame(b, s, uint32(len(b)), writes)
		for _, w := range writes {
			records = append(records, w.Record)
		}
	}
	return b, records
}

// TestFrames checks that a segment returns the written records, and none that a former
// segment left in the file.
func TestFrames(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := logframe.NewSalt(1)
		frames := make([][]logframe.Write, rapid.IntRange(0, 5).Draw(t, "frames"))
		for i := range frames {
			frames[i] = drawWrites(t)
		}
		b, want := segmentOf(s, frames)
		end := uint32(len(b))
		before, _ := segmentOf(logframe.NewSalt(2), [][]logframe.Write{drawWrites(t)})
		b = append(b, before[logframe.SegmentHeaderBytes:]...)
		for _, sealed := range []uint32{0, end} {
			found, _ := logframe.ParseFrames(b, s, sealed)
			c, err := logframe.RecoverRecords(found, sealed)
			if err != nil {
				t.Fatal(err)
			}
			if c.End != end || !slices.Equal(c.Records, want) {
				t.Fatalf("read %v up to %d, want %v up to %d", c.Records, c.End, want, end)
			}
		}
	})
}

// TestRecoverRecords checks that a damaged frame is an error or a lost value if the log was
// durable up to its end, and a torn write otherwise.
func TestRecoverRecords(t *testing.T) {
	s := logframe.NewSalt(1)
	frames := make([][]logframe.Write, 3)
	for i := range frames {
		frames[i] = []logframe.Write{{Key: fmt.Sprint(i), Seq: uint64(i + 1), Value: []byte("value")}}
	}
	original, records := segmentOf(s, frames)
	second := records[1].Off
	for _, test := range []struct {
		name    string
		durable uint32
		records int
		damaged int
	}{
		{"no durable frame", 0, 1, 0},
		{"first frame durable", logframe.SegmentHeaderBytes + 1, 1, 0},
		{"all frames durable", uint32(len(original)), 3, 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := bytes.Clone(original)
			b[second] ^= 1
			found, _ := logframe.ParseFrames(b, s, 0)
			c, err := logframe.RecoverRecords(found, test.durable)
			if err != nil {
				t.Fatal(err)
			}
			if len(c.Records) != test.records || c.Damaged != test.damaged {
				t.Errorf("%d records, %d damaged; want %d, %d",
					len(c.Records), c.Damaged, test.records, test.damaged)
			}
		})
	}
	t.Run("unknown keys", func(t *testing.T) {
		b := bytes.Clone(original)
		clear(b[second-20 : second+30])
		found, _ := logframe.ParseFrames(b, s, 0)
		if _, err := logframe.RecoverRecords(found, uint32(len(b))); !errors.Is(err, storage.ErrDamaged) {
			t.Errorf("missing durable frame: %v, want ErrDamaged", err)
		}
	})
}

func TestHint(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		_, records := segmentOf(logframe.NewSalt(1), [][]logframe.Write{drawWrites(t), drawWrites(t)})
		h := newHint(7, 8, 1<<20, records)
		got, err := decodeHint(h.encode())
		if err != nil || !reflect.DeepEqual(got, h) {
			t.Fatalf("%+v, %v; want %+v", got, err, h)
		}
		f := newFilter(h.records)
		for _, r := range h.records {
			if !f.mayContain(r.Key) {
				t.Fatalf("the filter does not have %q", r.Key)
			}
		}
	})
}

// TestFilter checks the rate of false positives. If it were high, merging would keep
// tombstones forever.
func TestFilter(t *testing.T) {
	const n = 10_000
	records := make([]logframe.Record, n)
	for i := range records {
		records[i].Key = fmt.Sprint("there ", i)
	}
	f := newFilter(records)
	passed := 0
	for i := range n {
		if f.mayContain(fmt.Sprint("not there ", i)) {
			passed++
		}
	}
	if passed > n/500 {
		t.Errorf("%d of %d missing keys pass the filter", passed, n)
	}
	if filter(nil).mayContain("a") {
		t.Error("the empty filter contains a key")
	}
}

func TestManifest(t *testing.T) {
	m := manifest{{id: 1, end: 100, salt: 5}, {id: 3, salt: 6}}
	for at := -1; at < len(m.encode()); at++ {
		b := m.encode()
		if at >= 0 {
			b[at] ^= 0x40
		}
		got, damaged, err := decodeManifest(b)
		if err != nil || !slices.Equal(got, m) || damaged != (at >= 0) {
			t.Fatalf("byte %d flipped: %v, %v, %v", at, got, damaged, err)
		}
	}
}

// TestMemory measures the memory that the index needs for a key, without the bytes of
// the key. It measures an index that was loaded in order, and one that was filled key
// by key.
func TestMemory(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	const n, keyBytes, most = 200_000, 32, 80
	for _, sorted := range []bool{true, false} {
		before := heapBytes()
		x := newIndex()
		var keys arena
		for i := range n {
			at := i
			if !sorted {
				at = rand.IntN(1 << 40)
			}
			it := indexEntry{key: fmt.Sprintf("%032d", at)}
			if sorted {
				it.key = keys.add(it.key)
				x.Load(it.key, it.location)
			} else {
				x.Set(it.key, it.location)
			}
		}
		each := float64(heapBytes()-before)/float64(x.Len()) - keyBytes
		t.Logf("%.0f bytes for each key, without the key itself; sorted: %v", each, sorted)
		if each > most {
			t.Errorf("a key needs %.0f bytes in addition to its own, sorted: %v; want at most %d", each, sorted, most)
		}
		runtime.KeepAlive(x)
	}
}

// TestMemoryOfEngine measures the memory for a key in an engine that has rewritten and
// merged all values, and again after a restart. It does not count buffers and the
// records of unsealed segments, because they do not grow with the number of keys.
func TestMemoryOfEngine(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	const n, keyBytes, most = 100_000, 32, 80
	o := Options{
		FS: vfs.OS(), Logger: slog.New(slog.DiscardHandler), Background: admitAll{},
		Folder: filepath.Join(t.TempDir(), "lss"), Create: true, SegmentBytes: 1 << 20,
	}
	before := heapBytes()
	for _, start := range []string{"written", "opened"} {
		e, err := Open(o)
		if err != nil {
			t.Fatal(err)
		}
		if o.Create {
			o.Create = false
			overwrite(t, e, n, 4)
		}
		SettleMerged(e) // sealing and merging need buffers
		e.mu.Lock()
		e.spareBuffers = nil
		each := float64(heapBytes()-before)/float64(e.index.Len()) - keyBytes
		e.mu.Unlock()
		t.Logf("%s: %.0f bytes for each key, without the key itself, after %d merges", start, each, e.Stats().Compactions)
		if each > most {
			t.Errorf("%s: a key needs %.0f bytes in addition to its own; want at most %d", start, each, most)
		}
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// admitAll admits all background work at once.
type admitAll struct{}

func (admitAll) Step(int, <-chan struct{}) bool { return true }
func (admitAll) Done()                          {}

// overwrite writes n keys of 32 bytes several times, in random order.
func overwrite(t *testing.T, e *Engine, n, times int) {
	t.Helper()
	const size = 100
	done := make(chan error, 1)
	commit := func(batch []kvstore.Write, d kvstore.Durability) {
		e.Commit(batch, d, func(err error) { done <- err })
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	for range times {
		for some := range slices.Chunk(rand.Perm(n), size) {
			batch := make([]kvstore.Write, 0, size)
			for _, at := range some {
				batch = append(batch, kvstore.Write{Key: fmt.Appendf(nil, "%032d", at), Value: []byte("value")})
			}
			commit(batch, kvstore.NoSync)
		}
	}
	commit(nil, kvstore.Sync)
}

func heapBytes() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

func FuzzSegment(f *testing.F) {
	mustHaveCorpus(f, "FuzzSegment")
	f.Fuzz(func(t *testing.T, b []byte, sealed bool) {
		end := uint32(0)
		if sealed {
			end = uint32(len(b))
		}
		found, _ := logframe.ParseFrames(b, logframe.NewSalt(1), end)
		at := uint32(logframe.SegmentHeaderBytes)
		for _, s := range found {
			if s.Start != at || s.End <= s.Start || int(s.End) > len(b) {
				t.Fatalf("span from %d to %d, but the last one ended at %d; the segment has %d bytes", s.Start, s.End, at, len(b))
			}
			at = s.End
		}
		c, err := logframe.RecoverRecords(found, end)
		if err != nil {
			return
		}
		for _, r := range c.Records {
			if uint64(r.Off)+uint64(r.Size) > uint64(len(b)) {
				t.Fatalf("record after the end of the segment: %+v", r)
			}
		}
	})
}

func FuzzHint(f *testing.F) {
	mustHaveCorpus(f, "FuzzHint")
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := decodeHint(b)
		if err != nil {
			return
		}
		again, err := decodeHint(h.encode())
		if err != nil || !reflect.DeepEqual(again, h) {
			t.Fatalf("%+v becomes %+v, %v", h, again, err)
		}
	})
}

func FuzzManifest(f *testing.F) {
	mustHaveCorpus(f, "FuzzManifest")
	f.Fuzz(func(t *testing.T, b []byte) {
		m, _, err := decodeManifest(b)
		if err != nil {
			return
		}
		again, damaged, err := decodeManifest(m.encode())
		if err != nil || damaged || !slices.Equal(again, m) {
			t.Fatalf("%v becomes %v, %v", m, again, err)
		}
	})
}

// mustHaveCorpus fails if the committed fuzz inputs are missing.
func mustHaveCorpus(f *testing.F, name string) {
	f.Helper()
	found, err := os.ReadDir("testdata/fuzz/" + name)
	if err != nil || len(found) == 0 {
		f.Fatalf("no corpus: %v", err)
	}
}

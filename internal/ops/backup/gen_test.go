package backup

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// testPartitions is the number of partitions of the clusters in tests.
const testPartitions = 4

// drawRecord returns a record of one of a few keys. Its digest is 0 if the key is gone.
func drawRecord(t *rapid.T, mayBeGone bool) Record {
	r := Record{Key: kvstore.NewKey(fmt.Sprint("key-", rapid.IntRange(0, 40).Draw(t, "key")))}
	least := 1
	if mayBeGone {
		least = 0
	}
	for range rapid.IntRange(least, 3).Draw(t, "values") {
		r.Values = append(r.Values, Value{
			Type:      rapid.SampledFrom([]types.Type{types.None, types.None, types.Set, types.Map}).Draw(t, "type"),
			Data:      rapid.SliceOfN(rapid.Byte(), 0, 20).Draw(t, "data"),
			Timestamp: rapid.Int64().Draw(t, "timestamp"),
			Expires:   rapid.SampledFrom([]int64{0, 1, 1 << 62}).Draw(t, "expires"),
		})
	}
	if len(r.Values) > 0 {
		r.Digest = max(1, rapid.Uint64().Draw(t, "digest"))
	}
	return r
}

// state has records by their keys.
type state map[string]Record

func drawState(t *rapid.T, mayBeGone bool) state {
	s := state{}
	for range rapid.IntRange(0, 30).Draw(t, "records") {
		r := drawRecord(t, mayBeGone)
		s[r.Key.String()] = r
	}
	return s
}

// of returns the records of a partition in order.
func (s state) of(p ring.Partition) (out []Record) {
	for _, r := range s {
		if partitionOf(r.Key, testPartitions) == p {
			out = append(out, r)
		}
	}
	slices.SortFunc(out, func(a, b Record) int { return a.Key.Compare(b.Key) })
	return out
}

// blocks divides the records of all partitions into blocks of size records, in the order of a backup from
// several nodes.
func (s state) blocks(size int) (out []Block) {
	for p := range ring.Partition(testPartitions) {
		records := s.of(p)
		for len(records) > size {
			out = append(out, Block{Partition: p, Through: records[size-1].Name(), Records: records[:size]})
			records = records[size:]
		}
		out = append(out, Block{Partition: p, Records: records})
	}
	slices.SortStableFunc(out, func(a, b Block) int { return cmp.Compare(len(b.Records), len(a.Records)) }) // mixes partitions
	return out
}

func testHead(since string) *Head {
	return &Head{ID: newID(), Cluster: "c1", Partitions: testPartitions, Nodes: 3, Began: time.Unix(1, 0).UTC(), Since: since}
}

// fill writes blocks, and the end if they are complete.
func (w *writer) fill(t testing.TB, blocks []Block) {
	t.Helper()
	for i := range blocks {
		b := w.codec.AppendBlock(nil, &blocks[i])
		f, err := readFrame(bytes.NewReader(b))
		if err == nil {
			_, err = w.add(&f, blocks[i].Partition)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if w.left == 0 {
		if err := w.finish(time.Unix(2, 0).UTC()); err != nil {
			t.Fatal(err)
		}
	}
}

// writeFile writes a backup to a new file.
func writeFile(t testing.TB, c *Codec, h *Head, blocks []Block) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "backup")
	w, f, err := openTarget(c, path, h, true, func(Progress) {})
	if err != nil {
		t.Fatal(err)
	}
	w.fill(t, blocks)
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return path
}

func readAll(t testing.TB, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func overwrite(t testing.TB, path string, b []byte) {
	t.Helper()
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

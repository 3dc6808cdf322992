package merkle

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
	"pgregory.net/rapid"

	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

func TestDecodedTreeIsEqual(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := &treeAndModel{model: model{}}
		p.tree.depth = rapid.Uint8Range(0, 3).Draw(t, "depth")
		genChanges(t, p)
		b := p.tree.AppendBinary([]byte("before"))
		again, err := Decode(b[len("before"):])
		if err != nil {
			t.Fatal(err)
		}
		if !again.Agrees(&p.tree) || again.Depth() != p.tree.Depth() || again.Keys() != p.tree.Keys() {
			t.Fatal("the cells or the number of keys differ after decoding")
		}
		for _, l := range []Level{Root, Branches, Leaf} {
			for i := range l.Width() {
				if again.Node(l, i) != p.tree.Node(l, i) {
					t.Fatalf("level %d, node %d differs after decoding", l, i)
				}
			}
		}
		if !bytes.Equal(again.AppendBinary(nil), b[len("before"):]) {
			t.Fatal("a tree has two encodings")
		}
	})
}

// fullTree returns a tree that uses all leaves.
func fullTree() *Tree {
	t := new(Tree)
	for i := range Leaves {
		t.Add(uint32(i)<<leafShift, HashOf([]byte{byte(i), byte(i >> 8)}))
	}
	return t
}

func TestEncodedSizes(t *testing.T) {
	if n := len(fullTree().AppendBinary(nil)); n != 16562 {
		t.Errorf("a full tree takes %d bytes", n)
	}
	if n := len(new(Tree).AppendBinary(nil)); n != 1+cellsHeader+checksumBytes {
		t.Errorf("an empty tree takes %d bytes", n)
	}
}

func TestKeysOfVersion1AreEstimated(t *testing.T) {
	for _, keys := range []int64{0, 1, 100, 3000, 20_000} {
		tree := New(2)
		for i := range keys {
			h := HashOf(fmt.Append(nil, i))
			tree.Add(uint32(h[1]), h)
		}
		again, err := Decode(encodeVersion1(tree))
		if err != nil || again.Depth() != 0 || !again.Agrees(tree) {
			t.Fatalf("%d keys: the leaves differ, or %v", keys, err)
		}
		if keys == 20_000 {
			keys = manyKeys
		}
		if got := again.Keys(); got < keys*9/10 || got > keys*11/10 {
			t.Errorf("%d keys are estimated, want %d", got, keys)
		}
	}
}

// withChecksum returns body with its checksum.
func withChecksum(body ...byte) []byte {
	return binary.LittleEndian.AppendUint64(body, xxhash.Sum64(body))
}

func encodeBlock(index byte, used uint32, hashes ...Hash) []byte {
	b := binary.LittleEndian.AppendUint32([]byte{index}, used)
	for _, h := range hashes {
		b = h.AppendBinary(b)
	}
	return b
}

// encodeVersion1 returns the leaves of a tree as releases before 0.4 have saved them.
func encodeVersion1(t *Tree) []byte {
	b := []byte{leavesVersion}
	for i, block := range t.blocks {
		if used := block.used(); used != 0 {
			b = append(b, encodeBlock(byte(i), used, slices.DeleteFunc(slices.Clone(block.leaves[:]), Hash.IsZero)...)...)
		}
	}
	return withChecksum(b...)
}

func malformedTrees() map[string][]byte {
	one := Hash{1, 2}
	tree := func(blocks ...[]byte) []byte {
		return withChecksum(append([]byte{leavesVersion}, bytes.Join(blocks, nil)...)...)
	}
	withCells := func(depth byte, block []byte) []byte {
		return withChecksum(append([]byte{cellsVersion, depth, 1, 0, 0, 0, 0, 0, 0, 0}, block...)...)
	}
	broken := tree(encodeBlock(1, 1, one))
	broken[7]++
	return map[string][]byte{
		"8 bytes":                          make([]byte, 8),
		"format 9":                         withChecksum(9),
		"the checksum":                     broken,
		"it ends within a block":           tree([]byte{1, 1}),
		"block 3 where 4 to 31 may appear": tree(encodeBlock(3, 1, one), encodeBlock(3, 1, one)),
		"block 32 where 0 to 31":           tree(encodeBlock(32, 1, one)),
		"block 3 is empty":                 tree(encodeBlock(3, 0)),
		"it ends within block 3":           tree(encodeBlock(3, 3, one)),
		"a leaf of block 3 is zero":        tree(encodeBlock(3, 3, one, Hash{})),
		"it ends within its header":        withChecksum(cellsVersion, 1),
		"depth 10":                         withCells(10, nil),
		"it ends within block 4":           withCells(1, encodeBlock(4, 1, one, one)),
		"do not add up":                    withCells(1, encodeBlock(4, 1, one, one, one)),
	}
}

func TestDecodeRejectsMalformedTrees(t *testing.T) {
	for want, b := range malformedTrees() {
		tree, err := Decode(b)
		if tree != nil || !errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Fuzz(func(t *testing.T, b []byte) {
		tree, err := Decode(b)
		if err != nil {
			if tree != nil || !errors.Is(err, ErrMalformed) {
				t.Fatalf("%v, %v", tree, err)
			}
			// Fuzzing does not find checksums, so also try b with a correct one.
			b = withChecksum(append([]byte{leavesVersion + byte(len(b)%2)}, b...)...)
			if tree, err = Decode(b); err != nil {
				return
			}
		}
		got := tree.AppendBinary(nil)
		if b[0] == leavesVersion {
			got = encodeVersion1(tree)
		}
		if !bytes.Equal(got, b) {
			t.Fatalf("%x\nis encoded again as\n%x", b, got)
		}
	})
}

// TestFuzzCorpusIsCommitted checks that the seeds of FuzzDecode exist.
func TestFuzzCorpusIsCommitted(t *testing.T) {
	files, err := os.ReadDir(filepath.Join("testdata", "fuzz", "FuzzDecode"))
	if err != nil || len(files) < 5 {
		t.Errorf("%d seeds, %v", len(files), err)
	}
}

func BenchmarkEncode(b *testing.B) {
	t := fullTree()
	buf := t.AppendBinary(nil)
	b.ReportAllocs()
	for b.Loop() {
		buf = t.AppendBinary(buf[:0])
	}
}

func BenchmarkDecode(b *testing.B) {
	buf := fullTree().AppendBinary(nil)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Decode(buf); err != nil {
			b.Fatal(err)
		}
	}
}

package merkle

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"reflect"
	"testing"

	"github.com/cespare/xxhash/v2"
	"pgregory.net/rapid"
)

// model is a simple hash tree that stores the hash of each key and computes all sums
// when they are needed.
type model map[string]Hash

func (m model) node(l Level, i int) (sum Hash) {
	for key, h := range m { // the order does not matter
		leaf := leafOf(key)
		in := true
		switch l {
		case Root:
		case Branches:
			in = leaf/Fanout == i
		case Leaf:
			in = leaf == i
		}
		if in {
			sum = sum.Plus(h)
		}
	}
	return sum
}

// leafAt returns the leaf of a ring position.
func leafAt(position uint64, partitionBits uint8) int {
	return int(Offset(position, partitionBits) >> leafShift)
}

func leafOf(key string) int { return leafAt(xxhash.Sum64String(key), 0) }

func offsetOf(key string) uint32 { return Offset(xxhash.Sum64String(key), 0) }

// treeAndModel applies each change to a tree and to its model.
type treeAndModel struct {
	tree  Tree
	model model
}

func (p *treeAndModel) set(key string, h Hash) {
	p.tree.Apply(ChangeOf(offsetOf(key), p.model[key], h))
	if h.IsZero() {
		delete(p.model, key)
	} else {
		p.model[key] = h
	}
}

// genChanges draws changes to a few keys, so that some replace or remove others.
func genChanges(t *rapid.T, p *treeAndModel) {
	for range rapid.IntRange(0, 40).Draw(t, "changes") {
		key := fmt.Sprint("key-", rapid.IntRange(0, 20).Draw(t, "key"))
		h := Hash{}
		if rapid.IntRange(0, 3).Draw(t, "remove") > 0 {
			h = Hash{rapid.Uint64Min(1).Draw(t, "low"), rapid.Uint64().Draw(t, "high")}
		}
		p.set(key, h)
	}
}

func TestTreeEqualsModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := &treeAndModel{model: model{}}
		genChanges(t, p)
		for _, l := range []Level{Root, Branches, Leaf} {
			for i := range l.Width() {
				if got, want := p.tree.Node(l, i), p.model.node(l, i); got != want {
					t.Fatalf("level %d, node %d: %x, want %x", l, i, got, want)
				}
			}
		}
		if p.tree.Keys() != int64(len(p.model)) {
			t.Fatalf("the tree counts %d of %d keys", p.tree.Keys(), len(p.model))
		}
		if p.tree.Root() != p.tree.Node(Root, 0) {
			t.Fatal("Root and Node return different roots")
		}
	})
}

// TestDiffFindsDifferentLeaves compares two trees level by level, as owners do.
func TestDiffFindsDifferentLeaves(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := &treeAndModel{model: model{}}, &treeAndModel{model: model{}}
		genChanges(t, a)
		for key, h := range a.model { // any order gives the same tree
			b.set(key, h)
		}
		genChanges(t, b)
		nodes := []uint32{0}
		for _, l := range []Level{Root, Branches, Leaf} {
			var differ []uint32
			for _, n := range nodes {
				if a.tree.Node(l, int(n)) != b.tree.Node(l, int(n)) {
					differ = append(differ, n)
				}
			}
			nodes = differ
			if l == Leaf {
				break
			}
			var below []uint32
			for _, n := range differ {
				below = Children(below, n)
			}
			nodes = below
		}
		want := map[uint32]bool{}
		for i := range 21 {
			if key := fmt.Sprint("key-", i); a.model[key] != b.model[key] {
				want[uint32(leafOf(key))] = true
			}
		}
		if len(nodes) != len(want) {
			t.Fatalf("%d leaves differ, the comparison found %v", len(want), nodes)
		}
		for _, n := range nodes {
			if !want[n] {
				t.Fatalf("the comparison found leaf %d, which does not differ", n)
			}
		}
	})
}

func TestHashesCanBeAddedAndSubtracted(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		gen := func(label string) Hash {
			return Hash{rapid.Uint64().Draw(t, label), rapid.Uint64().Draw(t, label)}
		}
		a, b, c := gen("a"), gen("b"), gen("c")
		if a.Plus(b) != b.Plus(a) || a.Plus(b).Plus(c) != a.Plus(b.Plus(c)) {
			t.Fatal("sums depend on the order")
		}
		if a.Plus(b).Minus(b) != a || a.Minus(b).Plus(b) != a || !a.Minus(a).IsZero() {
			t.Fatal("subtracting a hash does not undo adding it")
		}
	})
}

// TestKeyCountedTwiceIsVisible checks that equal hashes do not cancel out, as they
// would with XOR.
func TestKeyCountedTwiceIsVisible(t *testing.T) {
	h := HashOf([]byte("key"))
	var once, thrice Tree
	once.Add(7, h)
	for range 3 {
		thrice.Add(7, h)
	}
	if once.Root() == thrice.Root() || h.Plus(h).IsZero() {
		t.Error("a key that is counted three times has the same root as one that is counted once")
	}
	if max := (Hash{^uint64(0), 0}); max.Plus(Hash{1, 0}) != (Hash{0, 1}) {
		t.Error("the low half does not carry into the high one")
	}
}

func TestHalvesOfAHashDiffer(t *testing.T) {
	var b [8]byte
	for i := range uint64(1000) {
		binary.LittleEndian.PutUint64(b[:], i)
		if h := HashOf(b[:]); h[0] == h[1] || h[0] != xxhash.Sum64(b[:]) {
			t.Fatalf("hash %x of %d", h, i)
		}
	}
}

// TestLeafRanges checks that the range of a leaf has exactly the positions of this
// leaf.
func TestLeafRanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		partitionBits := uint8(rapid.IntRange(0, 16).Draw(t, "partition bits"))
		position := rapid.Uint64().Draw(t, "position")
		size := ^uint64(0) >> partitionBits
		first := position &^ size
		leaf := leafAt(position, partitionBits)
		from, to := LeafSpan(uint32(leaf)).Positions(first, first+size)
		if position < from || position > to {
			t.Fatalf("position %x belongs to leaf %d, whose range is %x to %x", position, leaf, from, to)
		}
		if leafAt(from, partitionBits) != leaf || leafAt(to, partitionBits) != leaf {
			t.Fatalf("the first or last position of leaf %d belongs to another leaf", leaf)
		}
		if leaf == 0 && from != first || leaf == Leaves-1 && to != first+size {
			t.Fatalf("leaf %d has the range %x to %x, the partition %x to %x", leaf, from, to, first, first+size)
		}
	})
}

func TestLevels(t *testing.T) {
	if Root.Width() != 1 || Branches.Width() != Fanout || Leaf.Width() != Leaves || Level(3).Width() != 0 {
		t.Error("wrong widths")
	}
	if got := Children(nil, 3); len(got) != Fanout || got[0] != 3*Fanout || got[Fanout-1] != 4*Fanout-1 {
		t.Errorf("the children of 3 are %v", got)
	}
	var empty Tree
	if !empty.Node(Branches, 5).IsZero() || !empty.Node(Leaf, 5).IsZero() || !empty.Node(Level(9), 0).IsZero() {
		t.Error("an empty tree has a nonzero hash")
	}
}

func BenchmarkChange(b *testing.B) {
	for _, depth := range []uint8{0, 6, MaxDepth} {
		b.Run(fmt.Sprintf("depth=%d", depth), func(b *testing.B) {
			t, h := New(depth), HashOf([]byte("key"))
			b.ReportAllocs()
			for offset := uint32(0); b.Loop(); offset += 0x9e3779b1 {
				t.Add(offset, h)
			}
		})
	}
}

func BenchmarkHashOf(b *testing.B) {
	for _, size := range []int{64, 128} {
		b.Run(fmt.Sprintf("bytes=%d", size), func(b *testing.B) {
			buf := make([]byte, size)
			b.ReportAllocs()
			b.SetBytes(int64(size))
			for b.Loop() {
				HashOf(buf)
			}
		})
	}
}

// TestMemoryOfATree checks the sizes that doc.go states, for 64-bit machines.
func TestMemoryOfATree(t *testing.T) {
	if bits.UintSize != 64 {
		t.Log("the sizes are those of 64 bits")
		return
	}
	empty, leaves := reflect.TypeFor[Tree]().Size(), reflect.TypeFor[block]().Size()
	if empty != 288 || empty+Fanout*leaves != 17952 {
		t.Errorf("an empty tree takes %d bytes, a full one %d", empty, empty+Fanout*leaves)
	}
}

package merkle

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// cell computes the cell of a span from the keys.
func (m model) cell(s Span) (c Cell) {
	for key, h := range m {
		if x := offsetOf(key); s.Contains(x) {
			c.Sum += h[0]
			c.Weighted += h[0] * uint64(x)
		}
	}
	return c
}

func TestCellsEqualModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := &treeAndModel{model: model{}, tree: *New(rapid.Uint8Range(1, MaxDepth).Draw(t, "depth"))}
		genChanges(t, p)
		p.tree.Fold(rapid.Uint8Range(1, MaxDepth).Draw(t, "folded"))
		genChanges(t, p)
		depth := rapid.Uint8Range(1, p.tree.Depth()).Draw(t, "compared")
		key := fmt.Sprint("key-", rapid.IntRange(0, 20).Draw(t, "key"))
		leaf := uint32(leafOf(key))
		for i, got := range p.tree.AppendCells(nil, leaf, depth) {
			if want := p.model.cell(CellSpan(leaf, depth, i)); got != want {
				t.Fatalf("cell %d is %x, want %x", i, got, want)
			}
		}
		if span := SpanAt(offsetOf(key), depth); p.tree.Contradicts(span, Hash{}, p.model.cell(span)) ||
			!p.tree.Contradicts(span, Hash{}, p.model.cell(span).Plus(Cell{0, 1})) {
			t.Fatal("Contradicts is wrong about a cell")
		}
		if p.tree.Weighted() != p.model.cell(Span{0, 1<<32 - 1}).Weighted {
			t.Fatal("the weighted sum of the tree is wrong")
		}
	})
}

func TestOneKeyIsLocated(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		x := rapid.Uint32().Draw(t, "offset")
		zeros := rapid.IntRange(0, 63).Draw(t, "trailing zeros")
		by := Hash{(rapid.Uint64().Draw(t, "hash") | 1) << zeros}
		others := Cell{rapid.Uint64().Draw(t, "sum"), rapid.Uint64().Draw(t, "weighted")}
		a, b := others.Plus(CellOf(x, by)), others
		if rapid.Bool().Draw(t, "swapped") {
			a, b = b, a
		}
		if got, ok := Locate(a, b, SpanAt(x, 1)); ok != (zeros <= 32) || ok && got != x {
			t.Fatalf("offset %d, %v", got, ok)
		}
		if _, ok := Locate(a, b, SpanAt(x^1<<31, 1)); ok {
			t.Fatal("the key is located outside its cell")
		}
	})
}

func TestSeveralKeysAreNotLocated(t *testing.T) {
	span := CellSpan(0, 1, 0)
	for i := range 100_000 {
		var c Cell
		for key := range 2 + i%3 {
			h := HashOf(fmt.Append(nil, i, key))
			c = c.Plus(CellOf(uint32(h[1])&span.Last, h))
		}
		if x, ok := Locate(c, Cell{}, span); ok {
			t.Fatalf("the keys of case %d are located at %d", i, x)
		}
	}
}

func TestTreesWithAKeyInAnotherCellDoNotAgree(t *testing.T) {
	a, b := New(2), New(3)
	a.Add(1, Hash{1, 1})
	b.Add(2, Hash{1, 1})
	if a.Agrees(b) {
		t.Error("the trees agree")
	}
	if a.Fold(0); !a.Agrees(b) {
		t.Error("their leaves differ")
	}
}

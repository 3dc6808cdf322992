package antientropy

import (
	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// searchLeaves asks for the cells of the next leaves that differ, and returns false because it must wait for them. Without cells
// the whole leaves are listed.
func (a *AntiEntropy) searchLeaves(now core.Now, out *core.Out) bool {
	w := a.exchange.walk
	depth := a.local.Tree(w.partition).Depth()
	n := min(len(w.nodes), core.MaxTreeCells>>depth)
	leaves := w.nodes[:n:n]
	w.nodes = w.nodes[n:]
	if depth == 0 {
		w.spans, w.depth = leafSpans(leaves), 0
		return true
	}
	a.pool.Charge(now.Mono, &a.slot, admission.MessageCost+n*merkle.CellBytes<<depth)
	a.send(now, treeSlot, w.partition, &core.CellsAsk{Leaves: leaves, Depth: depth}, out)
	return false
}

func leafSpans(leaves []uint32) []merkle.Span {
	spans := make([]merkle.Span, len(leaves))
	for i, leaf := range leaves {
		spans[i] = merkle.LeafSpan(leaf)
	}
	return spans
}

// receiveCells compares the peer's cells with those of this node. It returns false if the answer is invalid.
func (a *AntiEntropy) receiveCells(asked *core.CellsAsk, m *core.CellsReply) bool {
	w := a.exchange.walk
	if m.Depth > asked.Depth || m.Depth > 0 && len(m.Cells) != len(asked.Leaves)<<m.Depth {
		return false
	}
	tree := a.local.Tree(w.partition)
	if m.Depth == 0 || m.Depth > tree.Depth() { // the tree may have been replaced meanwhile
		w.spans, w.depth = leafSpans(asked.Leaves), 0
		return true
	}
	w.depth = m.Depth
	var cells []merkle.Cell
	for n, leaf := range asked.Leaves {
		cells = tree.AppendCells(cells[:0], leaf, m.Depth)
		for i, local := range cells {
			w.compareCell(local, merkle.Cell(m.Cells[n<<m.Depth+i]), merkle.CellSpan(leaf, m.Depth, i))
		}
	}
	return true
}

// compareCell adds the part of a cell that must be listed: nothing, the offset of the only key that differs, or all of it.
func (w *walk) compareCell(local, remote merkle.Cell, cell merkle.Span) {
	if local == remote {
		return
	}
	offset, explainsBothSums := merkle.Locate(local, remote, cell)
	if !explainsBothSums {
		// Several keys differ, so the offset may belong to none of them. If the owners listed only that offset, no
		// exchange would ever repair these keys.
		w.spans = append(w.spans, cell)
		return
	}
	w.spans = append(w.spans, merkle.Span{First: offset, Last: offset})
	w.located = append(w.located, offset)
}

// widenLocated adds the whole cells of the offsets at which no key differed. Mostly a write has arrived meanwhile. But a tree
// may also be wrong, which its node notices only when it lists a whole cell.
func (w *walk) widenLocated() {
	for _, offset := range w.located {
		w.spans = append(w.spans, merkle.SpanAt(offset, w.depth))
	}
	w.located = nil
}

// serveCells answers a CellsAsk. It returns nil if the request is invalid.
func (a *AntiEntropy) serveCells(p ring.Partition, m *core.CellsAsk) core.Message {
	if m.Depth > merkle.MaxDepth || !areLeaves(m.Leaves, core.MaxTreeCells>>m.Depth) {
		return nil
	}
	tree := a.ownedTree(p)
	if tree == nil || min(m.Depth, tree.Depth()) == 0 {
		return &core.CellsReply{}
	}
	depth := min(m.Depth, tree.Depth())
	answer := &core.CellsReply{Depth: depth, Cells: make([]core.TreeCell, 0, len(m.Leaves)<<depth)}
	var cells []merkle.Cell
	for _, leaf := range m.Leaves {
		cells = tree.AppendCells(cells[:0], leaf, depth)
		for _, c := range cells {
			answer.Cells = append(answer.Cells, core.TreeCell(c))
		}
	}
	return answer
}

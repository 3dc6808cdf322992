package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// treeFormat is the version of the structure and the hash functions of hash trees. A
// comparison with another version is skipped as unknown, because all keys would seem to
// differ.
const treeFormat = 1

const (
	treeHashBytes = 16
	nodeBytes     = 5 // a node number as a varint

	// maxTreeMessage limits a TreeCompare, a TreeDiffer, a CellsAsk and a BucketAsk. Their numbers need
	// one byte each in a message and four in memory.
	maxTreeMessage = 2*varintBytes + 3*fieldBytes + core.MaxTreeNodes*(nodeBytes+treeHashBytes) + id.MaxKeyBytes
)

func treeSize(m core.Message) int {
	switch m := m.(type) {
	case *core.TreeCompare:
		return 2*varintBytes + 2*fieldBytes + len(m.Nodes)*nodeBytes + len(m.Hashes)*treeHashBytes
	case *core.TreeDiffer:
		return 3*fieldBytes + (len(m.Differ)+len(m.Unknown)+len(m.Elsewhere))*nodeBytes
	case *core.CellsAsk:
		return varintBytes + fieldBytes + len(m.Leaves)*nodeBytes
	case *core.CellsReply:
		return varintBytes + fieldBytes + len(m.Cells)*merkle.CellBytes
	case *core.BucketAsk:
		return 3*fieldBytes + (len(m.Leaves)+2*len(m.Spans))*nodeBytes + m.After.Len()
	case *core.BucketReply:
		size := 2 * varintBytes
		for i := range m.Keys {
			size += 3*fieldBytes + m.Keys[i].Key.Len() + treeHashBytes
		}
		return size
	}
	return 0
}

func appendHash(b []byte, h core.TreeHash) []byte {
	b = binary.LittleEndian.AppendUint64(b, h[0])
	return binary.LittleEndian.AppendUint64(b, h[1])
}

func hashOf(b []byte) core.TreeHash {
	return core.TreeHash{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])}
}

// encodeTree encodes a message of anti-entropy.
func encodeTree(out *peerpb.Envelope, m core.Message) {
	switch m := m.(type) {
	case *core.TreeCompare:
		out.Message = encodeTreeCompare(m)
	case *core.TreeDiffer:
		out.Message = encodeTreeDiffer(m)
	case *core.CellsAsk:
		out.Message = encodeCellsAsk(m)
	case *core.CellsReply:
		out.Message = encodeCellsReply(m)
	case *core.BucketAsk:
		out.Message = encodeBucketAsk(m)
	case *core.BucketReply:
		out.Message = encodeBucketReply(m)
	}
}

func encodeTreeCompare(m *core.TreeCompare) *peerpb.Envelope_TreeCompare {
	hashes := make([]byte, 0, len(m.Hashes)*treeHashBytes)
	for _, h := range m.Hashes {
		hashes = appendHash(hashes, h)
	}
	return &peerpb.Envelope_TreeCompare{TreeCompare: &peerpb.TreeCompare{
		Format: treeFormat, Level: uint32(m.Level), Nodes: m.Nodes, Hashes: hashes,
	}}
}

func encodeTreeDiffer(m *core.TreeDiffer) *peerpb.Envelope_TreeDiffer {
	return &peerpb.Envelope_TreeDiffer{TreeDiffer: &peerpb.TreeDiffer{
		Differ: m.Differ, Unknown: m.Unknown, Elsewhere: m.Elsewhere,
	}}
}

func encodeCellsAsk(m *core.CellsAsk) *peerpb.Envelope_CellsAsk {
	return &peerpb.Envelope_CellsAsk{CellsAsk: &peerpb.CellsAsk{Leaves: m.Leaves, Depth: uint32(m.Depth)}}
}

func encodeCellsReply(m *core.CellsReply) *peerpb.Envelope_CellsReply {
	cells := make([]byte, 0, len(m.Cells)*merkle.CellBytes)
	for _, c := range m.Cells {
		cells = appendHash(cells, core.TreeHash{c.Sum, c.Weighted})
	}
	return &peerpb.Envelope_CellsReply{CellsReply: &peerpb.CellsReply{Depth: uint32(m.Depth), Cells: cells}}
}

func encodeBucketAsk(m *core.BucketAsk) *peerpb.Envelope_BucketAsk {
	return &peerpb.Envelope_BucketAsk{BucketAsk: &peerpb.BucketAsk{Leaves: m.Leaves, After: m.After.Bytes(), Spans: encodeTreeSpans(m.Spans)}}
}

func encodeTreeSpans(spans []core.TreeSpan) (offsets []uint32) {
	for _, s := range spans {
		offsets = append(offsets, s.First, s.Last)
	}
	return offsets
}

func encodeBucketReply(m *core.BucketReply) *peerpb.Envelope_BucketReply {
	out := &peerpb.BucketReply{More: m.More, Pause: int64(m.Pause), Keys: make([]*peerpb.KeyHash, len(m.Keys))}
	hashes := make([]byte, 0, len(m.Keys)*treeHashBytes)
	for i := range m.Keys {
		from := len(hashes)
		hashes = appendHash(hashes, m.Keys[i].Hash)
		out.Keys[i] = &peerpb.KeyHash{Key: m.Keys[i].Key.Bytes(), Hash: hashes[from:]}
	}
	return &peerpb.Envelope_BucketReply{BucketReply: out}
}

// checkAscending checks a list of nodes, partitions or leaves. It must be short enough and
// ascend, so that there are no duplicates.
func checkAscending(what string, in []uint32, most int) error {
	if len(in) > most {
		return fmt.Errorf("there are %d %s; the limit is %d", len(in), what, most)
	}
	for i := 1; i < len(in); i++ {
		if in[i-1] >= in[i] {
			return fmt.Errorf("the %s %d and %d do not ascend", what, in[i-1], in[i])
		}
	}
	return nil
}

func treeCompare(in *peerpb.TreeCompare) (core.Message, error) {
	if in.Format != treeFormat {
		return nil, fmt.Errorf("%w: a hash tree has the format %d", errUnknown, in.Format)
	}
	const deepest = 2
	if in.Level > deepest {
		return nil, fmt.Errorf("the level of a hash tree is %d; the last one is %d", in.Level, deepest)
	}
	if err := checkAscending("nodes", in.Nodes, core.MaxTreeNodes); err != nil {
		return nil, err
	}
	if len(in.Nodes) == 0 || len(in.Hashes) != len(in.Nodes)*treeHashBytes {
		return nil, fmt.Errorf("there are %d bytes of hashes for %d nodes", len(in.Hashes), len(in.Nodes))
	}
	out := &core.TreeCompare{Level: uint8(in.Level), Nodes: in.Nodes, Hashes: make([]core.TreeHash, len(in.Nodes))}
	for i := range out.Hashes {
		out.Hashes[i] = hashOf(in.Hashes[i*treeHashBytes:])
	}
	return out, nil
}

func treeDiffer(in *peerpb.TreeDiffer) (core.Message, error) {
	for _, list := range [][]uint32{in.Differ, in.Unknown, in.Elsewhere} {
		if err := checkAscending("nodes", list, core.MaxTreeNodes); err != nil {
			return nil, err
		}
	}
	return &core.TreeDiffer{Differ: in.Differ, Unknown: in.Unknown, Elsewhere: in.Elsewhere}, nil
}

func cellsAsk(in *peerpb.CellsAsk) (core.Message, error) {
	if in.Depth == 0 || in.Depth > merkle.MaxDepth {
		return nil, fmt.Errorf("the depth of a hash tree is %d; it must be between 1 and %d", in.Depth, merkle.MaxDepth)
	}
	return &core.CellsAsk{Leaves: in.Leaves, Depth: uint8(in.Depth)}, checkAscending("leaves", in.Leaves, core.MaxTreeCells>>in.Depth)
}

func cellsReply(in *peerpb.CellsReply) (*core.CellsReply, error) {
	if in.Depth > merkle.MaxDepth {
		return nil, fmt.Errorf("the depth of cells is %d; the limit is %d", in.Depth, merkle.MaxDepth)
	}
	if n := len(in.Cells); n%merkle.CellBytes != 0 || n > core.MaxTreeCells*merkle.CellBytes {
		return nil, fmt.Errorf("there are %d bytes of cells; up to %d cells of %d bytes are allowed", n, core.MaxTreeCells, merkle.CellBytes)
	}
	out := &core.CellsReply{Depth: uint8(in.Depth)}
	out.Cells = slices.Grow(out.Cells, len(in.Cells)/merkle.CellBytes)
	for b := range slices.Chunk(in.Cells, merkle.CellBytes) {
		h := hashOf(b)
		out.Cells = append(out.Cells, core.TreeCell{Sum: h[0], Weighted: h[1]})
	}
	return out, nil
}

// treeSpans decodes the first and last offsets of spans.
func treeSpans(in []uint32) (spans []core.TreeSpan, err error) {
	if len(in)%2 != 0 || len(in) > 2*core.MaxBucketLeaves {
		return nil, fmt.Errorf("there are %d offsets; up to %d pairs are allowed", len(in), core.MaxBucketLeaves)
	}
	for pair := range slices.Chunk(in, 2) {
		spans = append(spans, core.TreeSpan{First: pair[0], Last: pair[1]})
	}
	if !core.SpansAscend(spans) {
		return nil, errors.New("the spans do not ascend")
	}
	return spans, nil
}

func bucketAsk(in *peerpb.BucketAsk) (core.Message, error) {
	if err := checkAscending("leaves", in.Leaves, core.MaxBucketLeaves); err != nil {
		return nil, err
	}
	spans, err := treeSpans(in.Spans)
	if err != nil {
		return nil, err
	}
	key, err := after(in.After)
	return &core.BucketAsk{Leaves: in.Leaves, Spans: spans, After: key}, err
}

func bucketReply(in *peerpb.BucketReply) (core.Message, error) {
	if len(in.Keys) > core.MaxBucketKeys {
		return nil, fmt.Errorf("a list has %d keys; the limit is %d", len(in.Keys), core.MaxBucketKeys)
	}
	keys, err := each(in.Keys, func(n int, k *peerpb.KeyHash) (core.KeyHash, error) {
		key, err := kvstore.ParseKey(k.Key)
		if err != nil {
			return core.KeyHash{}, fmt.Errorf("key %d of %d: %w", n, len(in.Keys), err)
		}
		if len(k.Hash) != treeHashBytes {
			return core.KeyHash{}, fmt.Errorf("the hash of key %d of %d has %d bytes; it must have %d", n, len(in.Keys), len(k.Hash), treeHashBytes)
		}
		return core.KeyHash{Key: key, Hash: hashOf(k.Hash)}, nil
	})
	return &core.BucketReply{Keys: keys, More: in.More, Pause: time.Duration(in.Pause)}, err
}

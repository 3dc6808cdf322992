package wire

import (
	"errors"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

type (
	treeCompareOf = *peerpb.Envelope_TreeCompare
	treeDifferOf  = *peerpb.Envelope_TreeDiffer
	cellsAskOf    = *peerpb.Envelope_CellsAsk
	cellsReplyOf  = *peerpb.Envelope_CellsReply
	bucketAskOf   = *peerpb.Envelope_BucketAsk
	bucketReplyOf = *peerpb.Envelope_BucketReply
)

// breakTrees returns functions that make the messages of anti-entropy malformed, by the
// expected error.
func breakTrees() map[string]breaks {
	return map[string]breaks{
		"the level of a hash tree is 3": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[treeCompareOf](t, b)
			m.TreeCompare.Level = 3
		},
		"31 bytes of hashes for 2 nodes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[treeCompareOf](t, b)
			m.TreeCompare.Hashes = m.TreeCompare.Hashes[1:]
		},
		"0 bytes of hashes for 0 nodes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[treeCompareOf](t, b)
			m.TreeCompare.Hashes, m.TreeCompare.Nodes = nil, nil
		},
		"nodes 1000 and 1000 do not ascend": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[treeCompareOf](t, b)
			m.TreeCompare.Nodes[0] = 1000
		},
		"1025 nodes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[treeDifferOf](t, b)
			m.TreeDiffer.Elsewhere = make([]uint32, core.MaxTreeNodes+1)
		},
		"nodes 2 and 1 do not ascend": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[treeDifferOf](t, b)
			m.TreeDiffer.Unknown = []uint32{2, 1}
		},
		"the depth of a hash tree is 256": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[cellsAskOf](t, b)
			m.CellsAsk.Depth = 256
		},
		"9 leaves; the limit is 8": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[cellsAskOf](t, b)
			m.CellsAsk.Leaves = make([]uint32, 9)
		},
		"the depth of cells is 10": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[cellsReplyOf](t, b)
			m.CellsReply.Depth = 10
		},
		"31 bytes of cells": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[cellsReplyOf](t, b)
			m.CellsReply.Cells = m.CellsReply.Cells[1:]
		},
		"65552 bytes of cells": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[cellsReplyOf](t, b)
			m.CellsReply.Cells = make([]byte, 16*(core.MaxTreeCells+1))
		},
		"3 offsets": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[bucketAskOf](t, b)
			m.BucketAsk.Spans = m.BucketAsk.Spans[1:]
		},
		"258 offsets": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[bucketAskOf](t, b)
			m.BucketAsk.Spans = make([]uint32, 2*(core.MaxBucketLeaves+1))
		},
		"the spans do not ascend": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[bucketAskOf](t, b)
			m.BucketAsk.Spans[2] = 1
		},
		"129 leaves": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[bucketAskOf](t, b)
			m.BucketAsk.Leaves = make([]uint32, core.MaxBucketLeaves+1)
		},
		"the key of a scan: the key has 2049 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[bucketAskOf](t, b)
			m.BucketAsk.After = longKey()
		},
		"a list has 257 keys": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[bucketReplyOf](t, b)
			m.BucketReply.Keys = make([]*peerpb.KeyHash, core.MaxBucketKeys+1)
		},
		"key 1 of 1: the key has 0 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[bucketReplyOf](t, b)
			m.BucketReply.Keys[0].Key = nil
		},
		"the hash of key 1 of 1 has 15 bytes": func(t *testing.T, b *peerpb.Batch) {
			_, m := only[bucketReplyOf](t, b)
			m.BucketReply.Keys[0].Hash = m.BucketReply.Keys[0].Hash[1:]
		},
	}
}

// Trees of another format cannot be compared. The envelope is skipped, like any message
// that only newer nodes know.
func TestTreesOfAnotherFormatAreSkipped(t *testing.T) {
	b := good(t)
	_, m := only[treeCompareOf](t, b)
	m.TreeCompare.Format = 2
	got, r, err := decodeAll(0, marshal(t, b))
	if len(got) != 0 || r != (Result{Unknown: 1}) || err != nil {
		t.Errorf("%d envelopes, %+v, %v", len(got), r, err)
	}
}

// A number needs one byte in a message and four in memory, so the length is checked before
// decoding.
func TestTreeMessagesAreBoundedBeforeTheyAreDecoded(t *testing.T) {
	for name, m := range map[string]*peerpb.Envelope{
		"compare": {Message: &peerpb.Envelope_TreeCompare{TreeCompare: &peerpb.TreeCompare{Hashes: make([]byte, maxTreeMessage)}}},
		"differ":  {Message: &peerpb.Envelope_TreeDiffer{TreeDiffer: &peerpb.TreeDiffer{Differ: make([]uint32, maxTreeMessage)}}},
		"cells":   {Message: &peerpb.Envelope_CellsAsk{CellsAsk: &peerpb.CellsAsk{Leaves: make([]uint32, maxTreeMessage)}}},
		"ask":     {Message: &peerpb.Envelope_BucketAsk{BucketAsk: &peerpb.BucketAsk{Leaves: make([]uint32, maxTreeMessage)}}},
	} {
		t.Run(name, func(t *testing.T) {
			_, _, err := decodeAll(0, marshal(t, &peerpb.Batch{From: "n1", Envelopes: []*peerpb.Envelope{m}}))
			if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "a hash tree has") {
				t.Errorf("%v", err)
			}
		})
	}
	keys := &peerpb.Envelope{Message: &peerpb.Envelope_BucketReply{
		BucketReply: &peerpb.BucketReply{Keys: make([]*peerpb.KeyHash, maxElements+1)},
	}}
	_, _, err := decodeAll(0, marshal(t, &peerpb.Batch{From: "n1", Envelopes: []*peerpb.Envelope{keys}}))
	if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "more than 32768 items, keys") {
		t.Errorf("%v", err)
	}
}

// The largest valid messages are accepted.
func TestTheLargestTreeMessagesPass(t *testing.T) {
	compare := &core.TreeCompare{Level: 2}
	differ := &core.TreeDiffer{}
	for i := range uint32(core.MaxTreeNodes) {
		n := 1<<32 - core.MaxTreeNodes + i
		compare.Nodes = append(compare.Nodes, n)
		compare.Hashes = append(compare.Hashes, core.TreeHash{^uint64(0), 1})
		differ.Differ = append(differ.Differ, n)
	}
	reply := &core.BucketReply{More: true}
	for range core.MaxBucketKeys {
		reply.Keys = append(reply.Keys, core.KeyHash{Key: kvstore.NewKey(longKey()[1:])})
	}
	ask := &core.BucketAsk{After: kvstore.NewKey(longKey()[1:])}
	for i := range uint32(core.MaxBucketLeaves) {
		ask.Leaves = append(ask.Leaves, i)
		ask.Spans = append(ask.Spans, core.TreeSpan{First: 1<<31 + i, Last: 1<<31 + i})
	}
	cells := &core.CellsReply{Depth: 1, Cells: make([]core.TreeCell, core.MaxTreeCells)}
	for _, m := range []core.Message{compare, differ, &core.CellsAsk{Leaves: compare.Nodes, Depth: 1}, cells, ask, reply} {
		e := sampleEnvelope(t, m)
		got, _, err := decodeAll(0, encode(0, e))
		if err != nil || len(got) != 1 {
			t.Errorf("%T: %v", m, err)
		}
		if Size(&e) > MaxBatchBytes {
			t.Errorf("%T takes %d bytes", m, Size(&e))
		}
	}
}

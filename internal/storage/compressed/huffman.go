package compressed

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"

	"github.com/klauspost/compress/huff0"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// An S2 block of a short record has mostly text that occurs once. A Huffman code makes it a fifth
// shorter. The code is always the same, because a code for each record would cost more time than
// all the rest. It was computed from S2 blocks of JSON documents and English text, with every byte
// at least once. It is part of the format on disk.
const huffmanTable = "49109045db04003cfe0180018001004300420042403c290203ad4c494d3209fa2422b9b2917a1eb73a85b1e434d5f7aaed15aeeceeeeeebd4ee76ee392ad1c5c7561d61d65d661783afd"

// huffmanDecoder has no state. huffmanEncoders has encoders, of which each can be used by one
// goroutine at a time.
//
//nolint:gochecknoglobals // constant
var (
	huffmanDecoder  = readHuffmanTable().Decoder()
	huffmanEncoders = sync.Pool{New: func() any { return readHuffmanTable() }}
)

func readHuffmanTable() *huff0.Scratch {
	table, err := hex.DecodeString(huffmanTable)
	if err != nil {
		panic(err) // a test decodes it
	}
	s, _, err := huff0.ReadTable(table, nil)
	if err != nil {
		panic(err)
	}
	s.Reuse = huff0.ReusePolicyMust
	return s
}

// huffmanEncode returns the record with an S2 block, or nil if its Huffman code is not shorter.
// The code follows the size of the block.
func huffmanEncode(block []byte) []byte {
	if len(block) > huff0.BlockSizeMax {
		return nil
	}
	s := huffmanEncoders.Get().(*huff0.Scratch)
	defer huffmanEncoders.Put(s)
	code, _, err := huff0.Compress1X(block, s)
	if err != nil {
		return nil // it is not compressible
	}
	b := append(make([]byte, 0, headBytes+binary.MaxVarintLen32+len(code)), kvstore.RecordFormat, kvstore.EncodingHuffman)
	return append(binary.AppendUvarint(b, uint64(len(block))), code...)
}

// huffmanDecode returns the S2 block, in the memory of buffer if it fits.
func huffmanDecode(buffer, b []byte) ([]byte, error) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > huff0.BlockSizeMax {
		return nil, errors.New("the size of its block is invalid")
	}
	if uint64(cap(buffer)) < size {
		buffer = make([]byte, 0, size)
	}
	block, err := huffmanDecoder.Decompress1X(buffer[:0:size], b[n:])
	if err == nil && uint64(len(block)) != size {
		err = fmt.Errorf("its block has %d bytes instead of %d", len(block), size)
	}
	return block, err
}

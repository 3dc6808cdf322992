package kvstore

// The value of a data key, a hint key or a guarded key begins with its format and the encoding of the rest. The machines write and
// read only EncodingRaw. A layer of the storage may compress the rest (package compressed).
const (
	RecordFormat = 1
	EncodingRaw  = 0 // plain

	// The encodings of compressed records.
	EncodingS2      = 1 // an S2 block
	EncodingHuffman = 2 // the size of an S2 block as a uvarint, and the block in a Huffman code
)

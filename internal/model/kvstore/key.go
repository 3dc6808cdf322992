package kvstore

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Key is a client's key with its ring position. It is created once, when a request or message
// enters the node, and has the format of a store key, so that nothing hashes or copies the key
// again. The zero Key stands for no key.
type Key struct{ data []byte }

// ParseKey checks the length of a client's key and returns it as a Key. It copies the bytes.
func ParseKey[T string | []byte](client T) (Key, error) {
	if err := checkKeyLength(len(client)); err != nil {
		return Key{}, err
	}
	return NewKey(client), nil
}

func checkKeyLength(bytes int) error {
	if bytes < 1 || bytes > id.MaxKeyBytes {
		return fmt.Errorf("the key has %d bytes; 1 to %d are allowed", bytes, id.MaxKeyBytes)
	}
	return nil
}

// NewKey returns the Key of a client's key whose length was already checked. It copies the
// bytes.
func NewKey[T string | []byte](client T) Key {
	b := make([]byte, KeyHeaderBytes+len(client))
	b[0] = prefixData
	copy(b[KeyHeaderBytes:], client)
	binary.BigEndian.PutUint64(b[1:], uint64(ring.Hash(b[KeyHeaderBytes:])))
	return Key{b}
}

// KeyAt returns the Key of a data key or hint key of the store. It may share its memory.
func KeyAt(storeKey []byte) Key {
	if storeKey[0] != prefixData {
		storeKey = bytes.Clone(storeKey)
		storeKey[0] = prefixData
	}
	return Key{storeKey}
}

// IsZero reports whether k is no key.
func (k Key) IsZero() bool { return k.data == nil }

// Clone returns a copy that shares no memory with k.
func (k Key) Clone() Key { return Key{bytes.Clone(k.data)} }

// Bytes returns the client's key, or nil for the zero Key. A row can have the bytes of an ordinary key; see ParseKeyOrRow.
func (k Key) Bytes() []byte {
	if k.data == nil {
		return nil
	}
	return k.data[KeyHeaderBytes:]
}

// Len returns the length of the client's key.
func (k Key) Len() int { return len(k.Bytes()) }

// String returns the client's key.
func (k Key) String() string { return string(k.Bytes()) }

// Position returns the ring position of the key.
func (k Key) Position() ring.Position { return DataPosition(k.data) }

// Equal reports whether k and o are the same key.
func (k Key) Equal(o Key) bool { return bytes.Equal(k.data, o.data) }

// Compare orders keys like the store: by position, then by their bytes.
func (k Key) Compare(o Key) int { return bytes.Compare(k.data, o.data) }

// Data returns the store key of the key's siblings. It must not be changed.
func (k Key) Data() []byte { return k.data }

// Hint returns the store key of the key's hint record.
func (k Key) Hint() []byte {
	b := bytes.Clone(k.data)
	b[0] = prefixHint
	return b
}

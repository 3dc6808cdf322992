package kvstore

import "encoding/binary"

// ReplacedKey names a record with the IDs of some writes that a shard has replaced lately. Package replica has its value.
type ReplacedKey struct {
	Shards, Shard int
	Record        uint64
}

const replacedKeyBytes = 1 + 2 + 2 + 8

// Bytes returns the store key.
func (k ReplacedKey) Bytes() []byte {
	b := append(make([]byte, 0, replacedKeyBytes), prefixReplaced)
	b = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(b, uint16(k.Shards)), uint16(k.Shard))
	return binary.BigEndian.AppendUint64(b, k.Record)
}

// ParseReplacedKey is the inverse of ReplacedKey.Bytes. ok is false for other store keys.
func ParseReplacedKey(b []byte) (k ReplacedKey, ok bool) {
	if !IsReplacedKey(b) {
		return k, false
	}
	return ReplacedKey{int(binary.BigEndian.Uint16(b[1:])), int(binary.BigEndian.Uint16(b[3:])), binary.BigEndian.Uint64(b[5:])}, true
}

// IsReplacedKey reports whether a store key is that of a ReplacedKey.
func IsReplacedKey(storeKey []byte) bool {
	return len(storeKey) == replacedKeyBytes && storeKey[0] == prefixReplaced
}

// AllReplaced returns the range [from, to) of all these records.
func AllReplaced() (from, to []byte) { return []byte{prefixReplaced}, []byte{prefixReplaced + 1} }

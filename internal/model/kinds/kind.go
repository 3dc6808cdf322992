package kinds

import "github.com/dynamo-kv/dynamo/internal/model/types"

// Kind is the data type of a guarded value. It is never stored or sent; KindOf derives it from what is.
type Kind uint8

// The kinds.
const (
	None Kind = iota // the key does not exist
	String
	Set
	Hash
	SortedSet
	List
	Stream

	// MaxKind is the highest Kind, for tests that must cover all kinds. It must stay last.
	MaxKind Kind = iota - 1
)

// The first bytes of the stored collections. Disks and backups have these numbers, so they must not change.
const (
	fieldsFormat   = 1 // a set or hash, sorted by name
	membersFormat  = 2 // a sorted set
	insertedFormat = 3 // a small hash in another order
	listFormat     = 4
	streamFormat   = 5
)

// KindOf returns the kind of a guarded value with a stored type. It needs only the first byte of the data.
func KindOf(typ types.Type, data []byte) Kind {
	if typ == types.Map && len(data) > 0 {
		switch data[0] {
		case membersFormat:
			return SortedSet
		case listFormat:
			return List
		case streamFormat:
			return Stream
		}
	}
	// A map with the first byte of a newer release counts as a hash. Its codec then refuses it, but the key can be deleted or restored.
	return OfOrdinary(typ)
}

// OfOrdinary returns the kind as which Redis commands see an ordinary key.
func OfOrdinary(typ types.Type) Kind {
	switch typ {
	case types.Value:
		return String
	case types.Set:
		return Set
	case types.Map:
		return Hash
	case types.None:
	}
	return None
}

// Type returns the type with which the kind is stored and sent.
func (k Kind) Type() types.Type {
	switch k {
	case String:
		return types.Value
	case Set:
		return types.Set
	case Hash, SortedSet, List, Stream:
		return types.Map
	case None:
	}
	return types.None
}

// String returns the name that the HTTP API and the dynamo command show.
func (k Kind) String() string {
	switch k {
	case String:
		return "value"
	case Set:
		return "set"
	case Hash:
		return "map"
	case SortedSet:
		return "sorted set"
	case List:
		return "list"
	case Stream:
		return "stream"
	case None:
	}
	return "none"
}

// RedisName returns the reply of the command TYPE.
func (k Kind) RedisName() string {
	switch k {
	case String:
		return "string"
	case Set:
		return "set"
	case Hash:
		return "hash"
	case SortedSet:
		return "zset"
	case List:
		return "list"
	case Stream:
		return "stream"
	case None:
	}
	return "none"
}

// IsCollection reports whether the kind has members, fields, elements or entries. Other size limits apply to these kinds than to strings.
func (k Kind) IsCollection() bool {
	switch k {
	case Set, Hash, SortedSet, List, Stream:
		return true
	case None, String:
	}
	return false
}

// Len returns the number of members, fields, elements or entries in the data of a collection. It returns 0 for other kinds, and for data that this
// release cannot read.
func (k Kind) Len(data []byte) int {
	switch k {
	case Set, Hash:
		stored, _ := OpenFields(data)
		n, _ := stored.Count()
		return n
	case SortedSet:
		stored, _ := OpenMembers(data)
		return stored.Len()
	case List:
		if stored, err := OpenList(data); err == nil {
			return stored.Len()
		}
	case Stream:
		if stored, err := OpenStream(data); err == nil {
			return stored.Len()
		}
	case None, String:
	}
	return 0
}

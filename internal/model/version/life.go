package version

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// Life names a life of a key: the versions that expire together. Package expiry explains lives, and has their rules.
type Life uint64

const (
	// Unnamed is the life of all parts and counts without a name. Release 0.2 has written such versions, and changes
	// of their keys continue this life.
	Unnamed Life = 1
	// OwnLife marks a count that a put has written. Like each whole value, it begins the life that its dot names.
	OwnLife Life = 2

	setOrMapBit Life = 1 // is clear in the names of values and counters
	hashedBit   Life = 4 // keeps the names that dots give apart from Unnamed and OwnLife
	counterBit  Life = 8 // does the same for CounterLife, whose names lack hashedBit
)

// ValueLife returns the name of the life of a value that begins with this dot. Until release 0.9, counters got such names too.
func ValueLife(d Dot) Life {
	var memory [96]byte
	b := binary.AppendUvarint(appendActor(memory[:0], d.Actor, ""), d.Counter)
	return Life(xxhash.Sum64(b))&^setOrMapBit | hashedBit
}

// CounterLife returns the name of the life that an increment begins with this dot.
func CounterLife(d Dot) Life { return ValueLife(d)&^hashedBit | counterBit }

// IsCounter reports whether l is a name from CounterLife.
func (l Life) IsCounter() bool { return l&(setOrMapBit|hashedBit|counterBit) == counterBit }

// SetOrMapLife returns the name of the life of a set or map that begins with this dot.
func SetOrMapLife(d Dot) Life { return ValueLife(d) | setOrMapBit }

// IsSetOrMap reports whether l is the life of a set or map. Unnamed counts as one.
func (l Life) IsSetOrMap() bool { return l&setOrMapBit != 0 }

// IsPut reports whether a put has written v. For a count without a name, only its data says so.
func (v *Version) IsPut() bool { return !v.Tombstone && (v.Kind == Value || v.Life == OwnLife) }

// ShareFlag is set in the first byte of the data of a count that has a share. Package types has the other flags.
const ShareFlag = 1 << 3

// IsShare reports whether v, which has a birth, is a share of a counter. A count in a map can also be a put over shares. Only its
// data tells them apart, so it is not a share in a Shape.
func (v *Version) IsShare() bool {
	return v.Kind == Count && (!v.Life.IsSetOrMap() || len(v.Data) > 0 && v.Data[0]&ShareFlag != 0)
}

// LifeOf returns the life that v belongs to. v must not be a delete.
func (v *Version) LifeOf() Life {
	if v.IsPut() {
		return ValueLife(v.Dot)
	}
	return max(v.Life, Unnamed)
}

// fitsLife reports whether v has a name of a life only if its kind allows one. An expiry version must have one, and so must a birth.
func (v *Version) fitsLife() bool {
	if v.Born != 0 && v.Life <= OwnLife {
		return false
	}
	if v.Kind == Expiry {
		return v.Tombstone && v.Life != 0
	}
	return v.Life == 0 || v.Kind != Value && !v.Tombstone
}

// HasLives reports whether s has a version that names its life.
func (s Siblings) HasLives() bool {
	return slices.ContainsFunc(s.Versions, func(v Version) bool { return v.Life != 0 })
}

// CountExpiries returns the number of versions of the kind Expiry.
func (s Siblings) CountExpiries() (n int) {
	for i := range s.Versions {
		if s.Versions[i].Kind == Expiry {
			n++
		}
	}
	return n
}

// IsLink reports whether v is a link, with which a life that has lost members goes on extending others (expiry.View.Links).
func (v *Version) IsLink() bool { return v.Kind == Expiry && v.Born > 0 }

// IsLateTTL reports whether v is an expiry version that holds only for what was added to its life from the time -v.Born on
// (expiry.View.Expire). Release 0.9 takes it for a link.
func (v *Version) IsLateTTL() bool { return v.Kind == Expiry && v.Born < 0 }

// IsLifeTTL reports whether v is an expiry version that holds for its life, and so neither a link nor a late TTL.
func (v *Version) IsLifeTTL() bool { return v.Kind == Expiry && v.Born == 0 }

// IsFreshStart reports whether v is the expiry version with which a life without a TTL begins after the key was emptied
// (expiry.View.WasEmptied). No other expiry version has the dot that names its life. Its Timestamp is that of the latest TTL
// of the emptied lives.
func (v *Version) IsFreshStart() bool {
	return v.Kind == Expiry && v.Expires == 0 && v.Born == 0 && v.Life == SetOrMapLife(v.Dot)
}

// Hides reports whether expiry only hides the members, fields and shares of s. That begins with the first change by
// release 0.5 or later.
func (s Siblings) Hides() bool {
	for i := range s.Versions {
		if s.Versions[i].Born != 0 {
			return true
		}
	}
	return false
}

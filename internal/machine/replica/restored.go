package replica

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A client may remove a member that the first attempt at a write has added, while the retry adds it beyond a network partition. The
// removal has seen that write, so the member must stay out. A replica that has seen the removal therefore removes the retry's
// addition when it arrives, and the other replicas follow in their next merge.
//
// Only additions to sets are removed in this way. The retry of any other write may have replaced newer data.

// maxReplacedMembers is the size of a generation of replacedMembers. Two take about 1 MiB.
const maxReplacedMembers = 1 << 15

// replacedMembers has the hashes of the latest additions that another write has replaced, in two generations.
type replacedMembers struct {
	newer, older map[uint64]bool // never iterated
}

// additionHash names the addition of one member by one write, whichever attempt has minted it.
func additionHash(dataKey []byte, v *version.Version) uint64 {
	var b [len(v.WriteID) + 16]byte
	n := copy(b[:], v.WriteID[:])
	binary.BigEndian.PutUint64(b[n:], xxhash.Sum64(dataKey))
	binary.BigEndian.PutUint64(b[n+8:], xxhash.Sum64(v.Data))
	return xxhash.Sum64(b[:])
}

// add notes the additions that a change of a key has replaced.
func (m *replacedMembers) add(dataKey []byte, before, after version.Siblings) {
	rest := after.Versions
	for i := range before.Versions {
		v := &before.Versions[i]
		if v.Kind != version.Part {
			continue
		}
		for len(rest) > 0 && rest[0].Dot.Compare(v.Dot) < 0 {
			rest = rest[1:]
		}
		stays := len(rest) > 0 && rest[0].Dot == v.Dot
		if stays || !types.IsMember(v) || after.Clock.CancelsVersion(v) {
			continue // a cancelled addition has only made way for its own retry
		}
		if before.Clock.Dominates(after.Clock) {
			return // without a new write, the members have expired
		}
		if m.newer == nil || len(m.newer) >= maxReplacedMembers {
			m.newer, m.older = make(map[uint64]bool), m.newer
		}
		m.newer[additionHash(dataKey, v)] = true
	}
}

// withoutRestored returns a set from other nodes without the retries of additions that were replaced here.
func (r *Replica) withoutRestored(key kvstore.Key, set version.Siblings) version.Siblings {
	isRestored := func(v version.Version) bool {
		if v.Retry == 0 || !types.IsMember(&v) {
			return false
		}
		hash := additionHash(key.Data(), &v)
		return r.replacedMembers.newer[hash] || r.replacedMembers.older[hash]
	}
	if len(set.Clock.Cuts()) == 0 || !slices.ContainsFunc(set.Versions, isRestored) {
		return set
	}
	return version.Siblings{Clock: set.Clock, Versions: slices.DeleteFunc(slices.Clone(set.Versions), isRestored)}
}

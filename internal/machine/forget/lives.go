package forget

import (
	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// This file has the rules for the hidden lives of keys that stay ("Hidden lives" in the package documentation).

// hiddenLives is what a round would remove from a key.
type hiddenLives struct {
	versions version.Clock
	expired  int64  // the latest of their expiries
	digest   uint64 // 0: there are none
}

func (k *track) hiddenIn(set version.Siblings) (h hiddenLives) {
	if h.versions, h.expired = types.Removable(set, k.cutoff); h.expired != 0 {
		var few [256]byte
		h.digest = xxhash.Sum64(h.versions.AppendBinary(few[:0])) | 1
	}
	return h
}

// confirmLives reports whether an owner has the same hidden lives as the leader, also by its own clock, or another holder has nothing
// of the key. If so, it tracks the key.
func (k *track) confirmLives(key core.KeyDigest, owner bool, set version.Siblings, endedBy int64) bool {
	h, at := k.hiddenIn(set), key.Key.Position()
	same := set.IsEmpty()
	if owner {
		same = h.digest == key.Digest && h.expired <= endedBy
	}
	earlier, taken := k.digests[at] // perhaps by another key at this position
	conflict := taken && earlier != key.Digest
	if conflict || !same && !bug.On(bug.RemoveLivesUncompared) {
		return false
	}
	k.digests[at] = key.Digest
	return true
}

// forgetLives removes the hidden lives that all holders have confirmed. The clock goes on covering them, so an owner that misses the
// removal loses them in its next merge.
func (f *Forget) forgetLives(k *track, key core.KeyDigest, out *core.Out) bool {
	set, _ := f.local.Read(key.Key, out)
	h := k.hiddenIn(set)
	if h.digest == 0 || h.digest != k.digests[key.Key.Position()] {
		return false
	}
	f.local.RemoveVersions(key.Key, h.versions, out)
	return true
}

package removal

import (
	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// oldLives removes the oldest hidden lives of keys that stay ("Hidden lives" in the package documentation).
type oldLives struct{ *Remover }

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

func (oldLives) limit() int { return maxLives }

func (rm oldLives) dueSpans(now core.Now, p ring.Partition) []span {
	return []span{spanOf(p, kvstore.DueHidden, 0, rm.expiredBy(now))}
}

func (oldLives) digest(k *track, set version.Siblings) (uint64, bool) {
	digest := k.hiddenIn(set).digest
	return digest, digest != 0
}

// confirm requires that an owner has the same hidden lives as the leader, also by its own clock, and that another holder has nothing
// of the key.
func (rm oldLives) confirm(now core.Now, k *track, c candidate, _ *core.Out) bool {
	// Any holder may have the only copy of a write that extends these lives, in a hint or in its replica. If it confirmed
	// without comparing, the round would remove content that has not expired.
	if c.hinted {
		return false
	}
	h := k.hiddenIn(c.set)
	expiredBy := rm.expiredBy(now)
	if c.owner {
		agrees := h.digest == c.Digest && h.expired <= expiredBy
		return agrees && k.addDigest(c.Key, c.Digest)
	}
	return c.set.IsEmpty() && k.addDigest(c.Key, c.Digest)
}

func (oldLives) invalidates(k *track, at ring.Position, set version.Siblings) bool {
	confirmed, tracked := k.digests[at]
	differs := tracked && k.hiddenIn(set).digest != confirmed
	return k.empty || differs
}

// remove removes the hidden lives that all holders have confirmed. The clock goes on covering them, so an owner that misses the
// removal loses them in its next merge.
func (rm oldLives) remove(_ core.Now, k *track, key core.KeyDigest, set version.Siblings, out *core.Out) bool {
	h := k.hiddenIn(set)
	if h.digest == 0 || h.digest != k.digests[key.Key.Position()] {
		return false
	}
	rm.local.RemoveVersions(key.Key, h.versions, out)
	return true
}

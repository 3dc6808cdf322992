package core

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// DigestOf returns a digest of a set. It hashes the clock and the dots, which identify the data. It returns 0 if the
// data of a version was dropped, because another node may still have it.
func DigestOf(set version.Siblings) uint64 {
	if slices.ContainsFunc(set.Versions, func(v version.Version) bool { return v.Dropped }) {
		return 0
	}
	var few [256]byte
	return xxhash.Sum64(set.AppendIdentity(few[:0]))
}

package backup

import "slices"

// findDifferent returns the number of present keys in a node's answer that differ from their records. It removes the keys
// from done.DifferentKeys that do not count.
func findDifferent(records []Record, done *Restored) uint64 {
	if len(done.DifferentKeys) == 0 {
		return 0
	}
	hasTTL := make(map[string]bool)
	for i := range records {
		if records[i].HasTTL {
			hasTTL[records[i].Name().ID()] = true
		}
	}
	// A TTL begins at the import. So a key that an earlier run has written expires earlier than its line says now.
	done.DifferentKeys = slices.DeleteFunc(done.DifferentKeys, func(k DifferentKey) bool { return k.ExpiresEarlier && hasTTL[k.Name().ID()] })
	return uint64(len(done.DifferentKeys))
}

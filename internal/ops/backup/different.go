package backup

import (
	"context"
	"slices"
)

// findDifferent returns the number of present keys in a node's answer that differ from their records. It removes the keys
// from done.DifferentKeys that do not count.
func (r *restoring) findDifferent(ctx context.Context, addr string, records []Record, done *Restored) (uint64, error) {
	if done.DifferentKeys == nil {
		return r.countByDryRun(ctx, addr, records, done)
	}
	if len(done.DifferentKeys) == 0 {
		return 0, nil
	}
	hasTTL := make(map[string]bool)
	for i := range records {
		if records[i].HasTTL {
			hasTTL[records[i].Name().ID()] = true
		}
	}
	// A TTL begins at the import. So a key that an earlier run has written expires earlier than its line says now.
	done.DifferentKeys = slices.DeleteFunc(done.DifferentKeys, func(k DifferentKey) bool { return k.ExpiresEarlier && hasTTL[k.Name().ID()] })
	return uint64(len(done.DifferentKeys)), nil
}

// countByDryRun is findDifferent for a node of release 0.9, which does not name the keys. It asks what Replace would write.
func (r *restoring) countByDryRun(ctx context.Context, addr string, records []Record, done *Restored) (uint64, error) {
	if r.Replace || done.Present == 0 {
		return 0, nil
	}
	failed := make(map[string]bool)
	for _, f := range done.Failed {
		failed[f.Name().ID()] = true
	}
	answered := slices.DeleteFunc(slices.Clone(records), func(rec Record) bool { return failed[rec.Name().ID()] })
	would, err := r.send(ctx, addr, answered, true, true)
	if err != nil {
		return 0, err
	}
	if len(would.Failed) > 0 {
		return 0, &answerError{addr, would.Failed[0].Code, would.Failed[0].Message}
	}
	if r.DryRun { // the missing keys are still missing
		would.Written -= min(would.Written, done.Written)
	}
	return min(would.Written, done.Present), nil
}

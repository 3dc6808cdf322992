//go:build long || race

package migrate

import "github.com/dynamo-kv/dynamo/internal/model/kvstore"

// Small returns the options with such low limits that small stores need many batches
// and syncs.
func (o Options) Small() Options {
	o.limits = limits{batch: kvstore.Limit{Keys: 12, Bytes: 6 << 10}, syncBytes: 20 << 10, progressKeys: 5}
	return o
}

// BatchBytes returns the default limit of a batch in bytes.
func BatchBytes() int { return defaultLimits().batch.Bytes }

// BatchKeys returns the default limit of a batch in keys.
func BatchKeys() int { return defaultLimits().batch.Keys }

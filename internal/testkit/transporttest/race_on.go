//go:build race

package transporttest

import "github.com/dynamo-kv/dynamo/internal/model/id"

// largeValue is the size of a large value in the tests. With the race detector, a JSON
// batch of the largest values would take about twenty seconds, which is longer than the
// timeout for a batch.
const largeValue = id.MaxValueBytes / 8

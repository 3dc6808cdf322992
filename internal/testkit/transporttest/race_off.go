//go:build !race

package transporttest

import "github.com/dynamo-kv/dynamo/internal/model/id"

// largeValue is the size of a large value in the tests.
const largeValue = id.MaxValueBytes

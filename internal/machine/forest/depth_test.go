package forest

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/merkle"
)

func TestMaxDepthFitsIntoTheMemory(t *testing.T) {
	for trees := 1; trees < 3450; trees++ {
		if depth := maxDepthOf(trees, maxTreeBytes); trees*merkle.MaxBytes(depth) > maxTreeBytes {
			t.Fatalf("%d trees have depth %d", trees, depth)
		}
	}
}

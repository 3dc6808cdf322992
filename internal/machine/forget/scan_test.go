package forget

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Members must read all keys of a removal within a fixed time, so the size of the values is limited.
func TestBatchWithLargeValuesIsFull(t *testing.T) {
	set, _ := version.Siblings{}.Put(version.Clock{}, actor(1), version.Write{Data: make([]byte, maxRemovalReads/4)})
	var b batch
	for range 4 {
		if b.full() {
			t.Fatalf("the batch is full with %d large values; want 4", len(b.keys))
		}
		b.add(core.Item{Key: newKey("k"), Set: set}, 1)
	}
	if !b.full() {
		t.Errorf("the batch is not full with %d bytes of values", b.setBytes)
	}
}

package exec

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// MGET would otherwise show the key as missing.
func TestReplyHasSpaceForTheLargestValue(t *testing.T) {
	largest := clientop.GuardedValue{Type: types.Value, Version: 1, Data: make([]byte, clientop.MaxGuardedBytes)}
	c, _ := NewTable()["mget"].Parse([][]byte{[]byte("mget"), []byte("k")})
	if _, r := c.Apply(largest, Env{}); len(r.Items) != 1 || len(r.Items[0].Data) != clientop.MaxGuardedBytes {
		t.Errorf("the reply has %d items: %.80s", len(r.Items), r.Data)
	}
}

package onekey

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// MGET would otherwise show the key as missing.
func TestReplyHasSpaceForTheLargestValue(t *testing.T) {
	largest := core.GuardedValue{Type: types.Value, Version: 1, Data: make([]byte, core.MaxGuardedBytes)}
	c, _ := NewTable()["mget"].Parse([][]byte{[]byte("mget"), []byte("k")})
	if _, r := c.Apply(largest, Env{}); len(r.Items) != 1 || len(r.Items[0].Data) != core.MaxGuardedBytes {
		t.Errorf("the reply has %d items: %.80s", len(r.Items), r.Data)
	}
}

package compressed

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

func TestGuardedRecords(t *testing.T) {
	key := kvstore.NewGuardedKey(1, kvstore.NewKey("session")).Data()
	for _, fields := range []int{0, 50, 20_000} {
		record := []byte{1, 0}
		for i := range fields {
			record = fmt.Appendf(record, `"field-%d":true,`, i)
		}
		stored := encode(key, record)
		if shrinks := len(stored) < len(record)/2; shrinks != (fields > 0) {
			t.Errorf("a record of %d bytes is stored in %d", len(record), len(stored))
		}
		if got, err := decode(key, stored); err != nil || !bytes.Equal(got, record) {
			t.Errorf("a record of %d bytes is read as %d: %v", len(record), len(got), err)
		}
	}
	// The second byte of a partition's record is no encoding.
	tenure := []byte{1, 1, 0, 0}
	if got, err := decode(kvstore.TenureKey(0), tenure); err != nil || !bytes.Equal(got, tenure) {
		t.Errorf("the record of a partition is read as %v: %v", got, err)
	}
}

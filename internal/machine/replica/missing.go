package replica

import (
	"bytes"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// missingSlots is more than the number of new keys that a busy shard has read and not yet written.
const missingSlots = 1024

// missingKeys has store keys that the engine has lately not found. Most writes of a new key follow a read of it, and so need no
// second lookup. A key takes the place of an earlier one with the same slot.
type missingKeys [missingSlots][]byte

func (m *missingKeys) slotOf(key []byte) *[]byte { return &m[kvstore.DataPosition(key)%missingSlots] }

func (m *missingKeys) has(key []byte) bool { return bytes.Equal(*m.slotOf(key), key) }

func (m *missingKeys) add(key []byte) {
	slot := m.slotOf(key)
	*slot = append((*slot)[:0], key...)
}

// remove must be called for each key that gets a record.
func (m *missingKeys) remove(key []byte) {
	if slot := m.slotOf(key); bytes.Equal(*slot, key) {
		*slot = (*slot)[:0]
	}
}

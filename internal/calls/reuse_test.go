package calls

import (
	"errors"
	"strconv"
	"testing"

	"github.com/dynamo-kv/dynamo/store"
)

func TestReuseRemembersTheLatestKeys(t *testing.T) {
	const keys = 2*reuseKeys + 1
	r := newReuse()
	for i := range keys {
		if err := r.check(store.Item{Key: strconv.Itoa(i)}); err != nil {
			t.Fatalf("key %d: %v", i, err)
		}
	}
	if n := len(r.newer) + len(r.older); n > 2*reuseKeys {
		t.Errorf("%d keys are remembered", n)
	}
	key := strconv.Itoa(keys - reuseKeys)
	for _, other := range []store.Item{{Key: key, Value: []byte("v")}, {Key: key, Context: covering(key)}} {
		if err := r.check(other); !errors.Is(err, errReused) {
			t.Errorf("%+v: %v", other, err)
		}
	}
	if err := r.check(store.Item{Key: key}); err != nil {
		t.Errorf("the same item again: %v", err)
	}
}

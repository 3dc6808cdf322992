package calls

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/store"
)

// covering returns a context for a key that covers one write.
func covering(key string) *store.Context {
	d := version.Dot{Actor: version.Actor{Node: "n1", Epoch: version.Epoch{Start: 7, Seq: 1}}, Counter: 1}
	return WrapContext(version.NewContext([]byte(key), version.DotClock(d)))
}

// TestContextsAreBounded checks that the least recently used keys are dropped at the limit.
func TestContextsAreBounded(t *testing.T) {
	const limit = 4 << 10
	c := newContexts(limit)
	for i := range 100 {
		key := fmt.Sprint("key-", i)
		c.replace(name{key: key}, nil, covering(key))
		if c.of(name{key: "key-0"}) == nil {
			t.Fatalf("a key that is used again and again is dropped after %d others", i)
		}
		if c.bytes > limit || len(c.keys) != c.order.Len() {
			t.Fatalf("%d bytes; %d and %d keys", c.bytes, len(c.keys), c.order.Len())
		}
	}
	if n := len(c.keys); n < 10 || c.of(name{key: "key-99"}) == nil || c.of(name{key: "key-50"}) != nil {
		t.Errorf("%d keys are left, not the latest ones", n)
	}
	large := strings.Repeat("k", limit)
	c.replace(name{key: large}, nil, covering(large))
	if c.of(name{key: large}) == nil || len(c.keys) != 1 {
		t.Errorf("%d keys are left after one that is larger than the limit", len(c.keys))
	}
	c.forget(name{key: large})
	if c.bytes != 0 || len(c.keys) != 0 {
		t.Errorf("%d bytes and %d keys are left after the last key", c.bytes, len(c.keys))
	}
}

// TestSeenNothing checks that a context that covers nothing uses no memory.
func TestSeenNothing(t *testing.T) {
	c := newContexts(SessionBytes)
	nothing := WrapContext(version.NewContext([]byte("k"), version.Clock{}))
	c.replace(name{key: "k"}, nil, nothing)
	seen := covering("k")
	c.replace(name{key: "k"}, nil, seen)
	c.replace(name{key: "k"}, seen, nothing) // the cluster has removed the deleted key
	if len(c.keys) != 0 || c.of(name{key: "k"}) != nil {
		t.Errorf("%d keys are left", len(c.keys))
	}
}

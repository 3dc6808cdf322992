package removal

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Dropped entries expire after ignoreFor, or earlier when there are too many.
func TestDroppedEntriesExpire(t *testing.T) {
	var d dropped
	one := version.DotClock(version.Dot{Actor: actor(1), Counter: 1})
	two := version.DotClock(version.Dot{Actor: actor(2), Counter: 1})
	has := func(key string, want version.Clock) {
		t.Helper()
		if got := d.clocks[string(newKey(key).Data())].clock; !got.Equal(want) {
			t.Errorf("%s: %v is ignored; want %v", key, got, want)
		}
	}
	d.add(0, newKey("k"), one)
	d.add(time.Second, newKey("k"), two)
	d.add(time.Second, newKey("l"), one)
	if d.next() != ignoreFor {
		t.Errorf("the first entry expires at %v; want %v", d.next(), ignoreFor)
	}
	d.expire(ignoreFor)
	has("k", one.Join(two))
	has("l", one)
	d.expire(ignoreFor + time.Second)
	has("k", version.Clock{})
	if len(d.clocks) != 0 || d.entries != 0 || d.next() != core.Never {
		t.Errorf("%d entries of %d keys are left", d.entries, len(d.clocks))
	}

	var vector []version.Dot
	for i := range maxDropped {
		vector = append(vector, version.Dot{Actor: version.Actor{Node: "n", Epoch: version.Epoch{Start: uint64(i + 1)}}, Counter: 1})
	}
	long, err := version.NewClock(vector, nil)
	if err != nil {
		t.Fatal(err)
	}
	d.add(0, newKey("k"), long)
	has("k", long)
	d.add(0, newKey("l"), one)
	has("k", version.Clock{})
	has("l", one)
}

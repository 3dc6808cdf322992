package kinds

import (
	"math"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Disks, messages and backups have these bytes, and clients see these names.
func TestStoredBytesAndNames(t *testing.T) {
	a, b := []byte("a"), []byte("b")
	values := map[Kind]struct {
		typ             types.Type
		stored          string
		encoded         []byte
		length          int
		name, redisName string
	}{
		None:   {types.None, "", nil, 0, "none", "none"},
		String: {types.Value, "\x02a", []byte("\x02a"), 0, "value", "string"},
		Set:    {types.Set, "\x01\x01a\x00\x01b\x00", EncodeFields([]types.Field{{Name: a}, {Name: b}}), 2, "set", "set"},
		Hash:   {types.Map, "\x01\x01a\x01b", EncodeFields([]types.Field{{Name: a, Value: b}}), 1, "map", "hash"},
		SortedSet: {
			types.Map, storedMembers, EncodeMembers([]Member{{b, math.Inf(-1)}, {nil, 1.5}, {a, 1.5}}), 3, "sorted set", "zset",
		},
		List:   {types.Map, "\x04\x01b\x00\x01a", EncodeList([][]byte{b, nil, a}), 3, "list", "list"},
		Stream: {types.Map, storedStream, sampleStream().Encode(), 1, "stream", "stream"},
	}
	for kind := range MaxKind + 1 {
		want, found := values[kind]
		if !found {
			t.Errorf("kind %d has no stored bytes in this test", kind)
			continue
		}
		data := []byte(want.stored)
		if string(want.encoded) != want.stored || kind.Type() != want.typ {
			t.Errorf("a %s is stored as a %s with %q; want a %s with %q", kind, kind.Type(), want.encoded, want.typ, want.stored)
		}
		if whole, head := KindOf(want.typ, data), KindOf(want.typ, data[:min(1, len(data))]); whole != kind || head != kind {
			t.Errorf("a %s is read as a %s, and by its first byte as a %s", kind, whole, head)
		}
		if kind.String() != want.name || kind.RedisName() != want.redisName {
			t.Errorf("the names are %q and %q; want %q and %q", kind, kind.RedisName(), want.name, want.redisName)
		}
		if n := kind.Len(data); n != want.length || kind.IsCollection() != (n > 0) {
			t.Errorf("a %s has the length %d, and IsCollection is %t; want the length %d", kind, n, kind.IsCollection(), want.length)
		}
		if n := kind.Len(data[:max(0, len(data)-1)]); n != 0 {
			t.Errorf("a %s that is cut off has the length %d", kind, n)
		}
	}
}

func TestValueOfANewerReleaseIsAnUnreadableHash(t *testing.T) {
	data := []byte("\x7f\x01a\x01b")
	kind := KindOf(types.Map, data)
	if fields, err := DecodeFields(data); kind != Hash || kind.Len(data) != 0 || err == nil {
		t.Errorf("it is a %s with the length %d and the fields %q", kind, kind.Len(data), fields)
	}
}

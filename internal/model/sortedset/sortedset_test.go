package sortedset

import (
	"math"
	"reflect"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

const stored = "\x02" + "\x01b\xff\xf0\x00\x00\x00\x00\x00\x00" + "\x00\x3f\xf8\x00\x00\x00\x00\x00\x00" + "\x01a\x3f\xf8\x00\x00\x00\x00\x00\x00"

func TestStoredFormat(t *testing.T) {
	members := []Member{{[]byte("b"), math.Inf(-1)}, {[]byte{}, 1.5}, {[]byte("a"), 1.5}}
	if got := Encode(members); string(got) != stored {
		t.Errorf("Encode returns %q", got)
	}
	if got, err := Decode([]byte(stored)); err != nil || !reflect.DeepEqual(got, members) {
		t.Errorf("Decode returns %v, %v", got, err)
	}
	if !Is(types.Map, []byte(stored)) || Is(types.Value, []byte(stored)) || Is(types.Map, []byte("\x01\x01a\x01b")) {
		t.Error("Is confuses a sorted set with a string or a hash")
	}
}

func TestDamagedValues(t *testing.T) {
	for _, data := range []string{"", "\x02", "\x01" + stored[1:], stored[:len(stored)-1], stored + stored[1:], string(Encode([]Member{{Score: math.NaN()}}))} {
		if got, err := Decode([]byte(data)); err == nil {
			t.Errorf("%q is decoded as %v", data, got)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(stored))
	f.Fuzz(func(t *testing.T, data []byte) {
		set, _ := Open(data)
		places, _ := Find(data, []byte("a"))
		members, err := Decode(data)
		if err != nil {
			return
		}
		if a, found := places["a"]; set.Len() != len(members) || found && string(members[a.Rank].Name) != "a" {
			t.Errorf("%v is opened with %d members, and has %v", members, set.Len(), places)
		}
		if again, err := Decode(Encode(members)); err != nil || !reflect.DeepEqual(again, members) {
			t.Errorf("%v becomes %v, %v", members, again, err)
		}
	})
}

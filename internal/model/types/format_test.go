package types

import (
	"encoding/hex"
	"reflect"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// TestFormat checks that the encoding stays the same, because it is in data directories. The part has everything
// that one can have, also what appears only after months.
func TestFormat(t *testing.T) {
	actor := func(start uint64) version.Actor {
		return version.Actor{Node: "n1", Epoch: version.Epoch{Start: start, Seq: 1}}
	}
	p := part{
		typ: Map, field: []byte("f"), hasText: true, text: []byte("10"), counts: true,
		share: share{
			amount:  amount{actor: actor(3), first: 4, at: 9, sum: 5, before: -6},
			carried: []amount{{actor: actor(2), first: 7, at: 8, sum: -1, before: 2}},
		},
		seen: []amount{{actor: actor(1), first: 1, at: 2, sum: 300, before: 1}},
	}
	want := strings.Join([]string{
		"1f",                     // a map, with a text, a share and amounts that were seen
		"01", "66", "02", "3130", // field "f", text "10"
		"04", "0a", "0b", // share: since 4, sum 5, before -6
		"01", "02", "6e31", "0200000000000000", "01", "07", "08", "01", "04", // carried: n1, start 2, seq 1; from 7 to 8, sum -1, before 2
		"01", "02", "6e31", "0100000000000000", "01", "01", "02", "d804", "02", // seen: n1, start 1, seq 1; from 1 to 2, sum 300, before 1
	}, "")
	data := p.encode()
	if got := hex.EncodeToString(data); got != want {
		t.Errorf("encoded as\n%s, want\n%s", got, want)
	}
	v := version.Version{Kind: version.Count, Dot: version.Dot{Actor: actor(3), Counter: 9}, Data: data}
	if got, err := decodePart(&v); err != nil || !reflect.DeepEqual(got, p) {
		t.Errorf("decoded as %+v, %v", got, err)
	}
}

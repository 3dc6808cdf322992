package rules

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

func cursorWithAllFields() clientop.Cursor {
	return clientop.Cursor{Listed: []byte("l"), CompareAt: 9, Sources: []clientop.Source{
		{Node: "a", Run: 1, Number: 2},
		{Node: "b", Reached: 3, Differs: []string{"x", strings.Repeat("y", 512)}, Lags: true, Since: clientop.Arrival{Run: 4, Number: 5}, Partial: true, Compared: []byte("c")},
	}}
}

func TestWatchCursor(t *testing.T) {
	c := cursorWithAllFields()
	if got, err := decodeWatchCursor(encodeWatchCursor(c)); err != nil || !reflect.DeepEqual(got, c) {
		t.Errorf("the cursor is %+v, %v; want %+v", got, err, c)
	}
	if !isWithin(c, "") || isWithin(c, "l") {
		t.Error("a cursor must fit exactly the prefixes that all its sort keys have")
	}
	const released = "\x01\x01\x01a\x00\x00\x00\x00\x00\x00\x00\x01\x02\x00"
	if got := encodeWatchCursor(clientop.Cursor{Sources: c.Sources[:1]}); string(got) != released {
		t.Errorf("a cursor without exceptions is %q; want %q", got, released)
	}
	c.Sources = slices.Repeat(c.Sources[1:], ring.MaxReplicas)
	if _, ok := contract.DecodeCursor(contract.EncodeCursor(encodeWatchCursor(c), ""), ""); !ok {
		t.Error("a cursor with many standbys is too long")
	}
}

func FuzzWatchCursor(f *testing.F) {
	f.Add(encodeWatchCursor(cursorWithAllFields()))
	f.Fuzz(func(t *testing.T, body []byte) {
		c, err := decodeWatchCursor(body)
		if err != nil {
			return
		}
		body = encodeWatchCursor(c)
		if again, err := decodeWatchCursor(body); err != nil || !bytes.Equal(encodeWatchCursor(again), body) {
			t.Errorf("%+v comes back as %+v, %v", c, again, err)
		}
	})
}

package pebble

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// TestKeys checks that converted keys are never empty, keep their order, and can be
// converted back.
func TestKeys(t *testing.T) {
	draw := rapid.SliceOfN(rapid.SampledFrom([]byte{0, 0, 1, 0xff}), 0, 5)
	rapid.Check(t, func(t *rapid.T) {
		a, b := draw.Draw(t, "a"), draw.Draw(t, "b")
		if len(toPebbleKey(a)) == 0 {
			t.Errorf("%x is converted to the empty key", a)
		}
		if got := fromPebbleKey(toPebbleKey(a)); !bytes.Equal(got, a) {
			t.Errorf("%x is converted back to %x", a, got)
		}
		if bytes.Compare(toPebbleKey(a), toPebbleKey(b)) != bytes.Compare(a, b) {
			t.Errorf("%x and %x change their order", a, b)
		}
	})
}

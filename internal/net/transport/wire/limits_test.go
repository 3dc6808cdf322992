package wire

import (
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// TestSizeCountsEveryField gives all numbers of each sample their longest encoding, and then enlarges one field at a time.
// TestEveryFieldIsEncoded makes sure that the samples get each new field.
func TestSizeCountsEveryField(t *testing.T) {
	large := largeValues()
	for _, m := range append(samples(t), alternativeSamples()...) {
		message := reflect.ValueOf(m)
		name := fmt.Sprintf("%T", m)
		eachField(message, name, func(field reflect.Value, _ string) { widen(field) })
		checkSize(t, m, "the numbers of "+name)
		eachField(message, name, func(field reflect.Value, path string) {
			before := reflect.ValueOf(field.Interface())
			if enlarge(field, large) {
				checkSize(t, m, path)
				field.Set(before)
			}
		})
	}
}

// alternativeSamples returns messages with the fields that samples lacks, because they exclude other fields.
func alternativeSamples() []core.Message {
	rows := &kvstore.RowRange{Collection: kvstore.NewCollection(16, "inbox"), From: []byte("a"), To: []byte("b")}
	return append(largeKeySamples(),
		&core.List{Rows: rows},
		&core.Forward{Op: clientop.OpRestore, Key: kvstore.NewKey("key"), Restore: &clientop.Restore{Encoded: []byte("set")}})
}

// checkSize compares a message with its own bound, so that spare bytes in the bound of the envelope hide nothing.
func checkSize(t *testing.T, m core.Message, enlarged string) {
	t.Helper()
	encoded := len(encode(0, sampleEnvelope(t, m))) - len(encode(0, sampleEnvelope(t, &core.Hinted{})))
	if bound := messageSize(m) + rowBitsSize(m); encoded > bound {
		t.Errorf("%s can take a message to %d bytes, but its bound is %d", enlarged, encoded, bound)
	}
}

// eachField calls f for v, and for its exported fields and its elements at any depth.
func eachField(v reflect.Value, path string, f func(field reflect.Value, path string)) {
	if v.CanSet() {
		f(v, path)
	}
	switch v.Interface().(type) {
	case version.Siblings, *version.Summary, *decision.Guard, *ring.Layout:
		return // their fields depend on each other
	case []uint32:
		return // indexes, whose bounds rely on their small range
	}
	switch kind := v.Kind(); {
	case kind == reflect.Pointer && !v.IsNil():
		eachField(v.Elem(), path, f)
	case kind == reflect.Slice && v.Len() > 0:
		eachField(v.Index(0), path+"[0]", f)
	case kind == reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				eachField(value, path+"."+field.Name, f)
			}
		}
	}
}

// widen gives a number or a node ID its longest encoding. Numbers of one byte are enums, which stay.
func widen(v reflect.Value) {
	switch {
	case v.Type() == reflect.TypeFor[id.Node]():
		v.SetString(strings.Repeat("n", id.MaxNodeBytes))
	case v.Type().Size() == 1:
	case v.CanInt():
		v.SetInt(-1)
	case v.CanUint():
		v.SetUint(math.MaxUint64)
	}
}

// largeLength is more bytes or elements than any bound has to spare.
const largeLength = 4000

// largeValues returns a large value of each type that has an encoding of its own, and a long text.
func largeValues() []any {
	text := strings.Repeat("x", largeLength)
	var set version.Siblings
	for i := range uint64(40) {
		actor := version.Actor{Node: id.Node(text[:id.MaxNodeBytes]), Epoch: version.Epoch{Start: i + 1, Seq: 1}}
		set, _ = set.Put(version.Clock{}, actor, version.Write{Data: []byte("value")})
	}
	key := kvstore.NewKey(text[:id.MaxKeyBytes])
	return []any{text, key, kvstore.NewGuardedKey(1, key), kvstore.NewCollection(16, text[:500]), set, set.Clock, version.NewMutable(set).Summary(nil)}
}

// enlarge replaces v by the large value of its type, or repeats its first element. It returns false if v has a fixed size.
func enlarge(v reflect.Value, large []any) bool {
	for _, value := range large {
		if reflect.TypeOf(value) == v.Type() {
			v.Set(reflect.ValueOf(value))
			return true
		}
	}
	if v.Kind() != reflect.Slice || v.Len() == 0 {
		return false
	}
	repeated := reflect.MakeSlice(v.Type(), largeLength, largeLength)
	for i := range largeLength {
		repeated.Index(i).Set(v.Index(0))
	}
	v.Set(repeated)
	return true
}

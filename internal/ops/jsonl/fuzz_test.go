package jsonl

import (
	"bytes"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// checkRoundTrip checks that a record is imported as it was exported, and that its line is safe for a terminal.
func checkRoundTrip(t rapid.TB, want *backup.Record) {
	text, err := encode(want, "")
	if err != nil || bytes.IndexFunc(text, unicode.IsControl) != len(text)-1 {
		t.Fatalf("%q, %v", text, err)
	}
	got, _, err := new(placement).parse(text, now, nil)
	if got.Database.IsOrdinary() {
		got.Digest = want.Digest // it is not exported
	}
	got.HasTTL = want.HasTTL // an export has the expiry instead
	if diff := cmp.Diff(want, &got, cmpopts.EquateEmpty()); diff != "" || err != nil {
		t.Fatalf("%s%v\n%s", text, err, diff)
	}
}

// checkFile reads any bytes as an import does, and returns the number of good objects.
func checkFile(t *testing.T, file []byte) (good int) {
	text, err := OpenText(bytes.NewReader(file))
	if err != nil {
		return 0
	}
	for s := newLines(text); ; {
		object, err := s.next()
		if err != nil {
			return good
		}
		r, _, err := new(placement).parse(object, now, nil)
		if err != nil {
			if strings.ContainsFunc(err.Error(), unicode.IsControl) {
				t.Fatalf("%q has the error %q", object, err)
			}
			continue
		}
		var plain struct{ Key, Value any }
		standard := json.NewDecoder(bytes.NewReader(object))
		standard.UseNumber() // a value may be too large for a float64
		if err := standard.Decode(&plain); err != nil {
			t.Fatalf("%q is accepted: %v", object, err)
		}
		if key, ok := plain.Key.(string); ok && key != r.Key.String() {
			t.Fatalf("%q has the key %q", object, r.Key)
		}
		if value, ok := plain.Value.(string); ok && value != string(r.Values[0].Data) {
			t.Fatalf("%q has the value %q", object, r.Values[0].Data)
		}
		checkRoundTrip(t, &r)
		good++
	}
}

func FuzzFile(f *testing.F) {
	for _, tt := range slices.Concat(goodLines, badLines) {
		f.Add([]byte(tt[0]))
	}
	f.Add([]byte(gzipped("[" + example + "]")))
	f.Fuzz(func(t *testing.T, file []byte) { checkFile(t, file) })
}

// TestChangedLines replaces parts of lines with parts of others, in the same way in each run.
func TestChangedLines(t *testing.T) {
	long.Only(t)
	const files = 20_000
	all, random, good := slices.Concat(goodLines, badLines), rand.New(rand.NewPCG(1, 0)), 0
	part := func(text string) (from, to int) {
		from = random.IntN(len(text))
		return from, min(len(text), from+random.IntN(12))
	}
	for range files {
		text, other := goodLines[random.IntN(len(goodLines))][random.IntN(2)], all[random.IntN(len(all))][0]
		from, to := part(text)
		begin, end := part(other)
		good += checkFile(t, []byte(text[:from]+other[begin:end]+text[to:]))
	}
	if good < files/50 || good > files/2 {
		t.Errorf("%d of %d changed lines are good", good, files)
	}
}

func TestAnyRecordSurvives(t *testing.T) {
	data := rapid.OneOf(rapid.String(), rapid.Map(rapid.SliceOf(rapid.Byte()), func(b []byte) string { return string(b) }))
	times := rapid.Int64Range(1, now.Add(time.Hour).UnixNano())
	rapid.Check(t, func(t *rapid.T) {
		r := backup.Record{Key: kvstore.NewKey(data.Draw(t, "key") + "k")}
		typ, siblings := rapid.SampledFrom([]types.Type{types.None, types.Set, types.Map}).Draw(t, "type"), 1
		if rapid.Bool().Draw(t, "guarded") {
			r.Database, r.Digest = kvstore.Database(rapid.Uint8Range(1, kvstore.MaxDatabase).Draw(t, "db")), rapid.Uint64Max(clientop.MaxRestoredVersion).Draw(t, "version")
			if r.Database == kvstore.GuardedZero {
				r.Digest = max(r.Digest, 1) // every stored value has a version, by which an import recognizes an export
			}
		} else if typ == types.None {
			siblings = rapid.IntRange(1, 3).Draw(t, "siblings")
		}
		for range siblings {
			v := backup.Value{Type: typ, Data: []byte(data.Draw(t, "value")), Expires: rapid.OneOf(rapid.Just[int64](0), times).Draw(t, "expires")}
			if r.Database.IsOrdinary() {
				v.Timestamp = times.Draw(t, "timestamp")
			}
			if typ != types.None {
				var fields []types.Field
				content := rapid.MapOfN(data, data, 1, 5).Draw(t, "fields")
				for _, name := range slices.Sorted(maps.Keys(content)) {
					if typ == types.Set {
						content[name] = ""
					}
					fields = append(fields, types.Field{Name: []byte(name), Value: []byte(content[name])})
				}
				v.Data = kinds.NewStoredFields(fields)
				if !r.Database.IsOrdinary() {
					v.Data = kinds.EncodeFields(fields)
				}
				if !r.Database.IsOrdinary() && typ == types.Map {
					v.Data = kinds.EncodeHash(rapid.Permutation(fields).Draw(t, "order"))
				}
			}
			r.Values = append(r.Values, v)
		}
		checkRoundTrip(t, &r)
	})
}

// An import chooses the kind by the name of a field, so the linter cannot demand a new kind there.
func TestEachKindSurvives(t *testing.T) {
	fields := kinds.EncodeFields([]types.Field{{Name: []byte("a"), Value: []byte{}}})
	data := map[kinds.Kind][]byte{
		kinds.String:    []byte("a"),
		kinds.Set:       fields,
		kinds.Hash:      fields,
		kinds.SortedSet: kinds.EncodeMembers([]kinds.Member{{Name: []byte("a"), Score: 1.5}}),
		kinds.List:      kinds.EncodeList([][]byte{{0xff}, {}, []byte("a")}),
		kinds.Stream:    kinds.NewStream().Encode(),
	}
	for kind := kinds.None + 1; kind <= kinds.MaxKind; kind++ {
		if data[kind] == nil {
			t.Fatalf("kind %d has no data in this test", kind)
		}
		key := kvstore.NewGuardedKey(kvstore.DefaultDatabase, kvstore.NewKey("k"))
		item := clientop.GuardedItem{Key: key, Value: clientop.GuardedValue{Type: kind.Type(), Data: data[kind], Version: 7}}
		checkRoundTrip(t, new(backup.GuardedRecord(&item)))
	}
}

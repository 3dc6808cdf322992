package jsonl

import (
	"bufio"
	"encoding/json"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// drawAttribute returns a value with the types of DynamoDB, and without them.
func drawAttribute(t *rapid.T, depth int) (typed map[string]any, plain any) {
	text := rapid.String().Draw(t, "text")
	number := rapid.StringMatching(`-?[1-9]\d{0,30}(\.\d{1,7})?`).Draw(t, "number")
	typ := rapid.SampledFrom([]string{"M", "L", "S", "B", "N", "SS", "BS", "NS", "BOOL", "NULL"}).Draw(t, "type")
	typedMap, plainMap, typedList, plainList := map[string]any{}, map[string]any{}, []any{}, []any{}
	for _, name := range rapid.SliceOfN(rapid.String(), 0, depth).Draw(t, "names") {
		typedMap[name], plainMap[name] = drawAttribute(t, depth-1)
		typedList, plainList = append(typedList, typedMap[name]), append(plainList, plainMap[name])
	}
	set := []string{text, "eA=="}
	both := map[string][2]any{
		"M": {typedMap, plainMap}, "L": {typedList, plainList}, "S": {text, text}, "B": {"/w==", "/w=="}, "N": {number, json.Number(number)},
		"SS": {set, set}, "BS": {set[1:], set[1:]}, "NS": {[]string{number, "0"}, []any{json.Number(number), 0}},
		"BOOL": {false, false}, "NULL": {true, nil},
	}[typ]
	return map[string]any{typ: both[0]}, both[1]
}

func TestAnyItemSurvives(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		typed, plain := drawAttribute(t, 3)
		file := `{"Item":{"Item":` + jsonOf(typed) + `}}`
		got, err := (&items{objects: newLines(bufio.NewReader(strings.NewReader(file)))}).next()
		if want := `{"Item":` + jsonOf(plain) + `}`; string(got) != want || err != nil {
			t.Fatalf("%s\n got %s, %v\nwant %s", file, got, err, want)
		}
	})
}

func TestItems(t *testing.T) {
	for file, want := range map[string]string{
		`{"Item":{"id":{"N":"7"},"ttl":{"N":"1893546000"}}}`: `{"expires":"1893546000","key":"7",`,
		`{"id":{"S":"a"}}`:          `{"key":"a","value":"{\"id\":\"a\"}"}warning: no item has the attribute "ttl"`,
		`{"id":7}`:                  `line 1: the attribute "id" must have one type`,
		`{"id":{}}`:                 `line 1: the attribute "id" must have one type`,
		`{"id":{"S":"a","N":"1"}}`:  `line 1: the attribute "id" must have one type`,
		`{"id":{"N":"1,\"b\":2"}}`:  `line 1: the attribute "id" has the type "N" with "1,`,
		`{"Keys":{"id":{"S":"a"}}}`: `line 1: the attribute "Keys" has the type "id"`,
		`{"Items":[],"Count":0}`:    "line 1: it is the answer to a scan",
	} {
		if got := convert(file, Mapping{Format: DynamoDB, Key: "{id}", Expires: "{ttl}"}); !strings.HasPrefix(got, want) {
			t.Errorf("%s\n got %s\nwant %s", file, got, want)
		}
	}
}

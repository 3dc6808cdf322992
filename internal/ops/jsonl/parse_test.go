package jsonl

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// stamp is the timestamp of a line that has none.
const stamp = `"timestamp":"2030-01-01T00:00:00Z"`

// goodLines has lines as people write them, and as they are exported afterwards.
var goodLines = [][2]string{
	{`{"value": {"z": [1.50, {}],"a":null} ,"key":7.0}`, `{"key":"7","value":"{\"z\": [1.50, {}],\"a\":null}",` + stamp + `}`},
	{`{"key":"a","fields":{"a":9.90,"b":true,"c":null,"d":[]},"expires":"infinity"}`, `{"key":"a","fields":{"a":"9.90","b":"true","d":"[]"},` + stamp + `}`},
	{`{"key":"a","value":"b","ttl":-1}`, `{"key":"a","value":"b",` + stamp + `}`},
	{`{"key":"a","value":"b","expires":"-1.0"}`, `{"key":"a","value":"b",` + stamp + `}`},
	{`{"key":"a","value":"b","ttl":1576800000}`, `{"key":"a","value":"b","expires":"2079-12-20T00:00:00Z",` + stamp + `}`},
	{`{"key":"a","value":"b"}`, `{"key":"a","value":"b",` + stamp + `}`},
	{`{"value":"","key":17,"ttl":null,"members":null,"db":0}`, `{"key":"17","value":"",` + stamp + `}`},
	{`{"key":"a","value":-9223372036854775808}`, `{"key":"a","value":"-9223372036854775808",` + stamp + `}`},
	{`{"key":"<é>","value":"\ud83d\ude00 \ufffd \\ud800 \u001b\u007f\u009b"}`, `{"key":"<é>","value":"😀 � \\ud800 \u001b\u007f\u009b",` + stamp + `}`},
	{`{"key_base64":"/w==","value_base64":"YQ=="}`, `{"key_base64":"/w==","value":"a",` + stamp + `}`},
	{`{"key":"a","value":"b","timestamp":"2030-01-01T01:00:00+0100"}`, `{"key":"a","value":"b",` + stamp + `}`},
	{`{"key":"a","value":"b","ttl":"7D"}`, `{"key":"a","value":"b","expires":"2030-01-08T00:00:00Z",` + stamp + `}`},
	{
		`{"key":"a","value":"b","expires":"2031-01-01 01:00:00.5+01:00","timestamp":86400}`,
		`{"key":"a","value":"b","expires":"2031-01-01T00:00:00.5Z","timestamp":"1970-01-02T00:00:00Z"}`,
	},
	{
		`{"key":"a","siblings":[{"value":"x","ttl":"1h"},{"value_base64":"/w=="}]}`,
		`{"key":"a","siblings":[{"value":"x","expires":"2030-01-01T01:00:00Z",` + stamp + `},{"value_base64":"/w==","timestamp":"2030-01-01T00:00:00.000000001Z"}]}`,
	},
	{`{"key":"a","members_base64":["/w==","eQ=="],"members":["y",1,""]}`, `{"key":"a","members":["","1","y"],"members_base64":["/w=="],` + stamp + `}`},
	{`{"key":"a","fields":{"n":1,"key":""},"fields_base64":{"eA==":"/w=="}}`, `{"key":"a","fields":{"key":"","n":"1"},"fields_base64":{"eA==":"/w=="},` + stamp + `}`},
	{`{"key":"a","db":1,"fields":{"z":1,"<":2}}`, `{"key":"a","db":1,"fields":{"z":"1","<":"2"}}`},
	{`{"key":"a","db":1,"fields_base64":{"eg==":"/w==","YQ==":""}}`, `{"key":"a","db":1,"fields_base64":{"eg==":"/w==","YQ==":""}}`},
	{`{"key":"a","db":1,"fields":{"z":1,"y":2},"fields_base64":{"YQ==":"/w=="}}`, `{"key":"a","db":1,"fields":{"y":"2","z":"1"},"fields_base64":{"YQ==":"/w=="}}`},
	{`{"key":"a","members":["x"],"version":4611686018427387903,"db":"15"}`, `{"key":"a","db":15,"members":["x"],"version":"4611686018427387903"}`},
	{
		`{"key":"a","db":1,"scores":{"x":0.1,"y":"-inf","z":"1e300"},"scores_base64":{"/w==":"Infinity"}}`,
		`{"key":"a","db":1,"scores":{"x":0.1,"y":"-inf","z":1e+300},"scores_base64":{"/w==":"inf"}}`,
	},
	{`{"key":"a","db":1,"elements":["x","",{"job":1},"x"]}`, `{"key":"a","db":1,"elements":["x","","{\"job\":1}","x"]}`},
	{
		`{"key":"a","db":1,"stream":{"entries":[{"id":5,"fields":["n",1,"n",2]}],"groups":[{"name":"g"}]}}`,
		`{"key":"a","db":1,"stream":{"entries":[{"id":"5-0","fields":["n","1","n","2"]}],"last_id":"5-0","entries_added":1,` +
			`"groups":[{"name":"g","last_id":"0-0"}]}}`,
	},
	{streamLine, streamLine},
}

func TestGoodLines(t *testing.T) {
	for _, tt := range goodLines {
		r, _, err := new(placement).parse([]byte(tt[0]), now, nil)
		if err != nil {
			t.Errorf("%s: %v", tt[0], err)
		} else if got, err := encode(&r, ""); string(got) != tt[1]+"\n" || err != nil {
			t.Errorf("%s\n got %s, %v\nwant %s", tt[0], got, err, tt[1])
		}
	}
}

// badLines has lines, and a part of their errors.
var badLines = [][2]string{
	{`{"key":"a","elements":["x"]}`, "only guarded databases have lists and streams"},
	{`{"key":"a","db":1,"elements":[]}`, "the list is empty"},
	{`{"key":"a","db":1,"elements":["x"],"elements_base64":["eA=="]}`, "both elements and elements_base64"},
	{`{"key":"a","db":1,"stream":{"entries":[{"id":"2","fields":["a","b"]},{"id":"1-5","fields":["a","b"]}]}}`, "has the id 1-5"},
	{`{"key":"a","db":1,"stream":{"entries":[{"id":"1-1","fields":["a"]}]}}`, "names and values in turns"},
	{`{"key":"a","db":1,"stream":{"entries":[{"id":"*"}]}}`, "it must be a stream ID"},
	{`{"key":"a","db":1,"stream":{"groups":[{"name":"g"},{"name":"g"}]}}`, `the group "g" occurs twice`},
	{`{"key":"a","db":1,"stream":{"groups":[{"consumers":[{"name":"c"},{"name":"c"}]}]}}`, "a consumer occurs twice"},
	{`{"key":"a","db":1,"stream":{"groups":[{"consumers":[{"pending":[{"id":"1"},{"id":"1-0"}]}]}]}}`, "pending twice"},
	{`{"key":"a","db":1,"stream":{"groups":[{"lag":1}]}}`, `a group has the field "lag"`},
	{`{"key":"a","scores":{"x":1}}`, "only guarded databases have sorted sets"},
	{`{"key":"a","db":1,"scores":{}}`, "the sorted set is empty"},
	{`{"key":"a","db":1,"scores":{"x":"nan"}}`, "it must be a number"},
	{`{"key":"a","db":1,"scores":{"x":1e999}}`, "it must be a number"},
	{`{"key":"a","db":1,"scores":{"x":1},"scores_base64":{"eA==":2}}`, "occurs twice"},
	{`{"key":"a","db":1,"scores":{"x":1},"fields":{"x":1}}`, "both scores and fields"},
	{`{"key":"a","value":"b","ttl":1893546000}`, "use --expires"},
	{`{"key":"a","value":"b","ttl":"1893546000000"}`, "use --expires"},
	{`{"key":"a","value":"b","ttl":"2030-01-31"}`, "use --expires"},
	{`{"key":9007199254740992.0,"value":"b"}`, "may have lost digits"},
	{`{}`, "it has no key"},
	{`{"key":"a","value":null}`, "it has no value"},
	{`{"key":"a","siblings":[]}`, "it has no value"},
	{`{"key":"","value":"b"}`, "the key has 0 bytes"},
	{`{"key":"a","Value":"b"}`, `the field "Value" is unknown`},
	{`{"key":"a","value":"b","tll":null}`, `the field "tll" is unknown`},
	{`{"key":"a","value":"b","v\u0061lue":"c"}`, `the field "value" occurs twice`},
	{`{"key":"a","key_base64":"YQ==","value":"b"}`, "both key and key_base64"},
	{`{"key":"a","value":"b","value_base64":"YQ=="}`, "both value and value_base64"},
	{`{"key":"a","members":["b"],"fields":{"c":"d"}}`, "both members and fields"},
	{`{"key":"a","value":"b","ttl":"1s","expires":1}`, "both ttl and expires"},
	{`{"key":1.5,"value":1}`, "key must be a string or an integer"},
	{"{\"key\":\"a\",\"value\":\"caf\xe9\"}", "not UTF-8"},
	{`{"key":"a","value":"\udce9"}`, "half of a surrogate pair"},
	{`{"key":"a","value":"\ud83dx"}`, "half of a surrogate pair"},
	{`{"key":"a","value_base64":"YQ"}`, "value_base64 is not base64 with padding"},
	{`{"key":"a","value_base64":1234}`, "value_base64 is not base64"},
	{`{"key":"a","value":"b","ttl":"soon"}`, "a duration with a unit"},
	{`{"key":"a","value":"b","ttl":"-1s"}`, "at least 1ms"},
	{`{"key":"a","value":"b","expires":0}`, "after 1970"},
	{`{"key":"a","value":"b","expires":18934560000}`, "within 100 years"},
	{`{"key":"a","value":"b","expires":9223372036854775807}`, "within 100 years"},
	{`{"key":"a","value":"b","expires":"2031-01-01T00:00:00"}`, "no time zone"},
	{`{"key":"a","value":"b","expires":"01/02/2031"}`, "a time such as"},
	{`{"key":"a","value":"b","db":17}`, "between 0 and 15"},
	{`{"key":"a","value":"b","version":"1"}`, "only a guarded key has a version"},
	{`{"key":"a","value":"b","db":1,"version":"4611686018427387904"}`, "between 0 and 4611686018427387903"},
	{`{"key":"a","db":1,"siblings":[{"value":"b"}]}`, "a guarded key has no siblings"},
	{`{"key":"a","siblings":[{"value":"b"}],"ttl":"1h"}`, "each sibling has its own ttl"},
	{`{"key":"a","siblings":["b"]}`, "a sibling must be an object"},
	{`{"key":"a","siblings":[{}]}`, "a sibling has no value"},
	{`{"key":"a","siblings":[{"scores":{"b":1}}]}`, `a sibling has the field "scores"`},
	{`{"key":"a","siblings":[{"members":["b"]},{"members":["c"]}]}`, "two siblings are a set"},
	{`{"key":"a","siblings":[{"value":"b"},{"fields":{}}]}`, "the map is empty"},
	{`{"key":"a","members":"b"}`, "members must be an array"},
	{`{"key":"a","members":[null]}`, "an element of members must not be null"},
	{`{"key":"a","members":[]}`, "the set is empty"},
	{`{"key":"a","fields":{"b":"1","b":"2"}}`, `the field "b" occurs twice`},
	{`{"key":"a","fields":{"b":"1"},"fields_base64":{"Yg==":""}}`, `the field "b" occurs twice`},
	{`{"key":"a","fields":{"b":null}}`, "the map is empty"},
}

func TestBadLines(t *testing.T) {
	for _, tt := range badLines {
		if _, _, err := new(placement).parse([]byte(tt[0]), now, nil); err == nil || !strings.Contains(err.Error(), tt[1]) {
			t.Errorf("%s: %v; want %q", tt[0], err, tt[1])
		}
	}
}

func TestLimits(t *testing.T) {
	list := func(n int, format string) string {
		items := make([]string, n)
		for i := range items {
			items[i] = fmt.Sprintf(format, i)
		}
		return strings.Join(items, ",")
	}
	for _, tt := range []struct {
		most int
		line func(n int) string
	}{
		{id.MaxKeyBytes, func(n int) string { return `{"value":1,"key":"` + strings.Repeat("k", n) + `"}` }},
		{id.MaxKeyBytes, func(n int) string { return `{"key":1,"members":["` + strings.Repeat("m", n) + `"]}` }},
		{id.MaxSiblings, func(n int) string { return `{"key":1,"siblings":[` + list(n, `{"value":%d}`) + `]}` }},
		{types.MaxFields, func(n int) string { return `{"key":1,"fields":{` + list(n, `"%d":1`) + `}}` }},
		{clientop.MaxGuardedEntries, func(n int) string { return `{"key":1,"fields":{` + list(n, `"%d":1`) + `},"db":1}` }},
		{clientop.MaxGuardedEntries, func(n int) string { return `{"key":1,"members":[` + list(n, `%d`) + `],"db":1}` }},
		{clientop.MaxGuardedEntries, func(n int) string { return `{"key":1,"scores":{` + list(n, `"%d":1`) + `},"db":1}` }},
	} {
		_, _, atLimit := new(placement).parse([]byte(tt.line(tt.most)), now, nil)
		_, _, above := new(placement).parse([]byte(tt.line(tt.most+1)), now, nil)
		if atLimit != nil || above == nil || !strings.Contains(above.Error(), fmt.Sprint(tt.most)) {
			t.Errorf("%s: %v at the limit, and %v above it", tt.line(1), atLimit, above)
		}
	}
}

// Nodes would take a changed line with the old digest for a repetition, and ignore it.
func TestDigestFollowsTheLine(t *testing.T) {
	digest := func(line string, at time.Time) uint64 {
		r, _, _ := new(placement).parse([]byte(line), at, nil)
		return r.Digest
	}
	const line = `{"key":"a","value":"b","ttl":"1h"}`
	if digest(line, now) != digest(line, now.Add(time.Minute)) {
		t.Error("a repeated line has another digest")
	}
	if digest(line, now) == digest(strings.Replace(line, `"b"`, `"c"`, 1), now) {
		t.Error("a changed line has the same digest")
	}
}

// streamLine has each field of a stream.
const streamLine = `{"key":"a","db":1,"stream":{"entries":[{"id":"5-1","fields_base64":["/w==",""]}],"last_id":"7-0","max_deleted_id":"7-0",` +
	`"entries_added":3,"groups":[{"name_base64":"/w==","last_id":"7-0","entries_read":3,"consumers":[{"name":"idle","seen":4},` +
	`{"name":"worker","seen":9,"active":8,"pending":[{"id":"5-1","delivered":6,"deliveries":2},{"id":"7-0","delivered":8,"deliveries":1}]}]}]}}`

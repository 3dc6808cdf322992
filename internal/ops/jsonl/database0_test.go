package jsonl

import (
	"errors"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

func TestPlacement(t *testing.T) {
	const (
		hidden   = -1
		dated    = `"value":"new","timestamp":"2020-01-01T00:00:00Z"`
		siblings = `"siblings":[{"value":"new","timestamp":"2020-01-02T00:00:00Z"},{"value":"old","timestamp":"2020-01-01T00:00:00Z"}]`
	)
	guarded := nodestatus.RedisDatabase0{Meaning: "guarded"}
	ordinary := nodestatus.RedisDatabase0{Meaning: "ordinary", Explicit: true}
	toZero := new(kvstore.DatabaseNumber(0))
	for _, test := range []struct {
		fields string
		place  placement
		want   int // the stored database
	}{
		{`"value":"new"`, placement{cluster: guarded}, 0},
		{`"value":"new","db":0`, placement{cluster: guarded}, 16},
		{`"value":"new","db":0`, placement{cluster: ordinary}, 0},
		{`"value":"new","db":0`, placement{cluster: nodestatus.RedisDatabase0{Meaning: "2"}}, 2},
		{`"value":"new","db":100`, placement{cluster: guarded}, 0},

		// Exports of release 0.9.
		{dated, placement{cluster: guarded}, hidden},
		{siblings, placement{cluster: guarded}, hidden},
		{`"value":"new","db":2,"version":"7"`, placement{cluster: guarded}, hidden},
		{dated + `,"row":"r"`, placement{cluster: guarded, moveTo: toZero}, 0},
		{dated, placement{cluster: ordinary}, 0},
		{dated, placement{cluster: guarded, source: "guarded"}, 0},
		{dated, placement{cluster: guarded, moveTo: toZero}, 16},
		{siblings, placement{cluster: guarded, moveTo: toZero}, 16},
		{dated, placement{cluster: guarded, source: "2", moveTo: toZero}, 0},
		{`"value":"new","db":2,"version":"7"`, placement{cluster: guarded, source: "2", moveTo: toZero}, 16},

		{dated + `,"redis_db0":"ordinary"`, placement{cluster: guarded}, hidden},
		{dated + `,"redis_db0":"guarded"`, placement{cluster: ordinary}, 0},
		{dated + `,"redis_db0":"guarded"`, placement{cluster: guarded, moveTo: toZero}, 16},
		{`"value":"new","db":1,"redis_db0":"ordinary"`, placement{cluster: guarded, moveTo: toZero}, 1},
		{`"value":"new","db":16,"version":"7","redis_db0":"guarded"`, placement{cluster: guarded}, 16},
		{`"value":"new","db":16,"version":"7","redis_db0":"guarded"`, placement{cluster: ordinary}, hidden},
		{`"value":"new","db":16,"version":"7","redis_db0":"guarded"`, placement{cluster: ordinary, moveTo: toZero}, 0},
	} {
		r, _, err := test.place.parse([]byte(`{"key":"k",`+test.fields+`}`), now, nil)
		if _, isHidden := errors.AsType[hiddenError](err); isHidden && test.want == hidden {
			continue
		}
		if err != nil || int(r.Database) != test.want || len(r.Values) != 1 || string(r.Values[0].Data) != "new" {
			t.Errorf("%s with %+v: %+v, %v; want database %d", test.fields, test.place, r, err, test.want)
		}
	}
}

func TestOnlyOurExportsHaveDatabase16(t *testing.T) {
	place := placement{cluster: nodestatus.RedisDatabase0{Meaning: "guarded"}}
	_, _, err := place.parse([]byte(`{"key":"k","value":"of another customer","db":16}`), now, nil)
	if err == nil || !strings.Contains(err.Error(), "db is 16; it must be between 0 and 15") {
		t.Errorf("the error is %v", err)
	}
	if got, want := describe(backup.Name{Key: kvstore.NewKey("k"), Database: kvstore.GuardedZero}), `the key "k" in database 0`; got != want {
		t.Errorf("a message says %s; want %s", got, want)
	}
}

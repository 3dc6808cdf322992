package store_test

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/store"
)

func TestResultsSurviveJSON(t *testing.T) {
	clock := version.Clock{}.With(dot("a", 1)).With(dot("b", 3))
	seen := calls.WrapContext(version.NewContext([]byte("k"), clock))
	type form struct {
		Result  store.GetResult
		ByValue store.Context
		None    *store.Context
	}
	text, err := json.Marshal(form{Result: store.GetResult{Values: []store.Version{{VectorClock: clockOf(clock)}}, Context: seen}, ByValue: *seen})
	var back form
	if err := errors.Join(err, json.Unmarshal(text, &back)); err != nil {
		t.Fatal(err)
	}
	sameClock := back.Result.Values[0].VectorClock.Compare(clockOf(clock)) == store.Equal
	if !sameClock || back.Result.Context.Token() != seen.Token() || back.ByValue.Token() != seen.Token() || back.None != nil {
		t.Errorf("%s is decoded as %+v", text, back)
	}
}

func TestMalformedJSONIsRefused(t *testing.T) {
	for _, text := range []string{`{}`, `"damaged"`, `"AAAAAAAA"`} {
		for _, to := range []any{new(store.Context), new(store.VectorClock)} {
			if json.Unmarshal([]byte(text), to) == nil {
				t.Errorf("%s is accepted as a %T", text, to)
			}
		}
	}
}

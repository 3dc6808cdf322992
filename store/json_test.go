package store_test

import (
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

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

func TestHandlesFailToEncode(t *testing.T) {
	s := calls.New(&scripted{}, time.Second, time.Second)
	for _, handle := range []any{
		s.Counter("k"), *s.Counter("k"), s.Set("k"), s.Map("k"), s.Expiry("k"), s.Guarded("k"), s.Collection("c"), s.NewSession(1000), new(store.Lock),
	} {
		if text, err := json.Marshal(struct{ Field any }{handle}); err == nil {
			t.Errorf("a %T is encoded as %s", handle, text)
		}
	}
}

func TestErrorsKeepTheirKindInJSON(t *testing.T) {
	failure := &store.Error{Op: "put", Kind: store.ErrTimeout, Outcome: store.Unknown}
	text, err := json.Marshal(store.Wrote{Err: failure})
	var back struct {
		Err struct{ Op, Kind, Outcome string }
	}
	if err := errors.Join(err, json.Unmarshal(text, &back)); err != nil {
		t.Fatal(err)
	}
	if back.Err.Op != "put" || back.Err.Kind != store.ErrTimeout.Error() || back.Err.Outcome != "unknown" {
		t.Errorf("the error is encoded as %s", text)
	}
	if json.Unmarshal(text, new(store.Wrote)) == nil || json.Unmarshal(text, &struct{ Err store.Error }{}) == nil {
		t.Errorf("%s is decoded, although errors.Is could not find its kind", text)
	}
	var log strings.Builder
	slog.New(slog.NewJSONHandler(&log, nil)).Info("failed", "error", failure)
	if !strings.Contains(log.String(), `"error":"dynamo: put: `) {
		t.Errorf("the error is logged as %s", &log)
	}
}

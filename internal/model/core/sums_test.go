package core_test

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// checkPlus checks that plus adds every field of T.
func checkPlus[T any](t *testing.T, plus func(a, b T) T) {
	t.Helper()
	var zero T
	one, two := coretest.Filled[T](1), coretest.Filled[T](2)
	if got := plus(zero, one); !reflect.DeepEqual(got, one) {
		t.Errorf("zero plus %+v is %+v", one, got)
	}
	if got := plus(one, one); !reflect.DeepEqual(got, two) {
		t.Errorf("%+v plus itself is %+v", one, got)
	}
}

func TestReportsAddUp(t *testing.T) {
	checkPlus(t, core.Alarms.Plus)
	checkPlus(t, core.RepairReport.Plus)
	checkPlus(t, core.HintReport.Plus)
	checkPlus(t, func(a, b core.Removal) core.Removal {
		sum := a.Plus(b)
		factor := max(1, sum.Keys/b.Keys) // for the fields that are no counts
		sum.BlockedSince *= time.Duration(factor)
		sum.OverdueSince *= time.Duration(factor)
		sum.Pause *= core.RemovalPause(factor)
		return sum
	})
}

func TestPendingHintsAddUpByTarget(t *testing.T) {
	of := func(pending ...core.HintsPending) core.HintReport { return core.HintReport{Pending: pending} }
	a := of(core.HintsPending{Target: "b", Keys: 1}, core.HintsPending{Target: "d", Keys: 2})
	b := of(core.HintsPending{Target: "a", Keys: 4}, core.HintsPending{Target: "d", Keys: 8}, core.HintsPending{Target: "e", Keys: 16})
	want := of(core.HintsPending{Target: "a", Keys: 4}, core.HintsPending{Target: "b", Keys: 1}, core.HintsPending{Target: "d", Keys: 10},
		core.HintsPending{Target: "e", Keys: 16})
	if got := a.Plus(b); !reflect.DeepEqual(got, want) || !reflect.DeepEqual(b.Plus(a), want) {
		t.Errorf("%+v; want %+v", got, want)
	}
	if a.Pending[1].Keys != 2 || b.Pending[1].Keys != 8 {
		t.Error("Plus has changed an operand")
	}
}

// TestRemovalKeepsTheOlderBlocker checks which blocker the sum of two reports has.
func TestRemovalKeepsTheOlderBlocker(t *testing.T) {
	for _, c := range []struct {
		a, b, want id.Node
		since      time.Duration
	}{
		{"", "", "", 0}, {"x", "", "x", 1}, {"", "y", "y", 2}, {"x", "y", "x", 1},
	} {
		a, b := core.Removal{Blocker: c.a}, core.Removal{Blocker: c.b}
		if c.a != "" {
			a.BlockedSince = 1
		}
		if c.b != "" {
			b.BlockedSince = 2
		}
		for _, got := range []core.Removal{a.Plus(b), b.Plus(a)} {
			if got.Blocker != c.want || got.BlockedSince != c.since {
				t.Errorf("%+v plus %+v is %+v", a, b, got)
			}
		}
	}
}

// TestResetReleasesMemory checks that Reset keeps the slices of an Out, but no reference to the
// effects.
func TestResetReleasesMemory(t *testing.T) {
	var out core.Out
	v := reflect.ValueOf(&out).Elem()
	for _, f := range v.Fields() {
		if f.Kind() == reflect.Slice {
			one := reflect.MakeSlice(f.Type(), 1, 1)
			var next uint64
			coretest.FillNumbers(one.Index(0), &next, 1)
			f.Set(one)
		}
	}
	out.Failed = errors.New("failed")
	out.Reset()
	for field, f := range v.Fields() {
		name := field.Name
		switch {
		case f.Kind() != reflect.Slice:
			if !f.IsZero() {
				t.Errorf("%s is %v", name, f)
			}
		case f.Len() != 0 || f.Cap() != 1 || !f.Slice(0, 1).Index(0).IsZero():
			t.Errorf("%s has the length %d and the capacity %d, with %+v", name, f.Len(), f.Cap(), f.Slice(0, f.Cap()))
		}
	}
}

func TestHintReportsAddUp(t *testing.T) {
	a := core.HintReport{Bytes: 1, Limit: 10, Records: 1, Pending: []core.HintsPending{{Target: "a", Keys: 1}, {Target: "c", Keys: 2}}, Stored: 5}
	b := core.HintReport{Bytes: 2, Limit: 10, Records: 2, Pending: []core.HintsPending{{Target: "b", Keys: 4}, {Target: "c", Keys: 1}}, Delivered: 3, Refused: 1, Expired: 2}
	sum := a.Plus(b)
	want := []core.HintsPending{{Target: "a", Keys: 1}, {Target: "b", Keys: 4}, {Target: "c", Keys: 3}}
	if !slices.Equal(sum.Pending, want) || sum.Bytes != 3 || sum.Limit != 20 || sum.Records != 3 ||
		sum.Stored != 5 || sum.Delivered != 3 || sum.Refused != 1 || sum.Expired != 2 {
		t.Errorf("%+v", sum)
	}
	if a.Pending[1].Keys != 2 {
		t.Error("Plus has changed its receiver")
	}
}

package telemetry_test

import (
	"reflect"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// TestCountersAdd checks that Counters.Add adds every field, or takes the maximum.
func TestCountersAdd(t *testing.T) {
	var sum telemetry.Counters
	for times := 1; times <= 2; times++ {
		one := coretest.Filled[telemetry.Counters](1)
		sum.Add(&one)
		want := coretest.Filled[telemetry.Counters](times)
		if want.LargestPartition = one.LargestPartition; !reflect.DeepEqual(sum, want) {
			t.Errorf("added %d times:\n%+v\nwant\n%+v", times, sum, want)
		}
	}
}

func TestCircuitChangesAddUp(t *testing.T) {
	one, two := coretest.Filled[telemetry.CircuitChanges](1), coretest.Filled[telemetry.CircuitChanges](2)
	if got := one.Plus(one); got != two {
		t.Errorf("%+v plus itself is %+v", one, got)
	}
}
